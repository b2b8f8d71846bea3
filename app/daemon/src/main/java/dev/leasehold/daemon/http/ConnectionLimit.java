// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Connections that are served at the same time, so many at most. A new one is never turned away: it
 * takes the place of the oldest of those who have the most. So nobody keeps others out, neither by
 * many connections nor by slow ones. Thread-safe.
 */
final class ConnectionLimit {
  private final int most;
  private final Set<Exchange> members = new LinkedHashSet<>();

  ConnectionLimit(int most) {
    this.most = most;
  }

  /** Lets one in, and ends another one if there are too many. */
  void enter(Exchange connection) {
    Optional<Exchange> leaves = Optional.empty();
    synchronized (this) {
      if (members.size() >= most) {
        leaves = oldestOfTheMost();
        leaves.ifPresent(members::remove);
      }
      members.add(connection);
    }
    leaves.ifPresent(Exchange::close);
  }

  private Optional<Exchange> oldestOfTheMost() {
    Map<Object, Integer> counts = new HashMap<>();
    members.forEach(member -> counts.merge(member.from(), 1, Integer::sum));
    // Of equal ones, max takes the first.
    return members.stream().max(Comparator.comparing(one -> counts.getOrDefault(one.from(), 0)));
  }

  /** One has ended. Idempotent. */
  synchronized void leave(Exchange connection) {
    members.remove(connection);
  }

  /** Ends those whose time is over. */
  void endLate() {
    all().stream().filter(Exchange::late).forEach(Exchange::close);
  }

  /** Ends all. */
  void endAll() {
    all().forEach(Exchange::close);
  }

  private synchronized List<Exchange> all() {
    return List.copyOf(members);
  }
}
