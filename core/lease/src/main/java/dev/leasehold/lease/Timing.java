// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.OutageTerms;
import java.time.Duration;

/**
 * The timeouts that keep two hosts from holding one lease, all derived from two numbers
 * (docs/spec/algorithms.md 1.1). In the comments of this class, N is this host's io timeout, No is
 * the io timeout of another host, and W is the watchdog fire timeout.
 *
 * <p>Immutable. All durations are of {@link Clock#bootNanos()}.
 *
 * @param ioTimeout N: how long one transfer of this host may take, 1 to 255 seconds
 * @param watchdogFire W: seconds from the last ping of this host's watchdog to its reset. It is
 *     assumed for every host that has not published a longer one
 * @param published what other hosts have published, such as their W
 * @param promises what this host has promised to other hosts, for {@link #unresponsiveSince}
 */
public record Timing(
    int ioTimeout, int watchdogFire, HostPublications published, Promises promises) {
  /** The W in seconds that is assumed while a host's own is not known: a year. */
  private static final int UNKNOWN_FIRE = 365 * 24 * 3600;

  /** The default timeouts of sanlock. */
  public static final Timing DEFAULT = new Timing(10, 60);

  private static final long NANOS = 1_000_000_000L;

  /** Two clocks differ by at most one part in so many. */
  private static final int DRIFT_DIVISOR = 128;

  /**
   * Checks the ranges.
   *
   * @throws IllegalArgumentException if N is not in 1 to 255 (one byte on disk) or W is negative
   */
  public Timing {
    if (ioTimeout < 1 || ioTimeout > 0xFF) {
      throw new IllegalArgumentException("io timeout " + ioTimeout + " is not in 1 to 255");
    }
    if (watchdogFire < 0) {
      throw new IllegalArgumentException("watchdog fire timeout " + watchdogFire + " is negative");
    }
  }

  /** The times in a lockspace whose hosts all have the same W. */
  public Timing(int ioTimeout, int watchdogFire) {
    this(ioTimeout, watchdogFire, HostPublications.NONE, Promises.NONE);
  }

  /**
   * Returns the moment from which the usual wait of 8No + W for another host is counted. In
   * sanlock's format that is the moment at which the record was first seen. {@link OutageTerms} and
   * promises shift the moment, so that it always lies 8No before the host's leases expire
   * (docs/internals/outage-design.md).
   *
   * @param generation the generation of the member that is waited for
   * @param record the delta lease of its host id, as it was read last
   * @param seenBootNanos our clock just after the first read that found the record with its current
   *     content
   * @return boot-time nanoseconds, for {@link #provenOf}, {@link #isDead} and {@link #deadFrom}
   */
  public long unresponsiveSince(
      long hostId, long generation, LeaderRecord record, long seenBootNanos) {
    Duration usual = Duration.ofSeconds(8L * orOwn(record.ioTimeout()));
    long lost =
        Math.max(
            seenBootNanos + validFor(hostId, generation, record, usual).toNanos(),
            promises.promisedUntil(hostId, record));
    return lost - usual.toNanos();
  }

  /**
   * For how long after this record was written a member's leases may be valid, not counting
   * promises.
   */
  private Duration validFor(long hostId, long generation, LeaderRecord record, Duration usual) {
    if (!record.hasLeaseholdFormat()) {
      return usual;
    }
    // A late write may have replaced the member's record, and with it the terms that it obeys.
    if (Long.compareUnsigned(record.ownerGeneration(), generation) < 0) {
      return withDrift(OutageTerms.MAX_SECONDS);
    }
    Duration stated =
        record.isClaim()
            ? withDrift(OutageTerms.MAX_SECONDS)
            : record.outageTerms().map(terms -> validFor(hostId, terms)).orElse(usual);
    return stated.compareTo(usual) > 0 && published.isFoundDead(hostId, record) ? usual : stated;
  }

  private Duration validFor(long hostId, OutageTerms terms) {
    return promises.isWitness(hostId, terms)
        ? Duration.ofSeconds(terms.shortTime())
        : withDrift(terms.longTime());
  }

  /**
   * For how long this host may rely on a renewal that states a short time, given in seconds. The
   * wait of a witness allows only for the drift of 8N + W, so the owner deducts the drift of the
   * rest.
   */
  public Duration reliableFor(int shortTime) {
    long beyond = Math.max(0, shortTime - renewalFail().toSeconds());
    return Duration.ofSeconds(shortTime - Math.ceilDiv(beyond, DRIFT_DIVISOR));
  }

  /** The least short time, in seconds, that is {@link #reliableFor} a time. */
  public int shortTimeFor(Duration time) {
    long seconds = Math.ceilDiv(time.toNanos(), NANOS);
    long beyond = Math.max(0, seconds - renewalFail().toSeconds());
    return (int) (seconds + Math.ceilDiv(beyond, DRIFT_DIVISOR - 1));
  }

  private static Duration withDrift(int seconds) {
    Duration time = Duration.ofSeconds(seconds);
    return time.plus(drift(time));
  }

  /**
   * By how much two clocks may differ after a long time. The one second that {@link #isDead} adds
   * is enough only for minutes.
   */
  public static Duration drift(Duration time) {
    return time.dividedBy(DRIFT_DIVISOR);
  }

  /**
   * Returns these times with the last known W of another host, for messages that say when that host
   * will count as dead.
   */
  public Timing expectedOf(long hostId) {
    return new Timing(ioTimeout, Math.max(watchdogFire, published.fireTimeoutOf(hostId)));
  }

  /**
   * Returns these times with a W that is safe for deciding that another host is dead. A host can
   * publish a longer W until its lease expires, so its publications must have been read after that
   * moment. Until they have, the W of the result is a year, so that the host does not count as
   * dead. The same holds while the storage may have split.
   *
   * @param sinceBootNanos our clock when the host's last renewal had just been read
   * @param ownerIoTimeout No of that host; 0 stands for our own N
   */
  public Timing provenOf(long hostId, long sinceBootNanos, int ownerIoTimeout) {
    long lost = sinceBootNanos + 8L * orOwn(ownerIoTimeout) * NANOS;
    return published.isReadSince(hostId, lost) && !promises.mayRenewUnseen(hostId)
        ? expectedOf(hostId)
        : new Timing(ioTimeout, UNKNOWN_FIRE);
  }

  /** N: the deadline of every transfer that has none of its own. */
  public Duration io() {
    return Duration.ofSeconds(ioTimeout);
  }

  /** 2N: the pause between renewals. */
  public Duration renewal() {
    return Duration.ofSeconds(2L * ioTimeout);
  }

  /** 8N: the time without a renewal after which the lockspace is lost. */
  public Duration renewalFail() {
    return Duration.ofSeconds(8L * ioTimeout);
  }

  /** 8N + W: the deadline of a renewal's write, deliberately long. */
  public Duration renewalWrite() {
    return hostDead(ioTimeout);
  }

  /** 6N: how long a notification bit stays set, unless configured otherwise. */
  public Duration setBitmap() {
    return Duration.ofSeconds(6L * ioTimeout);
  }

  /**
   * 3No + 2 s: a host that is alive renews at least once in this time, also with slow transfers,
   * unless one times out.
   *
   * @param ownerIoTimeout No of that host; 0 (not recorded) stands for our own N
   */
  public Duration renewedWithin(int ownerIoTimeout) {
    return Duration.ofSeconds(3L * orOwn(ownerIoTimeout) + 2);
  }

  /**
   * 4No + 5 s: a host that has not renewed for longer counts as unresponsive. On slow storage it
   * may renew that seldom, when a transfer times out and is repeated.
   *
   * @param ioTimeout No of that host in seconds
   */
  public static Duration maxPause(int ioTimeout) {
    return Duration.ofSeconds(4L * Math.max(1, ioTimeout) + 5);
  }

  /**
   * 8No + W: once a host has been seen without a renewal for <em>more</em> than this, it was reset
   * by its watchdog (docs/spec/algorithms.md 1.3).
   *
   * @param ownerIoTimeout No of that host; 0 (not recorded) stands for our own N
   */
  public Duration hostDead(int ownerIoTimeout) {
    return Duration.ofSeconds(8L * orOwn(ownerIoTimeout) + watchdogFire);
  }

  /**
   * Whether a host that has not renewed since {@code sinceBootNanos} is provably gone: more than
   * 8No + W whole seconds have passed. Whole seconds, because hosts that run sanlock compare
   * truncated values, and we must not find a host dead earlier than they do.
   *
   * @param sinceBootNanos our clock when the last renewal had just been read, or later
   * @param nowBootNanos our clock before the read that still found no newer renewal was started
   * @param ownerIoTimeout No of that host; 0 stands for our own N
   */
  public boolean isDead(long sinceBootNanos, long nowBootNanos, int ownerIoTimeout) {
    return Math.floorDiv(nowBootNanos - sinceBootNanos, NANOS)
        > hostDead(ownerIoTimeout).toSeconds();
  }

  /**
   * When {@link #isDead} turns true at the earliest.
   *
   * @return boot-time nanoseconds
   */
  public long deadFrom(long sinceBootNanos, int ownerIoTimeout) {
    return sinceBootNanos + (hostDead(ownerIoTimeout).toSeconds() + 1) * NANOS;
  }

  /**
   * 2No: how long a host waits between writing its delta lease and reading it back. Not shorter
   * than 2N either, so that a rival with our own io timeout cannot slip in a late write unseen.
   *
   * @param recordedIoTimeout No of the record that is taken over; 0 stands for our own N
   */
  public Duration deltaShortDelay(int recordedIoTimeout) {
    return Duration.ofSeconds(2L * Math.max(orOwn(recordedIoTimeout), ioTimeout));
  }

  /**
   * The least time that any joiner, of whatever io timeout, lets pass between writing its delta
   * lease and reading it back: 2No, less half a percent for clocks that differ.
   *
   * @param recordedIoTimeout No of the record that is taken over; 0 stands for the joiner's own N,
   *     which is one second at least
   */
  public Duration minReadBack(int recordedIoTimeout) {
    return Duration.ofMillis(1990L * Math.max(recorded(recordedIoTimeout), 1));
  }

  /** The io timeout of a record in seconds, or our own N if the record has 0. */
  public int orOwn(int recordedIoTimeout) {
    return recordedIoTimeout == 0 ? ioTimeout : recorded(recordedIoTimeout);
  }

  /**
   * Limits a recorded io timeout to 255 s, since hosts write only one byte. A larger value is a
   * mistake of whoever made the record, and no host should wait a day because of it.
   */
  public static int recorded(int ioTimeout) {
    return Math.min(ioTimeout, 0xFF);
  }

  /**
   * How long the work of other guests and hosts may keep a request waiting, on storage with this
   * {@link HostViews#latency}. A lease device creates one lease or record at a time, so the
   * failover of a dozen guests is a queue of some hundred transfers.
   */
  public static Duration maxQueueing(Duration latency) {
    return latency.multipliedBy(400);
  }
}
