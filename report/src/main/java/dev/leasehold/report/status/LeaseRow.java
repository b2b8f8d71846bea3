// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.report.verdict.SeenHost;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/** A {@link LeaseLine} as the {@link StatusDocument} has it, with its holders judged. */
public record LeaseRow(
    String lease,
    Optional<String> disk,
    List<Holder> holders,
    List<HolderNote> guests,
    boolean cleared,
    Optional<String> fault) {

  /**
   * A {@link HolderLine}.
   *
   * @param holds false if the holder's host has left or rejoined since, which frees the lease
   */
  public record Holder(
      HoldMode mode,
      boolean holds,
      long hostId,
      long generation,
      long acquired,
      Optional<HolderNote> note) {

    private static Holder of(HolderLine line, Map<Long, SeenHost> hosts) {
      return new Holder(
          line.shared() ? HoldMode.SHARED : HoldMode.EXCLUSIVE,
          !isGone(line, Optional.ofNullable(hosts.get(line.hostId()))),
          line.hostId(),
          line.generation(),
          line.acquired(),
          line.note());
    }

    private HolderLine line() {
      return new HolderLine(hostId, generation, mode == HoldMode.SHARED, acquired, note);
    }
  }

  /**
   * Whether a holder's host has left or rejoined since, which frees the lease for everybody.
   *
   * @param host the record of the holder's host id; empty if there is none
   */
  public static boolean isGone(HolderLine holder, Optional<SeenHost> host) {
    return !holder.isLocal() && host.map(seen -> seen.hasEnded(holder.generation())).orElse(true);
  }

  /** Returns a row for each lease. */
  public static List<LeaseRow> of(List<LeaseLine> leases, List<SeenHost> hosts) {
    Map<Long, SeenHost> byId = hosts.stream().collect(Collectors.toMap(SeenHost::hostId, it -> it));
    return leases.stream().map(lease -> of(lease, byId)).toList();
  }

  private static LeaseRow of(LeaseLine it, Map<Long, SeenHost> hosts) {
    List<Holder> holders = it.holders().stream().map(holder -> Holder.of(holder, hosts)).toList();
    return new LeaseRow(it.name(), it.disk(), holders, it.guests(), it.cleared(), it.fault());
  }

  LeaseLine line() {
    return new LeaseLine(
        lease, disk, guests, holders.stream().map(Holder::line).toList(), cleared, fault);
  }
}
