// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.fence;

import dev.leasehold.cluster.Heartbeat;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.util.List;
import java.util.Optional;

/** Why a host whose record is silent may yet live, or not be the one that would be switched off. */
final class FenceVeto {
  private FenceVeto() {}

  /**
   * The first reason, in words.
   *
   * @param signed the name of the host, as it signed
   * @param silent its record
   * @param hosts all records of the lockspace
   * @param here how this host calls itself
   * @param now boot-time clock, in nanoseconds
   */
  static Optional<String> about(
      Name signed, HostView silent, List<HostView> hosts, String here, long now) {
    String name = HostNames.shown(signed);
    if (HostNames.isRun(signed.toString())) {
      return Optional.of("the record is that of a run, and its host may be well");
    }
    if (HostNames.fencer(signed).isPresent()) {
      return Optional.of("somebody has said already that it is off");
    }
    if (silent.respite().isSpared()) {
      return Optional.of("it may be keeping its guests through an outage of the storage");
    }
    if (mayBeOf(signed, here)) {
      return Optional.of("this host may be the one that is meant");
    }
    if (silent.lastLive() <= silent.firstCheck()) {
      // Its record may be years old, and a machine of that name may do something else by now.
      return Optional.of("this host has never seen it renew");
    }
    for (HostView other : hosts) {
      boolean there = other.state() != HostState.FREE && other.hostId() != silent.hostId();
      boolean sameName = mayBeOf(other.ownerName(), name);
      boolean isSilent = isSilent(other, now);
      if (there && sameName && !(isSilent && HostNames.isRun(other.ownerName().toString()))) {
        return Optional.of("host id " + other.hostId() + " has the same name, or with a domain");
      }
      if (there && !sameName && isSilent && other.state() != HostState.DEAD) {
        String also = HostNames.shown(other.ownerName());
        return Optional.of("host " + also + " is silent too, so that it may be the storage");
      }
    }
    return Optional.empty();
  }

  /**
   * That it lives in another store, and has only lost the storage of this one: its guests there are
   * to run on.
   *
   * @param hosts all records of the additional stores
   */
  static Optional<String> elsewhere(Name signed, List<HostView> hosts, long now) {
    return hosts.stream()
        .filter(other -> other.state() != HostState.FREE && !isSilent(other, now))
        .filter(other -> mayBeOf(other.ownerName(), HostNames.shown(signed)))
        .findAny()
        .map(_ -> "it renews its lease in another store");
  }

  /**
   * Whether a record is that of the host that signs so, or bears the mark of somebody who has said
   * that this host is off.
   */
  static boolean isSignedBy(LeaderRecord record, Name signed) {
    return record.resourceName().equals(signed)
        || HostNames.fencer(record.resourceName()).isPresent();
  }

  /** Also with its domain, another one or none. */
  private static boolean mayBeOf(Name signed, String host) {
    return HostNames.mayBeOf(signed.toString(), host)
        || withoutDomain(HostNames.shown(signed)).equalsIgnoreCase(withoutDomain(host));
  }

  private static String withoutDomain(String host) {
    return host.matches("[0-9.]+") ? host : host.replaceFirst("\\..*", "");
  }

  private static boolean isSilent(HostView host, long now) {
    return Heartbeat.of(host, Timing.DEFAULT.ioTimeout(), now).liveness().hasMissedRenewal();
  }
}
