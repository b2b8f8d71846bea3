// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.verdict;

import dev.leasehold.console.ClockTime;
import dev.leasehold.lease.Timing;
import java.time.Duration;
import java.time.Instant;

/**
 * What the time without a sign of life means ({@link Timing}): a host is silent, then its leases
 * are lost, and then it is dead: others may take them.
 *
 * @param age seconds since its last renewal, as far as is known
 * @param silentAfter seconds
 * @param lostAfter seconds
 * @param deadAfter seconds; {@link #NEVER} if only somebody who says that it is off frees them
 */
public record HostAge(long age, Known known, long silentAfter, long lostAfter, long deadAfter) {
  /** Leases that do not expire by time. */
  public static final long NEVER = Long.MAX_VALUE;

  /** How an age is known. */
  public enum Known {
    /** By the host's own clock, or because its renewal was seen by who looks. */
    EXACTLY,
    /** This host's daemon saw the renewal, up to one of its own renewals later. */
    SEEN,
    /** No renewal was ever seen: it may be older. */
    AT_LEAST
  }

  /**
   * Of a host whose leases expire by time.
   *
   * @param ioTimeout N of that host in seconds
   * @param fireTimeout W in seconds, which is the same on all hosts
   */
  public static HostAge of(Duration age, Known known, int ioTimeout, int fireTimeout) {
    Timing timing = new Timing(Math.clamp(ioTimeout, 1, 0xFF), Math.max(0, fireTimeout));
    return new HostAge(
        Math.max(0, age.toSeconds()),
        known,
        Timing.longestPause(timing.ioTimeout()).toSeconds(),
        timing.renewalFail().toSeconds(),
        timing.hostDead(0).toSeconds() + 1);
  }

  /**
   * The same where time alone does not decide.
   *
   * @param byWord whether only somebody who says that the host is off frees its leases
   * @param declared whether somebody has said so
   */
  HostAge ending(boolean byWord, boolean declared) {
    return declared
        ? new HostAge(age, known, 0, 0, 0)
        : byWord ? new HostAge(age, known, silentAfter, lostAfter, NEVER) : this;
  }

  /** The same of a host that nobody has found dead yet, although it may be time. */
  HostAge undecided() {
    return new HostAge(Math.min(age, deadAfter - 1), known, silentAfter, lostAfter, deadAfter);
  }

  /** When it is dead, by what is known. */
  public Instant deadAt(Instant now) {
    return now.plusSeconds(deadAfter - age);
  }

  /** Whether it has had the time to renew. */
  public boolean isSilent() {
    return age > silentAfter || deadAfter == 0;
  }

  /** Whether it has lost its leases. */
  public boolean isLost() {
    return age >= lostAfter;
  }

  /** Whether others may take them. */
  public boolean isDead() {
    return age >= deadAfter;
  }

  /**
   * For example {@code lost in 71 s}; of a host that is lost {@code dead at 10:21:52 (45 s)}.
   *
   * @param now the wall clock
   */
  public String words(Instant now) {
    if (isDead()) {
      return "dead, may be taken";
    }
    if (isLost() && deadAfter == NEVER) {
      return "lost, kept until it is declared dead";
    }
    String most = known == Known.AT_LEAST ? "\u2264 " : "";
    return isLost()
        ? "dead at " + ClockTime.of(deadAt(now), now) + " (" + most + (deadAfter - age) + " s)"
        : "lost in " + most + (lostAfter - age) + " s";
  }

  /**
   * Of a host that shows no sign of life: since when, and until when.
   *
   * @param free for example {@code its disks are free}
   */
  public String silence(String free, Instant now) {
    if (deadAfter == 0) {
      return "was declared dead; " + free;
    }
    if (isDead()) {
      return "is dead; " + free(free, now);
    }
    return (known == Known.AT_LEAST
            ? "has been silent for at least " + age + " s"
            : "is silent since " + ClockTime.of(now.minusSeconds(age), now))
        + "; "
        + free(free, now);
  }

  /** When others can take its disks. Whoever has watched it for longer finds out sooner. */
  String free(String free, Instant now) {
    return free
        + (deadAfter == NEVER
            ? " when somebody says that it is off"
            : (isDead() ? " since " : known == Known.AT_LEAST ? " by " : " at ")
                + ClockTime.of(deadAt(now), now));
  }
}
