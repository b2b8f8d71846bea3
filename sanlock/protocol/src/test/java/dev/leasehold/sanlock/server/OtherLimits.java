// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import java.time.Duration;

/** {@link ServerLimits} that a test reaches soon. */
final class OtherLimits {
  private OtherLimits() {}

  /** The same with other numbers of connections. */
  static ServerLimits withConnections(ServerLimits limits, int all, int others) {
    return new ServerLimits(
        all,
        others,
        limits.idle(),
        limits.messageTime(),
        limits.replyTime(),
        limits.badHeaders(),
        limits.drain());
  }

  /** The same with other times. */
  static ServerLimits withTimes(
      ServerLimits limits, Duration idling, Duration message, Duration reply) {
    return new ServerLimits(
        limits.connections(),
        limits.others(),
        idling,
        message,
        reply,
        limits.badHeaders(),
        limits.drain());
  }
}
