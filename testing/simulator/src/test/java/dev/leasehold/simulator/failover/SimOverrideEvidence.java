// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.LeaseVersion;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.MembershipView;
import dev.leasehold.cluster.StoreWatch;
import dev.leasehold.ha.control.OverrideCheck;
import dev.leasehold.ha.control.OverrideCheck.Holder;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.lease.Member;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/** What a command on a simulated host reads for an {@link OverrideCheck}. */
record SimOverrideEvidence(
    World world, MembershipView hosts, Map<RecordedLease, List<Holder>> leases)
    implements OverrideCheck.Evidence {

  /** Reads the simulated storage, and so must run on a task of that host. */
  static SimOverrideEvidence read(World world, FailoverHost host, GuestRecord record)
      throws IOException {
    StoreWatch watch = host.daemon().orElseThrow().watch();
    Map<RecordedLease, List<Holder>> leases = new HashMap<>();
    for (RecordedLease lease : record.leases()) {
      watch.wholeLease(lease.name()).ifPresent(it -> leases.put(lease, holders(world, it)));
    }
    return new SimOverrideEvidence(world, watch.membership().orElseThrow(), leases);
  }

  private static List<Holder> holders(World world, LeaseVersion.WithBallot lease) {
    Stream<Member> owner =
        Stream.of(lease.leader()).filter(it -> !it.free()).map(LeaseVersion::owner);
    return Stream.concat(owner, lease.sharers().stream())
        .flatMap(
            member ->
                world.hosts().stream()
                    .filter(host -> host.hostId() == member.hostId())
                    .map(host -> new Holder(member, host.toString(), host.hasWatchdog())))
        .toList();
  }

  @Override
  public Liveness liveness(Member host) {
    return hosts.liveness(host);
  }

  @Override
  public Optional<List<Holder>> holders(RecordedLease lease) {
    return Optional.ofNullable(leases.get(lease));
  }

  @Override
  public boolean hasOutlived(GuestRecord.Run run) {
    return world.hosts().stream()
        .filter(host -> host.machine().equals(run.machine()))
        .flatMap(host -> host.daemon().flatMap(it -> it.watch().member()).stream())
        .anyMatch(member -> !member.equals(run.member()));
  }
}
