// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ondisk.ShellWord;
import java.util.List;

/** The way in which a guest breaks one of the site's {@link PlacementRules} on some host. */
public sealed interface Breach {
  /** Whether Leasehold never breaks this rule, neither in a failover nor on a person's word. */
  default boolean isStrict() {
    return this instanceof Only || this instanceof Reserved;
  }

  /** Says what forbids the host, and how a person can allow it. */
  default FailoverObstacle obstacle() {
    String override = "to break that rule, add --ignore-rules";
    return switch (this) {
      case Only it ->
          new FailoverObstacle(
              "its rule allows only " + Placement.listed(it.hosts()),
              "to allow other hosts: leasehold ha %s --only HOSTS"
                  .formatted(ShellWord.of(it.guest())));
      case Reserved it ->
          new FailoverObstacle(
              "that host is reserved for its own guests",
              "to end that: leasehold ha --unreserve " + ShellWord.of(it.host()));
      case Apart it ->
          new FailoverObstacle(
              "the group %s keeps it apart from guest %s".formatted(it.group(), it.mate()),
              override);
      case Together it ->
          new FailoverObstacle(
              "the group %s keeps it together with guest %s".formatted(it.group(), it.mate()),
              override);
    };
  }

  /** The host is none of those on which alone the guest may run. */
  record Only(String guest, List<String> hosts) implements Breach {}

  /** The host takes only its own guests. */
  record Reserved(String host) implements Breach {}

  /** The host has a guest from which this guest is to stay apart. */
  record Apart(String group, String mate) implements Breach {}

  /** A guest with which this guest is to stay together is elsewhere, or could not follow it. */
  record Together(String group, String mate) implements Breach {}
}
