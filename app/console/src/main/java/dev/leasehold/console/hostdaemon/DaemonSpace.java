// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.hostdaemon;

import dev.leasehold.console.ClockTime;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.ErrorCode;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;

/**
 * A lockspace of the daemon (docs/spec/algorithms.md 2.4: after 8N without a renewal it is lost).
 *
 * @param path of its file or device
 * @param hostId of the daemon in it
 * @param generation of that
 * @param ioTimeout N in seconds
 * @param hangs whether the storage gave no answer to the last attempt to renew it
 * @param unrenewed how long ago the last renewal was that reached the disk
 * @param remaining for how long its leases are good; empty unless the daemon states outage terms
 */
public record DaemonSpace(
    String name,
    String path,
    long hostId,
    long generation,
    int ioTimeout,
    Health health,
    boolean hangs,
    Duration unrenewed,
    Optional<Duration> remaining) {

  /** How well it is. */
  public enum Health {
    /** It is being joined. */
    JOINING,
    /** It is renewed in time. */
    WELL,
    /** It is renewed, but its file is not there any more: no new lease is granted in it. */
    MISSING,
    /** The last renewal failed; there is time. */
    FAILING,
    /** It cannot be renewed, but stays good by the promises of the other hosts. */
    OUTAGE,
    /** More than half of the time is over. */
    AT_RISK,
    /** The time is over, or its record was destroyed: holders are being ended. */
    LOST,
    /** It is being left. */
    LEAVING
  }

  /**
   * As the engine of the daemon itself has it.
   *
   * @param monotonicSeconds now, by the clock of the records on the disk
   */
  public static DaemonSpace of(LockspaceView view, long monotonicSeconds) {
    long last = view.lastSuccess();
    Duration unrenewed = Duration.ofSeconds(last == 0 ? 0 : Math.max(0, monotonicSeconds - last));
    boolean failed = view.lastResult().isPresent();
    Optional<Duration> remaining =
        view.goodUntil().stream()
            .mapToObj(end -> Duration.ofSeconds(Math.max(0, end - monotonicSeconds)))
            .findAny();
    Duration lostIn = lostIn(unrenewed, view.ioTimeout(), remaining);
    return new DaemonSpace(
        view.spec().name().toString(),
        view.spec().path(),
        view.spec().hostId(),
        view.generation(),
        view.ioTimeout(),
        switch (view.state()) {
          case ADDING -> Health.JOINING;
          case REMOVING -> Health.LEAVING;
          case JOINED ->
              health(unrenewed, lostIn, view.survivesOutage(), view.missing(), failed, view.dead());
        },
        view.lastResult().filter(code -> code == ErrorCode.AIO_TIMEOUT).isPresent(),
        unrenewed,
        remaining);
  }

  /** Who this host is in it. */
  public Member member() {
    return new Member(hostId, generation);
  }

  /** Whether its holders need a watchdog. Of a lost one it is cleared once all are dead. */
  public boolean needsWatchdog() {
    return switch (health) {
      case WELL, MISSING, FAILING, OUTAGE, AT_RISK -> true;
      case JOINING, LEAVING, LOST -> false;
    };
  }

  /** Whether what is held in it is at risk, or lost already. */
  public boolean isAtRisk() {
    return health == Health.AT_RISK || health == Health.LOST;
  }

  /** Until its leases are lost, if it is not renewed before. */
  public Duration lostIn() {
    return lostIn(unrenewed, ioTimeout, remaining);
  }

  static Duration lostIn(Duration unrenewed, int ioTimeout, Optional<Duration> remaining) {
    Duration left = remaining.orElse(limit(ioTimeout).minus(unrenewed));
    return left.isNegative() ? Duration.ZERO : left;
  }

  /** The same as a time of day. */
  public String lostAt(Instant now) {
    return ClockTime.of(now.plus(lostIn()), now);
  }

  static Duration limit(int ioTimeout) {
    return Duration.ofSeconds(8L * Math.max(1, ioTimeout));
  }

  /**
   * How well a lockspace is that is neither being joined nor left.
   *
   * @param survivesOutage whether promises keep its leases good
   * @param missing whether its file is not there any more
   * @param failed whether the last attempt to renew it did
   * @param dead whether the daemon has given it up
   */
  static Health health(
      Duration unrenewed,
      Duration lostIn,
      boolean survivesOutage,
      boolean missing,
      boolean failed,
      boolean dead) {
    if (dead || lostIn.isZero()) {
      return Health.LOST;
    }
    if (survivesOutage) {
      return Health.OUTAGE;
    }
    if (unrenewed.compareTo(lostIn) > 0) {
      return Health.AT_RISK;
    }
    if (missing) {
      return Health.MISSING;
    }
    return failed ? Health.FAILING : Health.WELL;
  }
}
