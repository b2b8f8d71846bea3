// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.linux.socket.PeerProcess;
import dev.leasehold.linux.socket.StreamConnection;
import java.io.IOException;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;

/** The connections, by slot. Thread-safe. */
final class ClientTable {
  /** In sanlock, slots 0 and 1 belong to the helper and the listener. */
  static final int FIRST_SLOT = 2;

  private final ServerLimits limits;
  private final Predicate<PeerProcess> operators;
  private final TreeMap<Integer, Client> clients = new TreeMap<>();
  private final BitSet taken = new BitSet();
  private boolean closed;

  /**
   * @param operators tells which peers may do more than read-only commands
   */
  ClientTable(ServerLimits limits, Predicate<PeerProcess> operators) {
    this.limits = limits;
    this.operators = operators;
  }

  /**
   * Admits a connection into the lowest free slot.
   *
   * @throws IOException if the connection is refused, with a message for the log
   */
  Client admit(StreamConnection connection) throws IOException {
    PeerProcess peer = connection.peer();
    String who = "process " + peer.pid() + " (uid " + peer.uid() + "): ";
    Optional<Client> evicted = Optional.empty();
    Client client;
    synchronized (this) {
      if (closed) {
        throw new IOException(who + "the daemon is stopping");
      }
      // A read-only client never evicts an operator's connection.
      boolean operator = operators.test(peer);
      List<Client> rivals =
          clients.values().stream().filter(one -> operator || !operators.test(one.peer())).toList();
      int max = operator ? limits.connections() : limits.others();
      if (rivals.size() >= max) {
        evicted = longestIdle(rivals);
        if (evicted.isEmpty()) {
          throw new IOException(who + "all " + max + " connections are in use");
        }
        // The evicted client's thread ends soon, but its slot is reused at once.
        remove(evicted.get());
      }
      client = new Client(taken.nextClearBit(FIRST_SLOT), connection, peer, limits);
      taken.set(client.slot());
      clients.put(client.slot(), client);
    }
    evicted.ifPresent(Client::disconnect);
    return client;
  }

  private Optional<Client> longestIdle(List<Client> rivals) {
    long now = System.nanoTime();
    return rivals.stream()
        .filter(client -> client.idleNanos(now) >= limits.idle().toNanos())
        .max(Comparator.comparingLong(client -> client.idleNanos(now)));
  }

  /** Frees a slot. Idempotent. */
  synchronized void remove(Client client) {
    if (clients.remove(client.slot(), client)) {
      taken.clear(client.slot());
    }
  }

  /** Every client, by slot. */
  synchronized List<Client> all() {
    return new ArrayList<>(clients.values());
  }

  /** The client of a slot, which STATUS shows as {@code ci}. */
  synchronized Optional<Client> inSlot(int slot) {
    return Optional.ofNullable(clients.get(slot));
  }

  synchronized int size() {
    return clients.size();
  }

  /** Stops admitting connections. */
  synchronized void close() {
    closed = true;
  }

  /**
   * The registered client with this pid and the lowest slot. A client whose process is still alive
   * is preferred, so that a reused pid does not select its former owner.
   */
  Optional<Client> registered(int pid) {
    List<Client> found =
        all().stream().filter(client -> client.registered() && client.pid() == pid).toList();
    return found.stream()
        .filter(client -> found.size() == 1 || !client.peerEnded())
        .findFirst()
        .or(() -> found.stream().findFirst());
  }
}
