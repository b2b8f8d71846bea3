// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import java.time.Duration;

/**
 * What one client can take of the daemon at most.
 *
 * <p>A registered connection is never closed by the daemon, because its leases go with it
 * (docs/spec/wire.md 1.3): the limits on time do not concern it. Nobody else waits for it.
 *
 * @param connections open at once; when all are taken, the longest idle one without a registration
 *     makes room, or else the new one is closed
 * @param others how many of the connections may belong to read-only clients
 * @param idle how long a connection without a registration must have sent nothing to make room
 * @param messageTime how long a message may take from its first byte to its last
 * @param replyTime how long a client may take to read a reply
 * @param badHeaders how many invalid headers are dropped before the connection is closed
 * @param drain bytes that are read and dropped at most, to find the next header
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
