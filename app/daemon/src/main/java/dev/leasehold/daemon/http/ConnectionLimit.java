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
 * Limits the number of connections that are served at the same time. A new connection is never
 * turned away: it replaces the oldest connection of the client that has the most. So no client can
 * keep others out, by many connections or by slow ones. Thread-safe.
 */
final class ConnectionLimit {
  private final int most;
  private final Set<Exchange> members = new LinkedHashSet<>();

  ConnectionLimit(int most) {
    this.most = most;
  }

  /** Admits a connection, and closes another one if there are too many. */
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
    // Among equals, max returns the first, which is the oldest.
    return members.stream().max(Comparator.comparing(one -> counts.getOrDefault(one.from(), 0)));
  }

  /** Removes a connection that has ended. Idempotent. */
  synchronized void leave(Exchange connection) {
    members.remove(connection);
  }

  /** Closes the connections whose deadline has passed. */
  void endLate() {
    all().stream().filter(Exchange::late).forEach(Exchange::close);
  }

  /** Closes all connections. */
  void endAll() {
    all().forEach(Exchange::close);
  }

  private synchronized List<Exchange> all() {
    return List.copyOf(members);
  }
}
