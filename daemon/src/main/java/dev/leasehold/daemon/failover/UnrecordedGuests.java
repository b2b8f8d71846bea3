// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.PublishedGuests;
import dev.leasehold.ha.record.PublishedGuests.Activity;
import dev.leasehold.ha.record.PublishedGuests.Listed;
import dev.leasehold.ha.record.PublishedGuests.Protection;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.verdict.HostStanding;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.IntPredicate;

/**
 * Follows the guests of this host that no record describes, and makes the rows of the report for
 * such guests of all hosts. No method blocks. Thread-safe.
 */
final class UnrecordedGuests {
  /**
   * A guest that needs leases gets its record within this time after its start or its definition.
   * It is not listed meanwhile, so that an ordinary start changes no offer.
   */
  private static final Duration RECORDING = Duration.ofSeconds(20);

  /** The guests of a host in one of these states are reported as down. */
  private static final Set<Liveness> FAILED =
      Set.of(Liveness.UNRESPONSIVE, Liveness.DEAD, Liveness.FENCED);

  /** When each guest was found lost that has not run since. */
  private final Map<UUID, Instant> lostAt = new ConcurrentHashMap<>();

  private final IntPredicate isAlive;
  private volatile List<Listed> inLibvirt = List.of();

  /**
   * The guests that one host has listed.
   *
   * @param liveness empty if nothing current is known of that host
   */
  record HostList(String host, boolean isOwn, Optional<Liveness> liveness, PublishedGuests list) {
    boolean hasFailed() {
      return liveness.filter(FAILED::contains).isPresent();
    }
  }

  /**
   * @param isAlive whether a process exists, because the list of libvirt's guests may be old
   */
  UnrecordedGuests(IntPredicate isAlive) {
    this.isAlive = isAlive;
  }

  /** Takes all guests of this host's libvirt. */
  void take(List<Listed> guests) {
    guests.stream().filter(Listed::hasProcess).forEach(it -> lostAt.remove(it.uuid()));
    inLibvirt = guests;
  }

  /** Takes the last list of the previous daemon, whose running guests a reset may have ended. */
  void recall(PublishedGuests previous, Instant now) {
    for (Listed guest : previous.guests()) {
      if (guest.activity() != Activity.STOPPED && guest.localDisk().isPresent()) {
        lostAt.put(
            guest.uuid(), guest.hasProcess() ? now.truncatedTo(ChronoUnit.SECONDS) : guest.since());
      }
    }
  }

  /**
   * Returns the guests of this host that no record describes.
   *
   * @param records empty if this host has yet to read the records
   */
  List<Listed> own(Optional<List<GuestRecord>> records, Instant now) {
    RecordIndex index = new RecordIndex(records.orElse(List.of()));
    return inLibvirt.stream()
        .filter(it ->
            it.protection() == Protection.NOT_NEEDED
                || (records.isPresent()
                    && Duration.between(it.since(), now).abs().compareTo(RECORDING) >= 0))
        .filter(it -> !index.describes(it))
        .map(it -> asOfNow(it, now))
        .filter(it -> !index.describes(it))
        .toList();
  }

  private Listed asOfNow(Listed guest, Instant now) {
    if (guest.hasProcess()) {
      return isAlive.test(guest.pid()) ? guest : guest.ended(Activity.STOPPED, guest.since());
    }
    return Optional.ofNullable(lostAt.get(guest.uuid()))
        .filter(at -> at.plus(HostStanding.RECENT_PERIOD).isAfter(now))
        .map(at -> guest.ended(Activity.LOST, at))
        .orElse(guest);
  }

  /** Finds the record that describes a guest of libvirt. */
  private static final class RecordIndex {
    private final Map<UUID, GuestRecord> byUuid = new HashMap<>();
    private final Set<String> names = new HashSet<>();

    RecordIndex(List<GuestRecord> records) {
      records.forEach(it -> byUuid.put(it.uuid(), it));
      records.stream().filter(GuestRecord::isListed).forEach(it -> names.add(it.guest().name()));
    }

    /** A definition of a recorded guest, also one with another UUID, is no guest of its own. */
    boolean describes(Listed guest) {
      Optional<GuestRecord> record = Optional.ofNullable(byUuid.get(guest.uuid()));
      if (guest.hasProcess()) {
        return record
            .filter(it -> it.guest().name().equals(guest.name()))
            .filter(
                it -> it.run().end() != GuestRecord.End.ON_PURPOSE || it.run().pid() == guest.pid())
            .isPresent();
      }
      return guest.localDisk().isPresent()
          ? record.filter(GuestRecord::isListed).isPresent()
          : record.isPresent() || names.contains(guest.name());
    }
  }

  /**
   * The rows of all guests, and a problem for each unrecorded guest whose host is unresponsive or
   * dead, or has come back without it.
   */
  record Rows(List<Guest> guests, List<Problem> problems) {}

  private record Candidate(Listed guest, HostList host, Guest row) {}

  /**
   * Returns the rows of all guests, with one row for a guest that several hosts list.
   *
   * @param recorded the rows of the guests that have records
   */
  static Rows allRows(List<Guest> recorded, List<GuestRecord> records, List<HostList> hosts) {
    Set<String> names = new HashSet<>();
    Set<String> guests = new HashSet<>();
    List<Guest> rows = new ArrayList<>();
    List<Problem> problems = new ArrayList<>();
    for (Candidate next : candidates(new RecordIndex(records), hosts)) {
      Listed guest = next.guest();
      boolean isNewName = names.add(guest.name());
      if (guests.add(guest.uuid() + guest.name())
          && (isNewName || guest.hasProcess() || guest.localDisk().isPresent())) {
        rows.add(next.row());
        if (guest.activity() == Activity.LOST || (guest.hasProcess() && next.host().hasFailed())) {
          Problem down =
              ProblemKind.GUEST_DOWN
                  .ofGuest(guest.name())
                  .with(Field.HOST, next.host().host())
                  .because(next.row().cause());
          problems.add(
              guest.hasProcess()
                  ? down
                  : down.with(Field.END, "exited").withSeverity(Problem.Severity.WARNING));
        }
      }
    }
    recorded.stream()
        .filter(it -> it.uuid().filter(uuid -> guests.contains(uuid + it.name())).isEmpty())
        .forEach(rows::add);
    return new Rows(rows, problems);
  }

  /** Of several hosts that list a guest, the one on which it has started last comes first. */
  private static List<Candidate> candidates(RecordIndex index, List<HostList> hosts) {
    List<Candidate> all = new ArrayList<>();
    for (HostList host : hosts) {
      int leftOut = host.list().leftOut();
      for (Listed guest : host.list().guests()) {
        // A libguestfs appliance is temporary, so it is not reported as down when its host fails.
        boolean isGone = host.hasFailed() && Domain.isApplianceName(guest.name());
        if (!index.describes(guest) && !isGone) {
          Guest row = row(guest, host);
          String more = "; only its host lists " + leftOut + " further guests";
          all.add(new Candidate(guest, host, leftOut > 0 ? row.because(row.cause() + more) : row));
          leftOut = 0;
        }
      }
    }
    all.sort(
        Comparator.comparing((Candidate it) -> it.guest().activity() == Activity.STOPPED)
            .thenComparing(it -> !it.guest().hasProcess())
            .thenComparing(it -> it.guest().since(), Comparator.reverseOrder())
            .thenComparing(it -> it.row().host()));
    return all;
  }

  private static Guest row(Listed guest, HostList host) {
    GuestState state = stateOf(guest, host);
    boolean runs = guest.hasProcess() && state != GuestState.UNKNOWN && state != GuestState.FAILED;
    return new Guest(
        guest.name(),
        Optional.empty(),
        state,
        host.host(),
        guest.protection() != Protection.MISSING,
        Guest.Ha.OFF,
        Optional.empty(),
        causeOf(guest, host),
        Optional.empty(),
        guest.localDisk(),
        Optional.of(guest.memoryMib()).filter(it -> it > 0),
        Optional.of(guest.since()).filter(_ -> runs),
        Optional.empty());
  }

  private static GuestState stateOf(Listed guest, HostList host) {
    if (!guest.hasProcess()) {
      return guest.activity() == Activity.LOST ? GuestState.FAILED : GuestState.STOPPED;
    }
    if (host.isOwn() && guest.protection() != Protection.NOT_NEEDED) {
      return GuestState.ACTIVE;
    }
    return switch (host.liveness().orElse(Liveness.UNRESPONSIVE)) {
      case ALIVE, UNKNOWN, LATE ->
          guest.activity() == Activity.PAUSED ? GuestState.PAUSED : GuestState.RUNNING;
      case DEAD, FENCED -> GuestState.FAILED;
      // A guest without leases outlives the daemon of its host.
      case UNRESPONSIVE, LEFT, REPLACED -> GuestState.UNKNOWN;
    };
  }

  private static String causeOf(Listed guest, HostList host) {
    if (guest.activity() == Activity.LOST) {
      return "it ran before its host was restarted, and is shut off now; run on %s: virsh start %s"
          .formatted(host.host(), ShellWord.of(guest.name()));
    }
    String obstacle = "it cannot fail over, because " + obstacleOf(guest);
    boolean needsLeases = guest.protection() != Protection.NOT_NEEDED;
    if (!guest.hasProcess()) {
      return needsLeases ? "it has no record, and may run outside the cluster" : obstacle;
    }

    return switch (host.liveness().orElse(Liveness.LEFT)) {
      case ALIVE, UNKNOWN, LATE -> obstacle;
      case UNRESPONSIVE, DEAD ->
          obstacle + (needsLeases ? "" : "; it still runs if its host has only lost the storage");
      case FENCED -> obstacle + "; bring its host back";
      case LEFT, REPLACED -> "it ran when its host last published its guests";
    };
  }

  private static String obstacleOf(Listed guest) {
    if (guest.localDisk().isPresent()) {
      return "its disks are local";
    }
    return guest.protection() == Protection.NOT_NEEDED
        ? "it writes to no disk"
        : "it has no record";
  }
}
