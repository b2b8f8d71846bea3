// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.cli.local.Reports;
import dev.leasehold.cluster.Heartbeat;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.ha.control.OverrideCheck;
import dev.leasehold.ha.control.OverrideCheck.Holder;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.lease.Member;
import dev.leasehold.report.status.Detail;
import dev.leasehold.report.status.LeaseQuery;
import dev.leasehold.report.verdict.SeenHost;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** Reads the hosts and the leases for an {@link OverrideCheck}. */
public final class OverrideEvidence implements OverrideCheck.Evidence {
  private static final int MAX_READS = 10;
  private static final Duration POLL = Duration.ofMillis(500);

  private final GuestRecord record;
  private final View view;
  private final List<Offer> offers;
  private final String thisMachine;

  private OverrideEvidence(GuestRecord record, View view, List<Offer> offers, String thisMachine) {
    this.record = record;
    this.view = view;
    this.offers = offers;
    this.thisMachine = thisMachine;
  }

  /**
   * Returns the {@link OverrideCheck#refusal} for a guest. Blocks on storage.
   *
   * @param offers those of all hosts, which say under which host id each machine has joined last
   * @param thisMachine the id of this host in the records of guests
   * @throws Failure if the lease store cannot be read
   */
  public static Optional<String> refusal(
      GuestRecord record, String store, List<Offer> offers, String thisMachine, Terminal terminal)
      throws Failure {
    Reports reports = Reports.of(new LeaseDirectory(store, LeaseDirectory.Origin.DAEMON), terminal);
    LeaseQuery query =
        new LeaseQuery(
            record.leases().stream().map(RecordedLease::name).toList(), Optional.empty());
    // A host may record the end of a guest a moment before it has released the leases.
    int readsLeft = record.run().end() == GuestRecord.End.NONE ? 1 : MAX_READS;
    while (true) {
      View view = View.of(reports, Detail.QUERY, query, terminal).requireCurrent();
      Optional<String> refusal =
          new OverrideCheck(record, new OverrideEvidence(record, view, offers, thisMachine))
              .refusal();
      if (refusal.isEmpty() || --readsLeft == 0) {
        return refusal;
      }
      HostPorts.pause().sleep(POLL);
    }
  }

  @Override
  public Liveness liveness(Member member) {
    return view.hosts().stream()
        .filter(host -> host.hostId() == member.hostId() && !host.isDamaged())
        .filter(host -> host.generation() >= member.generation())
        .map(host -> host.generation() > member.generation() ? Liveness.REPLACED : livenessOf(host))
        .findFirst()
        .orElse(Liveness.UNKNOWN);
  }

  private static Liveness livenessOf(SeenHost host) {
    return host.age().heartbeat().mark() == Heartbeat.Mark.FENCED && host.age().isDead()
        ? Liveness.FENCED
        : host.liveness();
  }

  @Override
  public Optional<List<Holder>> holders(RecordedLease lease) {
    return view.lease(lease.name())
        .filter(line -> line.fault().isEmpty())
        .map(
            line ->
                line.holders().stream()
                    .filter(this::mayBeGuest)
                    .map(view::holding)
                    .filter(it -> !it.hasEnded())
                    .map(this::holderOf)
                    .toList());
  }

  private boolean mayBeGuest(HolderLine holder) {
    return holder.note().map(it -> it.guestUuid().equals(Optional.of(record.uuid()))).orElse(true);
  }

  private Holder holderOf(Holding holding) {
    Member member = new Member(holding.holder().hostId(), holding.holder().generation());
    boolean hasWatchdog =
        view.report().report().stream()
            .flatMap(report -> report.hosts().stream())
            .anyMatch(host -> host.hostId() == member.hostId() && host.hasWatchdog());
    return new Holder(member, holding.hostName().orElse("id " + member.hostId()), hasWatchdog);
  }

  @Override
  public boolean hasOutlived(GuestRecord.Run run) {
    if (run.machine().equals(thisMachine)) {
      return GuestFiles.of(record.guest().name()).filter(it -> it.pid() == run.pid()).isEmpty();
    }
    return offers.stream().anyMatch(it -> it.machine().equals(run.machine()) && isLater(it, run));
  }

  private boolean isLater(Offer offer, GuestRecord.Run run) {
    return offer.member().hostId() == run.member().hostId()
        ? offer.member().generation() > run.member().generation()
        : liveness(offer.member()) == Liveness.ALIVE;
  }
}
