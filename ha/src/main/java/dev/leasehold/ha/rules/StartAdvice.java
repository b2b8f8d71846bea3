// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.MembershipView;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.Run;
import dev.leasehold.ondisk.ShellWord;

/**
 * Tells an administrator how to start a guest that stays down. The advice may be read on any host.
 * A plain {@code virsh start} fails where the guest is not defined, and it gets the leases of a
 * dead host even if nothing has stopped that host's guests. Does no I/O.
 */
public final class StartAdvice {
  /** The advice for a guest of which only a person can tell which images have its data. */
  static final String CHOOSE_IMAGES =
      "before you start it, find the images with its newest data, as guest_down in"
          + " troubleshooting.md explains";

  private StartAdvice() {}

  /**
   * Returns the next safe step towards a start of the guest.
   *
   * @param liveness that of the guest's last host
   */
  static String of(GuestRecord record, Liveness liveness, MembershipView hosts) {
    Run run = record.run();
    boolean mayStillRun = RecordedLeases.mayStillRun(record, liveness);
    if (mayStillRun && liveness == Liveness.DEAD) {
      return "host %s has no watchdog, so the guest may still run there. Once its power is off, run: leasehold fenced %s"
          .formatted(run.host(), hostOperand(record, hosts));
    }
    if (mayStillRun) {
      return "host %s has no watchdog, so the guest may still run there; if that host is off, or has booted since, %s"
          .formatted(run.host(), afterEnd(record));
    }
    return afterEnd(record);
  }

  /** Returns how to start a guest whose last process is known to have ended. */
  public static String afterEnd(GuestRecord record) {
    GuestRecord.Traits guest = record.guest();
    String name = ShellWord.of(guest.name());
    if (guest.unfitReason().isPresent()) {
      return guest.unfitReason().get().message() + ", so " + CHOOSE_IMAGES;
    }
    if (!record.isConsistent() && !record.leases().isEmpty()) {
      return "its disks were changing, so " + CHOOSE_IMAGES;
    }
    if (!guest.hostBinding().isEmpty()) {
      return "it has %s, so start it only on host %s: virsh start %s"
          .formatted(guest.hostBinding(), record.run().host(), name);
    }
    return record.isListed() && guest.definition().presence() == Definition.Presence.DEFINED
        ? onAnyHost(guest.name())
        : "start it: leasehold guests %1$s --xml | virsh define /dev/stdin && virsh start %1$s"
            .formatted(name);
  }

  /** Returns how to start a recorded guest on any host, with the checks of a failover. */
  public static String onAnyHost(String guest) {
    return "start it: leasehold start " + ShellWord.of(guest);
  }

  /** Returns the operand that names a guest's host in {@code leasehold fenced}. */
  public static String hostOperand(GuestRecord record, MembershipView hosts) {
    return hosts.hostOperand(record.run().host(), record.run().member());
  }
}
