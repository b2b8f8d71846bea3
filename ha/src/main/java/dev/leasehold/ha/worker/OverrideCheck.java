// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.cluster.LeaseVersion;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestRecord.Run;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.rules.ClusterSnapshot;
import dev.leasehold.ha.rules.LeaseEvidence;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.HolderNote;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Decides whether an administrator may override what protects a guest ({@link Overrides}), or may
 * start, fetch or stop a guest that has no process here. <b>No override acts on a guest that runs
 * or may run.</b> The record is all that keeps a second copy of a running guest from starting on a
 * disk whose lease file is missing, or that has another path, and a running guest has newer
 * firmware state than anything that could be chosen.
 */
final class OverrideCheck {
  /** A host may record the end of a guest this long before it has released the leases. */
  private static final Duration RELEASE = Duration.ofSeconds(5);

  private final Ports ports;
  private final GuestRecord record;
  private final ClusterSnapshot snapshot;

  /**
   * The holders of each recorded lease that may be the guest, whether their hosts are alive or not.
   * An entry is empty if its lease is missing, which says nothing about the holder.
   */
  private final List<Optional<List<Holder>>> leases = new ArrayList<>();

  /**
   * A host that holds a lease of the guest.
   *
   * @param hasWatchdog whether that host is known to have a watchdog
   */
  private record Holder(Member member, String host, boolean hasWatchdog) {}

  /** Reads the leases. The snapshot must not be older than the record. */
  private OverrideCheck(Ports ports, GuestRecord record, ClusterSnapshot snapshot)
      throws IOException {
    this.ports = ports;
    this.record = record;
    this.snapshot = snapshot;
    for (RecordedLease lease : record.leases()) {
      leases.add(readHolders(lease));
    }
  }

  /**
   * Says where the guest of an order runs or may run; empty if it provably runs nowhere. Blocks on
   * storage.
   */
  static Optional<String> refusal(Errand errand) throws IOException {
    long since = errand.ports().nanos();
    while (true) {
      GuestRecord record =
          errand.ledger().read().orElseThrow(() -> new IOException("the guest has no record"));
      Optional<String> refusal =
          new OverrideCheck(errand.ports(), record, errand.work().freshSnapshot()).evaluate();
      if (refusal.isEmpty()
          || record.run().end() == End.NONE
          || errand.work().isOver(since, RELEASE)) {
        return refusal;
      }
    }
  }

  // ---- the evidence ----

  private Optional<List<Holder>> readHolders(RecordedLease lease) throws IOException {
    Optional<LeaseVersion.WithBallot> state = ports.cluster().wholeLease(lease.name());
    if (state.isEmpty()) {
      return Optional.empty();
    }
    List<HolderNote> notes = ports.cluster().notes(lease.name());
    LeaseVersion leader = state.get().leader();
    Stream<Member> owner =
        Stream.of(leader)
            .filter(it -> !it.free())
            .map(LeaseVersion::owner)
            .filter(
                it -> mayBeGuest(it, notes.stream().filter(note -> note.lver() == leader.lver())));
    Stream<Member> sharers =
        state.get().sharers().stream()
            .filter(it -> mayBeGuest(it, notes.stream().filter(HolderNote::shared)));
    return Optional.of(Stream.concat(owner, sharers).map(this::holder).toList());
  }

  /** A holder counts unless its note names another guest or a command. */
  private boolean mayBeGuest(Member host, Stream<HolderNote> notes) {
    return notes
        .filter(it -> LeaseEvidence.isOf(host, it))
        .max(Comparator.comparingLong(HolderNote::lver))
        .map(it -> it.guestUuid().equals(Optional.of(record.uuid())))
        .orElse(true);
  }

  private Holder holder(Member member) {
    String host =
        snapshot.facts().offers().stream()
            .filter(it -> it.member().hostId() == member.hostId())
            .map(GuestStore.Offer::host)
            .findFirst()
            .orElse("id " + member.hostId());
    boolean hasWatchdog =
        snapshot.facts().records().stream()
            .anyMatch(it -> it.run().member().equals(member) && it.run().watchdog());
    return new Holder(member, host, hasWatchdog);
  }

  private Liveness liveness(Member host) {
    return snapshot.hosts().liveness(host);
  }

  /**
   * Whether the machine of the recorded run is known to have outlived that run: it has joined anew,
   * or it is this machine, and the process has exited.
   */
  private boolean hasOutlivedRun() {
    Run run = record.run();
    if (ports.ranHere(record)) {
      return !ports.processes().isAlive(record.uuid(), run.pid());
    }
    return snapshot
        .facts()
        .offerOf(run.machine())
        .map(GuestStore.Offer::member)
        .filter(now ->
            now.hostId() == run.member().hostId()
                ? now.generation() > run.member().generation()
                : liveness(now) == Liveness.ALIVE)
        .isPresent();
  }

  // ---- the rules ----

  /** Says where the guest runs or may run, and what to do; empty if it provably runs nowhere. */
  private Optional<String> evaluate() {
    Run run = record.run();
    Optional<String> byLeases =
        leases.stream()
            .flatMap(Optional::stream)
            .flatMap(List::stream)
            .filter(holder -> !isLeftOver(holder))
            .flatMap(holder -> mayRunOn(holder).stream())
            .findFirst();
    // Free leases prove that the guest has ended, even if its host has not recorded that yet.
    boolean hasReleasedAll =
        !leases.isEmpty() && leases.stream().allMatch(it -> it.equals(Optional.of(List.of())));
    return byLeases.isPresent()
            || hasReleasedAll
            || run.end() == End.ON_PURPOSE
            || isKnownToHaveEnded()
        ? byLeases
        : mayRunOn(new Holder(run.member(), run.host(), run.watchdog()));
  }

  /**
   * Whether a holder is only the trace of a run that has ended. A host that lives may hold the
   * lease for a later run, of which there is no record yet. An end on purpose does not count,
   * because the retirement of a host in version 0.5.0 has recorded that without any proof.
   */
  private boolean isLeftOver(Holder holder) {
    Liveness liveness = liveness(holder.member());
    // The shares of hosts that have died stay in a lease, even after those hosts are back.
    return holder.member().equals(record.run().member())
        ? liveness.isGone() && isKnownToHaveEnded()
        : liveness == Liveness.REPLACED;
  }

  /**
   * Whether the recorded run provably has ended. A host that has tried to restart the guest has
   * made sure of that.
   */
  private boolean isKnownToHaveEnded() {
    return record.hasRestartAttempt()
        || record.run().end().isUnintended()
        || record.run().end() == End.MIGRATED
        || hasOutlivedRun();
  }

  private Optional<String> mayRunOn(Holder holder) {
    String host = holder.host();
    String fence =
        "Once its power is off, run: leasehold fenced "
            + snapshot.hosts().hostOperand(host, holder.member());
    boolean isReset =
        holder.member().equals(record.run().member())
            ? record.run().watchdog()
            : holder.hasWatchdog();
    return switch (liveness(holder.member())) {
      case ALIVE, UNKNOWN, LATE ->
          Optional.of("it runs on host %s; shut it down there first".formatted(host));
      case UNRESPONSIVE ->
          Optional.of(
              "it may still run on host %s, which is unresponsive. %s".formatted(host, fence));
      case DEAD ->
          Optional.of(
                  "it may still run on host %s, which has no watchdog. %s".formatted(host, fence))
              .filter(_ -> !isReset);
      case REPLACED ->
          Optional.of(
                  "it may still run on host %s, which has no watchdog, and whose host id has a new owner; reboot that host, and try again when it has joined"
                      .formatted(host))
              .filter(_ -> !isReset);
      case FENCED, LEFT -> Optional.empty();
    };
  }
}
