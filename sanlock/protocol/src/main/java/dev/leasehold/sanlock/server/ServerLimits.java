// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import java.time.Duration;

/**
 * The limits on the connections, time and input of clients.
 *
 * <p>A registered connection is never closed by the daemon, because its leases go with it
 * (docs/spec/wire.md 1.3): the time limits do not apply to it, and no other client waits for it.
 *
 * @param connections how many connections may be open at once; at the limit, the unregistered
 *     connection that has been idle longest is closed, or else the new connection is refused
 * @param others how many of the connections may belong to read-only clients
 * @param idle how long a connection without a registration must have sent nothing before it may be
 *     closed to make room
 * @param messageTime how long a message may take from its first byte to its last
 * @param replyTime how long a client may take to read a reply
 * @param badHeaders how many invalid headers are dropped before the connection is closed
 * @param drain the most bytes that are read and dropped to find the next header
 */
public record ServerLimits(
    int connections,
    int others,
    Duration idle,
    Duration messageTime,
    Duration replyTime,
    int badHeaders,
    int drain) {

  /** 4000 connections, 100 of them for read-only clients; 10 s for a message, 30 s for a reply. */
  public static final ServerLimits DEFAULT =
      new ServerLimits(
          4000,
          100,
          Duration.ofSeconds(5),
          Duration.ofSeconds(10),
          Duration.ofSeconds(30),
          8,
          1 << 20);
}
