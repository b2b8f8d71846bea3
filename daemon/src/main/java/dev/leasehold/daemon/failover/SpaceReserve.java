// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;

/**
 * Allocates beforehand what stops and restarts need on a full share: the spare files for records,
 * and the file of each HA guest's claim lease
 * (docs/decisions/0136-spare-files-for-a-full-share.md). Blocks on storage. Not thread-safe.
 */
final class SpaceReserve {
  /** How often the reserve is checked while this host gets no further guest. */
  static final Duration INTERVAL = Duration.ofMinutes(1);

  /** Acquires the claim lease of a guest, and creates its file if that is missing. */
  @FunctionalInterface
  interface Claims {
    /**
     * Returns the guest's claim lease, which the caller must close; empty if it is already held.
     */
    Optional<Ports.Claim> acquire(GuestRecord guest) throws IOException;
  }

  private final LeaseStore leases;
  private final GuestStore records;
  private final Claims claims;
  private final LongSupplier nanos;

  private Set<String> checkedClaims = Set.of();
  private long nextCheck;

  /**
   * Allocates nothing yet.
   *
   * @param nanos a clock that never jumps
   */
  SpaceReserve(LeaseStore leases, GuestStore records, Claims claims, LongSupplier nanos) {
    this.leases = leases;
    this.records = records;
    this.claims = claims;
    this.nanos = nanos;
    this.nextCheck = nanos.getAsLong();
  }

  /**
   * Allocates what is missing, if a guest is new or the last check is an {@link #INTERVAL} ago.
   *
   * @param guests the guests of this host that want a failover
   */
  void update(List<GuestRecord> guests) {
    Set<String> wanted = guests.stream().map(GuestRecord::claimLease).collect(Collectors.toSet());
    boolean isDue = nanos.getAsLong() - nextCheck >= 0 || !checkedClaims.containsAll(wanted);
    if (!isDue || !leases.sharesSpace()) {
      return;
    }
    checkedClaims = wanted;
    try {
      records.reserveSpace();
      if (!guests.isEmpty() && leases.full().isEmpty()) {
        createClaims(guests);
      }
    } catch (IOException | StorageException e) {
      // The next check tries again. Storage that is full or fails has an alarm of its own.
    }
    nextCheck = nanos.getAsLong() + INTERVAL.toNanos();
  }

  private void createClaims(List<GuestRecord> guests) throws IOException, StorageException {
    Set<String> existing = Set.copyOf(leases.leases());
    for (GuestRecord guest : guests) {
      // An existing claim is left alone, because holding it would delay a restart.
      if (!existing.contains(guest.claimLease())) {
        claims.acquire(guest).ifPresent(Ports.Claim::close);
      }
    }
  }
}
