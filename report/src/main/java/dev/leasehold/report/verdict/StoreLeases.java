// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.report.LossReport;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Predicate;

/**
 * The hosts and the leases of one store, and which guests they show to be down.
 *
 * @param hosts every host id that was ever used
 * @param leases the leases that were read
 */
public record StoreLeases(List<SeenHost> hosts, List<LeaseLine> leases) {

  /** Whether a guest may be down. If not, no problem needs a read of the leases. */
  public static boolean mayGuestsBeDown(
      List<SeenHost> hosts, List<LossReport> losses, Instant now) {
    return HostStanding.hasRecentLoss(losses, now)
        || hosts.stream().anyMatch(StoreLeases::isRecentlyGone);
  }

  private static boolean isRecentlyGone(SeenHost host) {
    return host.isUnresponsive() && host.age().age() < HostStanding.RECENT_PERIOD.toSeconds();
  }

  /**
   * Whether the guest with this name has acquired a lease on any host, at {@code since} or later.
   */
  public boolean hasAcquiredLease(String guest, Instant since) {
    return leases.stream()
        .flatMap(lease -> lease.guests().stream())
        .anyMatch(
            note -> note.holderName().equals(guest) && note.acquiredAt() >= since.getEpochSecond());
  }

  /** Returns the host of a holder; empty if that host has left or rejoined, which ends the hold. */
  public Optional<SeenHost> hostOf(HolderLine holder) {
    return hosts.stream()
        .filter(host -> host.hostId() == holder.hostId())
        .findFirst()
        .filter(host -> !host.hasEnded(holder.generation()));
  }

  /**
   * Returns the problems of the unresponsive hosts that had guests.
   *
   * @param isOwn whether a record is the present or a former record of the local host
   */
  public List<Problem> ofGoneHosts(
      Predicate<SeenHost> isOwn, RecordedGuests recorded, Instant now) {
    if (hosts.stream().noneMatch(StoreLeases::isRecentlyGone)) {
      return List.of();
    }
    Map<Long, HolderNames> guests = guestsByHost();
    List<Problem> problems = new ArrayList<>();
    for (SeenHost host : hosts) {
      HolderNames holders = guests.get(host.hostId());
      if (holders != null && isRecentlyGone(host) && !isOwn.test(host)) {
        problems.addAll(host.gone(holders, hosts, recorded, now));
      }
    }
    return problems;
  }

  /** Returns the guests that are down if their host is, by the id of that host. */
  private Map<Long, HolderNames> guestsByHost() {
    Map<UUID, HolderNote> newest = new HashMap<>();
    for (LeaseLine lease : leases) {
      for (HolderNote note : lease.guests()) {
        note.guestUuid()
            .ifPresent(
                guest ->
                    newest.merge(
                        guest,
                        note,
                        (one, other) -> one.acquiredAt() > other.acquiredAt() ? one : other));
      }
    }
    Map<Long, HolderNames> guests = new HashMap<>();
    for (LeaseLine lease : leases) {
      for (HolderLine holder : lease.holders()) {
        boolean hasMoved =
            holder
                .note()
                .flatMap(HolderNote::guestUuid)
                .map(newest::get)
                .filter(note -> note.hostId() != holder.hostId())
                .isPresent();
        if (hostOf(holder)
            .filter(it -> it.isDownWith(holder.shared(), holder.label(), hasMoved))
            .isPresent()) {
          // A host that runs sanlock writes no holder note, so its holder's pid is unknown.
          int pid = holder.note().map(HolderNote::pid).orElse(0L).intValue();
          guests
              .computeIfAbsent(holder.hostId(), _ -> new HolderNames())
              .add(pid, holder.label(), lease.title());
        }
      }
    }
    return guests;
  }
}
