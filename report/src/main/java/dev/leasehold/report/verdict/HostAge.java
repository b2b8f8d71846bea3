// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import dev.leasehold.cluster.Heartbeat;
import dev.leasehold.cluster.Heartbeat.Mark;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.console.ClockTime;
import dev.leasehold.lease.Timing;
import java.time.Duration;
import java.time.Instant;

/**
 * The {@link Heartbeat} of a host in whole seconds and in words. All thresholds and verdicts come
 * from the heartbeat: a host is unresponsive, then its leases are lost, and then it is dead, so
 * that others may take them.
 *
 * @param known how exactly the time of the last renewal is known
 * @param lastHeartbeat the wall-clock time from which the age counts. All times that are shown are
 *     derived from it, so that they do not depend on when they are printed.
 */
public record HostAge(Heartbeat heartbeat, Known known, Instant lastHeartbeat) {
  /** The age that stands for "never", for leases that do not expire by time. */
  public static final long NEVER = Long.MAX_VALUE;

  /** How an age is known. */
  public enum Known {
    /** The age is known by the host's own clock, or because this process saw the renewal. */
    EXACTLY,
    /** This host's daemon saw the renewal, up to one of its own renewals later. */
    SEEN,
    /** No renewal was ever seen, so the real age may be greater. */
    AT_LEAST
  }

  /**
   * Returns the age of a host whose delta lease has the given state and {@link Heartbeat#respite}.
   *
   * @param ioTimeout the io timeout (N) of that host in seconds
   * @param fireTimeout the watchdog timeout (W) in seconds that is assumed for that host
   * @param now the wall clock at which the age was measured
   */
  public static HostAge of(
      Mark mark,
      Duration age,
      Known known,
      int ioTimeout,
      int fireTimeout,
      Duration respite,
      Instant now) {
    Timing timing = new Timing(Math.clamp(ioTimeout, 1, 0xFF), Math.max(0, fireTimeout));
    Duration heartbeatAge = Duration.ofSeconds(Math.max(0, age.toSeconds()));
    return new HostAge(
        new Heartbeat(mark, heartbeatAge, known != Known.AT_LEAST, timing, respite),
        known,
        now.minus(age));
  }

  /** The age of a host that the engine of this host watches. */
  static HostAge of(Heartbeat heartbeat, Instant now) {
    HostAge exact =
        new HostAge(
            heartbeat,
            heartbeat.wasSeen() ? Known.SEEN : Known.AT_LEAST,
            now.minus(heartbeat.age()));
    return exact.withAge(exact.age());
  }

  /**
   * Returns this age, capped just below the age of death. The time may be up, but no read has
   * confirmed that yet.
   */
  HostAge undecided() {
    return heartbeat.liveness() == Liveness.DEAD ? withAge(deadAfter() - 1) : this;
  }

  private HostAge withAge(long seconds) {
    return new HostAge(
        new Heartbeat(
            heartbeat.mark(),
            Duration.ofSeconds(seconds),
            heartbeat.wasSeen(),
            heartbeat.timing(),
            heartbeat.respite()),
        known,
        lastHeartbeat);
  }

  /** Whether the host is confirmed as fenced, so that none of its guests runs any more. */
  public boolean isFenced() {
    return heartbeat.liveness() == Liveness.FENCED;
  }

  /** The seconds since the last renewal, as far as they are known. */
  public long age() {
    return heartbeat.age().toSeconds();
  }

  /** The age beyond which the host is unresponsive; 0 if it is fenced. */
  public long unresponsiveAfter() {
    return isFenced() ? 0 : heartbeat.unresponsiveAfter().toSeconds();
  }

  /** The age at which the host has lost its leases; 0 if it is fenced. */
  public long lostAfter() {
    return isFenced() ? 0 : heartbeat.lostAfter().toSeconds();
  }

  /**
   * The age at which the host is dead; 0 if it is fenced, and {@link #NEVER} if it needs manual
   * fencing.
   */
  public long deadAfter() {
    return isFenced() ? 0 : heartbeat.deadAfter().map(Duration::toSeconds).orElse(NEVER);
  }

  /** Returns when the host counts as dead, according to the known age. */
  public Instant deadAt() {
    return lastHeartbeat.plusSeconds(deadAfter());
  }

  /** Whether the host is unresponsive, dead or fenced. */
  public boolean isUnresponsive() {
    return heartbeat.liveness() == Liveness.UNRESPONSIVE || isDead();
  }

  /** Whether the host has lost its leases. */
  public boolean isLost() {
    return age() >= lostAfter();
  }

  /** Whether the host is dead or fenced, so that others may take its leases. */
  public boolean isDead() {
    return heartbeat.liveness() == Liveness.DEAD || isFenced();
  }

  /**
   * Says since when a host has been unresponsive, and when its disks become free.
   *
   * @param free for example {@code its disks are free}
   */
  public String describeUnresponsive(String free, Instant now) {
    if (isFenced()) {
      return "is confirmed as fenced; " + free;
    }
    if (isDead()) {
      return "is down; " + free(free, now);
    }
    return (known == Known.AT_LEAST
            ? "has been unresponsive for at least " + age() + " s"
            : "is unresponsive since " + ClockTime.of(lastHeartbeat, now))
        + "; "
        + free(free, now);
  }

  /** Says when others can take the host's disks. A longer watch may show an earlier time. */
  String free(String free, Instant now) {
    return free
        + (deadAfter() == NEVER
            ? " once it is confirmed as fenced"
            : (isDead() ? " since " : known == Known.AT_LEAST ? " by " : " at ")
                + ClockTime.of(deadAt(), now));
  }
}
