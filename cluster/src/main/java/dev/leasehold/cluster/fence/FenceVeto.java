// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fence;

import dev.leasehold.cluster.Heartbeat;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.DeltaHostName;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.util.List;
import java.util.Optional;

/**
 * Finds reasons not to fence an unresponsive host: it may still be alive, or the fence command
 * might hit another host.
 */
final class FenceVeto {
  private FenceVeto() {}

  /**
   * Returns the first reason against fencing, in words.
   *
   * @param signed the owner name in the host's delta lease
   * @param unresponsive the host's record
   * @param hosts all records of the lockspace
   * @param here the name of this host
   * @param now the boot-time clock, in nanoseconds
   */
  static Optional<String> about(
      Name signed, HostView unresponsive, List<HostView> hosts, String here, long now) {
    String name = HostNames.displayName(signed);
    if (HostNames.isRun(signed.toString())) {
      return Optional.of(
          "its host id belongs to a leasehold run, and the host itself may be healthy");
    }
    if (unresponsive.respite().isSplit()) {
      return Optional.of(
          "the storage has split, so it may be running its guests on another replica");
    }
    if (unresponsive.respite().isSpared()) {
      return Optional.of("it may be keeping its guests through an outage of the storage");
    }
    if (mayBeOf(signed, here)) {
      return Optional.of("its name may refer to this host");
    }
    if (unresponsive.lastLive() <= unresponsive.firstCheck()) {
      // The host's record may be years old, and a machine of that name may do something
      // else by now.
      return Optional.of("this host has never seen its heartbeat");
    }
    for (HostView other : hosts) {
      boolean there = other.state() != HostState.FREE && other.hostId() != unresponsive.hostId();
      boolean sameName = mayBeOf(other.ownerName(), name);
      boolean isUnresponsive = isUnresponsive(other, now);
      if (there && sameName && !(isUnresponsive && HostNames.isRun(other.ownerName().toString()))) {
        return Optional.of("host id " + other.hostId() + " has the same name, apart from a domain");
      }
      if (there && !sameName && isUnresponsive && other.state() != HostState.DEAD) {
        String also = HostNames.displayName(other.ownerName());
        return Optional.of("host " + also + " is unresponsive too, so the storage may be at fault");
      }
    }
    return Optional.empty();
  }

  /** Whether a delta lease has this owner name, or is marked as fenced. */
  static boolean isSignedBy(LeaderRecord record, Name signed) {
    return record.resourceName().equals(signed)
        || HostNames.fencer(record.resourceName()).isPresent();
  }

  /** Whether an owner name may belong to the named host, ignoring any domain in either name. */
  private static boolean mayBeOf(Name signed, String host) {
    return DeltaHostName.in(signed).standsFor(host)
        || withoutDomain(HostNames.displayName(signed)).equalsIgnoreCase(withoutDomain(host));
  }

  private static String withoutDomain(String host) {
    return host.matches("[0-9.]+") ? host : host.replaceFirst("\\..*", "");
  }

  private static boolean isUnresponsive(HostView host, long now) {
    return Heartbeat.of(host, Timing.DEFAULT.ioTimeout(), now).liveness().hasMissedRenewal();
  }
}
