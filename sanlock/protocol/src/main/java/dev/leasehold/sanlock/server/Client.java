// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.linux.socket.PeerProcess;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Header;
import java.io.IOException;
import java.util.Optional;
import java.util.concurrent.locks.ReentrantLock;

/**
 * The state of one client connection, and the writing to it. A registered connection is the target
 * of the commands that concern a holder. They may arrive on any connection, and run one at a time
 * (docs/spec/wire.md 1.6).
 */
final class Client {
  private final int slot;
  private final StreamConnection connection;
  private final PeerProcess peer;
  private final ServerLimits limits;
  private final ReentrantLock writing = new ReentrantLock();

  private volatile Optional<HolderId> holder = Optional.empty();
  private int running;
  private boolean ended;
  private boolean appendPid;
  private volatile Name ownerName = Name.EMPTY;
  private volatile int restrictions;
  private volatile int lastCommand;
  private volatile boolean working;
  private volatile long idleSince = System.nanoTime();
  private volatile boolean event;
  private volatile boolean stopping;
  private volatile String refusal = "";

  Client(int slot, StreamConnection connection, PeerProcess peer, ServerLimits limits) {
    this.slot = slot;
    this.connection = connection;
    this.peer = peer;
    this.limits = limits;
  }

  /**
   * Remembers a refusal, and returns whether it differs from the previous one. A waiting client
   * asks every second, which must not fill the log.
   */
  boolean noteRefusal(String message) {
    boolean same = refusal.equals(message);
    refusal = message;
    return !same;
  }

  int slot() {
    return slot;
  }

  PeerProcess peer() {
    return peer;
  }

  StreamConnection connection() {
    return connection;
  }

  boolean peerEnded() {
    return connection.peerEnded();
  }

  boolean registered() {
    return holder.isPresent();
  }

  void registered(HolderId as) {
    holder = Optional.of(as);
  }

  /** The holder of this connection, which must be registered. */
  HolderId holder() {
    return holder.orElseThrow();
  }

  int pid() {
    return peer.pid();
  }

  /**
   * Begins a command for this holder, which must be ended with {@link #release}.
   *
   * @return false if another command is running, or the connection has ended
   */
  synchronized boolean claim(int command) {
    if (!idle()) {
      return false;
    }
    running = command;
    return true;
  }

  /** Whether a command could begin now. */
  synchronized boolean idle() {
    return running == 0 && !ended;
  }

  /**
   * Ends the command.
   *
   * @return whether the connection has ended meanwhile
   */
  synchronized boolean release() {
    running = 0;
    return ended;
  }

  /**
   * Records that the connection has ended.
   *
   * @return whether a command is still running
   */
  synchronized boolean endRegistration() {
    ended = true;
    return running != 0;
  }

  /** The number of the running command, or 0. */
  synchronized int tiedCommand() {
    return running;
  }

  synchronized boolean ended() {
    return ended;
  }

  /**
   * Whether the pid is appended to the arguments of the kill program. Once a client has asked for
   * that, it stays on (docs/spec/wire.md 4.3).
   */
  synchronized boolean appendPid(boolean wanted) {
    appendPid |= wanted;
    return appendPid;
  }

  /**
   * The name that the client gave itself, or else that of its last command (docs/spec/wire.md 3).
   */
  Name ownerName() {
    return ownerName;
  }

  void ownerName(Name name) {
    ownerName = name;
  }

  /** The flags of the client's last RESTRICT. */
  int restrictions() {
    return restrictions;
  }

  void restrictions(int flags) {
    restrictions = flags;
  }

  int lastCommand() {
    return lastCommand;
  }

  /** Whether a command of this connection is being carried out. */
  boolean working() {
    return working;
  }

  void begins(int command) {
    lastCommand = command;
    working = true;
  }

  void ends() {
    working = false;
    idleSince = System.nanoTime();
  }

  /** Marks this connection as one that only receives events from now on. */
  void becomesEventConnection() {
    event = true;
  }

  /**
   * How long the client has sent nothing, in nanoseconds; -1 if it is not idle or may not be
   * closed.
   */
  long idleNanos(long now) {
    return working || event || registered() ? -1 : now - idleSince;
  }

  /** The bytes of the next message. */
  MessageSource nextMessage() {
    return new MessageSource(
        connection, registered() ? Optional.empty() : Optional.of(limits.messageTime()));
  }

  /**
   * Sends all bytes. Only a client that is not registered has a time limit for reading them.
   *
   * @throws IOException if the client is gone, or did not read in time
   */
  void send(byte[] bytes) throws IOException {
    writing.lock();
    try {
      if (registered()) {
        connection.write(bytes, 0, bytes.length);
      } else {
        connection.write(bytes, 0, bytes.length, limits.replyTime());
      }
    } finally {
      writing.unlock();
    }
  }

  /**
   * Sends an unsolicited message, without waiting for the reader.
   *
   * @return false if that is not possible now
   */
  boolean push(byte[] bytes) throws IOException {
    if (!writing.tryLock()) {
      return false;
    }
    try {
      int sent = connection.writeNow(bytes, 0, bytes.length);
      if (sent > 0 && sent < bytes.length) {
        // The rest must follow, or the reader would take the next message for that rest.
        connection.write(bytes, sent, bytes.length - sent, limits.replyTime());
      }
      return sent > 0;
    } finally {
      writing.unlock();
    }
  }

  /** Ends the connection from our side; its thread notices. */
  void disconnect() {
    connection.close();
  }

  /** Ends the connection because the daemon is stopping. A registered client keeps its leases. */
  void disconnectPermanently() {
    stopping = true;
    connection.close();
  }

  /** Whether the connection was closed because the daemon is stopping. */
  boolean stopping() {
    return stopping;
  }

  /** Discards unread input, because closing would otherwise reset the client's connection. */
  void dropInput() {
    try {
      byte[] sink = new byte[Header.SIZE * 128];
      int dropped = 0;
      for (int got = connection.readNow(sink, 0, sink.length);
          got > 0 && dropped < limits.drain();
          got = connection.readNow(sink, 0, sink.length)) {
        dropped += got;
      }
    } catch (IOException e) {
      // The connection is about to be closed anyway.
    }
  }
}
