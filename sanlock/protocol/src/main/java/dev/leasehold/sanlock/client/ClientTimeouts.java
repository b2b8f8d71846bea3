// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.client;

import dev.leasehold.sanlock.wire.WireCommand;
import java.time.Duration;

/**
 * How long a client waits for the daemon.
 *
 * @param connect the wait until the daemon accepts the connection
 * @param answer the wait for the reply to commands that are answered at once or after a few I/Os of
 *     the daemon
 * @param decision the wait for the reply to commands that wait for other hosts or for storage. With
 *     default times a dead owner is waited for up to 140 s, and joins may take as long.
 */
public record ClientTimeouts(Duration connect, Duration answer, Duration decision) {

  /** 5 s to connect, 60 s for an answer, 10 minutes for a decision. */
  public static final ClientTimeouts DEFAULT =
      new ClientTimeouts(Duration.ofSeconds(5), Duration.ofSeconds(60), Duration.ofMinutes(10));

  /** Uses one limit for all three waits. */
  public static ClientTimeouts all(Duration limit) {
    return new ClientTimeouts(limit, limit, limit);
  }

  Duration of(WireCommand command) {
    return switch (command) {
      case ACQUIRE,
          ACQUIRE2,
          CONVERT,
          RELEASE,
          ADD_LOCKSPACE,
          INQ_LOCKSPACE,
          REM_LOCKSPACE,
          WRITE_LOCKSPACE,
          WRITE_RESOURCE,
          SHUTDOWN_WAIT ->
          decision;
      default -> answer;
    };
  }
}
