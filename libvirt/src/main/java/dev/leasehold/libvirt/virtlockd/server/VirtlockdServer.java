// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import static java.lang.System.Logger.Level.ERROR;
import static java.lang.System.Logger.Level.WARNING;

import dev.leasehold.libvirt.leases.DiskLeases;
import dev.leasehold.libvirt.leases.Log;
import dev.leasehold.libvirt.virtlockd.rpc.RpcError;
import dev.leasehold.linux.socket.AcceptLoop;
import dev.leasehold.linux.socket.PeerProcess;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.StreamListener;
import java.io.IOException;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * The virtlockd server: accepts connections and serves each on a virtual thread of its own, so no
 * guest's start or end delays another's.
 *
 * <p>Closing the server closes its connections and gives up no lease: leases belong to the guests'
 * processes.
 */
public final class VirtlockdServer implements AutoCloseable {
  private static final int ROOT = 0;

  private final StreamListener listener;
  private final Supplier<RpcConversation.Calls> calls;
  private final int ownUid;
  private final int maxConnections;
  private final Log log;
  private final Set<StreamConnection> connections = ConcurrentHashMap.newKeySet();
  private volatile boolean closed;

  /**
   * Creates a server, which accepts no connections until {@link #start}.
   *
   * @param listener where libvirt connects; closed with the server
   * @param leases acquires and releases the guests' leases
   * @param ownUid the user who may connect besides root: that of a session libvirt
   * @param maxConnections the most open connections; one stays open for every running guest
   */
  public VirtlockdServer(
      StreamListener listener, DiskLeases leases, int ownUid, int maxConnections, Log log) {
    this(listener, () -> new Session(leases, log), ownUid, maxConnections, log);
  }

  /** Creates a server that refuses every call with this reason, for a daemon that cannot start. */
  public static VirtlockdServer refusing(
      StreamListener listener, String why, int ownUid, int maxConnections, Log log) {
    Optional<RpcError> error = Optional.of(RpcError.system(why, Session.EIO));
    return new VirtlockdServer(listener, () -> _ -> error, ownUid, maxConnections, log);
  }

  private VirtlockdServer(
      StreamListener listener,
      Supplier<RpcConversation.Calls> calls,
      int ownUid,
      int maxConnections,
      Log log) {
    this.listener = listener;
    this.calls = calls;
    this.ownUid = ownUid;
    this.maxConnections = maxConnections;
    this.log = log;
  }

  /** Begins to accept connections; returns at once. */
  public void start() {
    Consumer<String> problem = message -> log.log(ERROR, "virtlockd: " + message);
    AcceptLoop loop = new AcceptLoop(listener, this::admit, problem);
    Thread.ofVirtual().name("virtlockd listener").start(loop);
  }

  private void admit(StreamConnection connection) {
    try {
      PeerProcess peer = connection.peer();
      if (peer.uid() != ROOT && peer.uid() != ownUid) {
        refuse(connection, peer, "only root and uid " + ownUid + " may use this socket");
      } else if (connections.size() >= maxConnections) {
        refuse(connection, peer, maxConnections + " connections are open");
      } else {
        serve(connection, peer);
      }
    } catch (IOException e) {
      log.log(WARNING, "virtlockd: a connection was closed: " + e.getMessage());
      connection.close();
    }
  }

  private void serve(StreamConnection connection, PeerProcess peer) {
    connections.add(connection);
    if (closed) {
      connection.close();
    }
    Thread.ofVirtual()
        .name("virtlockd " + peer.pid())
        .start(() -> {
          try (connection) {
            new RpcConversation(connection, peer, calls.get(), log).run();
          } finally {
            connections.remove(connection);
          }
        });
  }

  private void refuse(StreamConnection connection, PeerProcess peer, String reason) {
    connection.close();
    log.log(
        WARNING,
        "virtlockd: refused a connection of process %s (uid %s): %s"
            .formatted(peer.pid(), peer.uid(), reason));
  }

  /** Stops accepting connections, and closes the open ones. Idempotent. */
  @Override
  public void close() {
    closed = true;
    listener.close();
    connections.forEach(StreamConnection::close);
  }
}
