// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.console.area.LeaseLine;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Queue;

/**
 * The search of one store for the leases of a {@link LeaseQuery}. The store's {@link StoreScanner}
 * makes the reads one at a time, between its other reads. Thread-safe.
 */
final class LeaseSearch {
  private final LeaseQuery query;
  private final Queue<String> unread;
  private final List<LeaseLine> found = new ArrayList<>();
  private int room;
  private boolean isGivenUp;

  /**
   * @param listed the names of the store's leases; no other name is read
   * @param room the most leases and holders that may be found, counted together
   */
  LeaseSearch(LeaseQuery query, List<String> listed, int room) {
    this.query = query;
    this.room = room;
    this.unread = new ArrayDeque<>(listed);
    unread.removeIf(name -> query.guest().isEmpty() && !query.leases().contains(name));
  }

  /** Returns the name of the next lease to read; empty if the search is over. */
  synchronized Optional<String> next() {
    return Optional.ofNullable(unread.peek());
  }

  /** Takes a lease that was read, and keeps it if the query asks for it. */
  synchronized void add(LeaseLine read) {
    LeaseLine line = read.withGuests(query.guest().flatMap(read::lastNoteOf).stream().toList());
    if (unread.remove(line.name())
        && (query.leases().contains(line.name()) || !line.guests().isEmpty())) {
      found.add(line);
      room -= 1 + line.holders().size();
    }
    if (room < 0) {
      giveUp();
    }
  }

  /** Drops the reads that are left, and with them the result. */
  synchronized void giveUp() {
    isGivenUp = true;
    unread.clear();
  }

  synchronized boolean isOver() {
    return unread.isEmpty();
  }

  /** Returns the leases that were found; empty unless the search has come to its end. */
  synchronized Optional<List<LeaseLine>> result() {
    return unread.isEmpty() && !isGivenUp ? Optional.of(List.copyOf(found)) : Optional.empty();
  }
}
