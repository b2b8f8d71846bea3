// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.ondisk.ShellWord;

/**
 * The steps that get a guest running again whose storage hangs or fails on this host. Such a guest
 * cannot migrate, and its leases stay with this host for as long as its writes can land, even if it
 * is destroyed. So only a reset frees it. That reset must not flush, because a flush would hang.
 */
enum DiskRemedy {
  /** The disk is local, so no other host can run the guest. */
  REPAIR,
  /** The guest has HA. */
  FAILOVER,
  /** The guest is in a cluster but has no HA, so a person runs {@code leasehold start}. */
  START,
  /** The host has only locks, so a person defines and starts the guest on another host. */
  BY_HAND;

  /** Returns the steps in words for people. */
  String text(String guest, String host, String storage) {
    String name = ShellWord.of(guest);
    String repair = "repair %s on %s".formatted(storage, host);
    String drain = this == BY_HAND ? "virsh migrate" : "leasehold drain";
    String reset =
        ("%s. If that takes too long, and %s works on another host, run on %s: \"%s\", which moves"
             + " the healthy guests; then \"reboot --force --no-sync\", which resets %3$s with all"
             + " guests that are left. ")
            .formatted(repair, storage, host, drain);
    String whenBack = reset + "When " + host + " is back, ";
    String endDrain = ". After the repair, run on " + host + ": leasehold drain --end";
    return switch (this) {
      case REPAIR -> repair + "; no other host has this disk";
      case FAILOVER -> reset + guest + " then fails over" + endDrain;
      case START -> whenBack + "run \"leasehold start " + name + "\"" + endDrain;
      case BY_HAND ->
          whenBack + "define the guest on another host, and run there: virsh start " + name;
    };
  }
}
