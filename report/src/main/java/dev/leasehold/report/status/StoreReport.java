// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.Printable;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.verdict.HostStanding;
import dev.leasehold.report.verdict.RecordedGuests;
import dev.leasehold.report.verdict.SeenHost;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * What is known of one lease store.
 *
 * @param here the daemon's lockspace in this store, once the daemon has joined it
 * @param lockspace describes the store's lockspace; empty if there is none, or it was not read
 * @param hosts every host id that was ever used
 * @param own the host ids whose records this host has written in this boot
 * @param retired the host ids of retired hosts
 * @param readAt when the hosts were read last; empty if they never were, or if the command itself
 *     has just read them
 * @param leaseCount how many leases the store has
 * @param leases this host's leases, and the other leases that were read lately
 * @param fault why the store cannot be read now
 */
public record StoreReport(
    StoreAddress address,
    Optional<DaemonSpace> here,
    Optional<String> lockspace,
    List<SeenHost> hosts,
    Set<Long> own,
    Set<Long> retired,
    Optional<Instant> readAt,
    int leaseCount,
    List<LeaseLine> leases,
    Optional<Fault> fault) {

  /** The most leases that {@code status} lists for all hosts. Each lease costs several reads. */
  private static final int MAX_LISTED = 200;

  /**
   * Why a store cannot be read.
   *
   * @param message the cause with its remedy, for people
   * @param hangs whether the storage gives the daemon no answer at all, not even an error
   */
  public record Fault(ExitCode code, String message, boolean hangs) {
    /** Returns the fault of a store whose storage does not answer. */
    public static Fault hanging(String store) {
      return unanswered(store, /* hangs= */ true);
    }

    static Fault unanswered(String store, boolean hangs) {
      return new Fault(
          ExitCode.IO_ERROR, "the storage of " + Printable.line(store) + " does not answer", hangs);
    }

    /** Returns the fault as the error of a command. */
    public Failure failure() {
      return new Failure(code, message);
    }
  }

  /**
   * Whether {@code status} lists only this host's leases, because the store has many, and the table
   * of guests says where each guest runs.
   */
  public static boolean isShortened(long leases, List<Report.Guest> guests) {
    return leases > MAX_LISTED && guests.stream().anyMatch(Report.Guest::isKnownToCluster);
  }

  /** Whether this host's daemon renews a record now. */
  public boolean isHere(SeenHost seen) {
    return here.filter(it -> it.member().equals(seen.member())).isPresent();
  }

  /** Whether the storage does not answer. */
  public boolean hangs() {
    return fault.filter(Fault::hangs).isPresent();
  }

  /**
   * Says why the store cannot be read, and how old the last known state is; empty if the store can
   * be read.
   *
   * @param shown when the state that is shown was read
   */
  public Optional<String> staleness(Optional<Instant> shown, Instant now) {
    // Reads may succeed during an outage, but what they find is as old as that outage.
    Optional<Instant> outageBegan =
        here.filter(it -> it.health() == DaemonSpace.Health.OUTAGE)
            .map(it -> now.minus(it.unrenewed()));
    Optional<Instant> asOf = shown.map(at -> outageBegan.filter(at::isAfter).orElse(at));
    String age = asOf.map(at -> age(at, now)).orElse("it was not read yet");
    return fault.map(it -> it.failure().firstLine() + "; " + age);
  }

  /** Says when the storage was read last, and how long ago that is. */
  private static String age(Instant readAt, Instant now) {
    long seconds = Math.max(0, Duration.between(readAt, now).toSeconds());
    return "last read at %s, %d s ago".formatted(ClockTime.of(readAt, now), seconds);
  }

  /** Returns the hosts that are not retired. */
  public List<SeenHost> notRetired() {
    return hosts.stream().filter(it -> !retired.contains(it.hostId())).toList();
  }

  /** Whether a guest may be down. If not, no problem needs a read of the leases. */
  boolean mayGuestsBeDown(List<LossReport> losses, Instant now) {
    return HostStanding.hasRecentLoss(losses, now)
        || hosts.stream().anyMatch(StoreReport::isRecentlyGone);
  }

  private static boolean isRecentlyGone(SeenHost host) {
    return host.isUnresponsive() && host.age().age() < HostStanding.RECENT_PERIOD.toSeconds();
  }

  /**
   * Whether the guest with this name has acquired a lease on any host, at {@code since} or later.
   */
  boolean hasAcquiredLease(String guest, Instant since) {
    return leases.stream()
        .flatMap(lease -> lease.guests().stream())
        .anyMatch(
            note -> note.holderName().equals(guest) && note.acquiredAt() >= since.getEpochSecond());
  }

  /**
   * Returns the problems of the unresponsive hosts that had guests.
   *
   * @param isOwn whether a record is the present or a former record of the local host
   */
  List<Problem> ofGoneHosts(Predicate<SeenHost> isOwn, RecordedGuests recorded, Instant now) {
    Map<UUID, HolderNote> newest = newestNotes();
    return hosts.stream()
        .filter(host -> isRecentlyGone(host) && !isOwn.test(host))
        .flatMap(host -> host.gone(holdersDownWith(host, newest), hosts, recorded, now).stream())
        .toList();
  }

  /** Returns the latest note of each guest, by the guest's UUID. */
  private Map<UUID, HolderNote> newestNotes() {
    return leases.stream()
        .flatMap(lease -> lease.guests().stream())
        .filter(note -> note.guestUuid().isPresent())
        .collect(
            Collectors.toMap(
                note -> note.guestUuid().orElseThrow(),
                note -> note,
                (one, other) -> one.acquiredAt() > other.acquiredAt() ? one : other));
  }

  /** Returns the holders that are down if their host is. */
  private HolderNames holdersDownWith(SeenHost host, Map<UUID, HolderNote> newest) {
    HolderNames names = new HolderNames();
    for (LeaseLine lease : leases) {
      for (HolderLine holder : lease.holders()) {
        if (holder.hostId() == host.hostId() && !host.hasEnded(holder.generation())) {
          Optional<HolderNote> last = holder.note().flatMap(HolderNote::guestUuid).map(newest::get);
          boolean hasMoved = last.isPresent() && last.get().hostId() != holder.hostId();
          if (host.isDownWith(holder.shared(), holder.label(), hasMoved)) {
            // A host that runs sanlock writes no holder note, so its holder's pid is unknown.
            int pid = holder.note().map(HolderNote::pid).orElse(0L).intValue();
            names.add(pid, holder.label(), lease.title());
          }
        }
      }
    }
    return names;
  }
}
