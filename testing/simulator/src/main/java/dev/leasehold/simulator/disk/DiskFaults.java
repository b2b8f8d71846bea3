// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.disk;

import dev.leasehold.simulator.kernel.Dice;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;

/**
 * The faults of the storage: rates per transfer, and paths that are down. Zero rates and no path
 * down is a healthy storage. Not thread-safe: only the task that the scheduler is running may use
 * this class.
 */
public final class DiskFaults {

  /** How a path that is down treats transfers. */
  public enum Outage {
    /** Transfers hang, and some land when the path is back. */
    HANGS,
    /** Writes hang, reads do not. */
    WRITES_HANG,
    /** Transfers fail at once. */
    FAILS
  }

  /**
   * The probabilities of faults for each transfer.
   *
   * @param slow the transfer takes up to one and a half times its timeout
   * @param error the transfer fails with EIO; a write may have changed the sector anyway
   * @param late the transfer lands after its deadline
   * @param stuck the transfer hangs until the storage releases it
   * @param early the transfer takes effect well before it completes
   * @param torn some sectors of the transfer take effect earlier than the rest
   */
  public record Rates(
      double slow, double error, double late, double stuck, double early, double torn) {
    /** A healthy storage, whose transfers still overlap. */
    public static final Rates HEALTHY = new Rates(0, 0, 0, 0, 0.2, 0.2);
  }

  private static final long MILLI = 1_000_000;
  private static final long SECOND = 1000 * MILLI;

  private final Dice latency;
  private final Dice slow;
  private final Dice error;
  private final Dice late;
  private final Dice stuck;
  private final Map<Integer, Outage> down = new HashMap<>();
  private final Set<Integer> exactLanes = new HashSet<>();
  private Rates rates = Rates.HEALTHY;
  private long latestLanding = 60 * SECOND;
  private final Map<Integer, Long> maxLeaseAge = new HashMap<>();
  private long maxAge = Long.MAX_VALUE;
  private long typicalLatency = 2 * MILLI;
  private long slowRead;
  private long slowWrite;

  /** Creates a healthy storage, whose random draws follow from the run's seed. */
  public DiskFaults(long seed) {
    this.latency = Dice.named(seed, "disk-latency");
    this.slow = Dice.named(seed, "disk-slow");
    this.error = Dice.named(seed, "disk-error");
    this.late = Dice.named(seed, "disk-late");
    this.stuck = Dice.named(seed, "disk-stuck");
  }

  /** Sets the probabilities for all further transfers. */
  public void rates(Rates now) {
    this.rates = now;
  }

  /** Sets how long after its deadline a late transfer may still land, in nanoseconds. */
  public void latestLanding(long nanos) {
    this.latestLanding = nanos;
  }

  /** Sets the age in nanoseconds beyond which a write fails instead of landing. */
  public void maxAge(long nanos) {
    this.maxAge = nanos;
  }

  /** Like {@link #maxAge(long)}, but only for one host's writes to leases. */
  public void maxLeaseAge(int lane, long nanos) {
    maxLeaseAge.put(lane, nanos);
  }

  /** Whether a write of this age may still land. */
  boolean mayLand(int lane, boolean lease, long age) {
    long max = lease ? maxLeaseAge.getOrDefault(lane, Long.MAX_VALUE) : Long.MAX_VALUE;
    return age <= Math.min(max, maxAge);
  }

  /** Sets the typical duration of one transfer, in nanoseconds. */
  public void typicalLatency(long nanos) {
    this.typicalLatency = nanos;
  }

  /**
   * Makes the storage slow until further notice: each read and each write takes between 90% and
   * 100% of these nanoseconds. Zero stands for the typical duration.
   */
  public void slowDown(long read, long write) {
    this.slowRead = read;
    this.slowWrite = write;
  }

  /** Chooses how long so many reads or writes in a row take; 0 unless they are slowed down. */
  public long slowness(int count, boolean write) {
    long longest = count * (write ? slowWrite : slowRead);
    return longest == 0 ? 0 : slow.between(longest - longest / 10, longest);
  }

  /** Returns the longest time in nanoseconds that slow storage adds to a transfer. */
  public long latency() {
    return Math.max(slowRead, slowWrite);
  }

  /** Ensures that a host's transfers are never late. They fail or are slow instead. */
  public void neverLate(int lane) {
    exactLanes.add(lane);
  }

  /** Takes one host's path down. */
  public void takeDown(int lane, Outage outage) {
    down.put(lane, outage);
  }

  /** Brings one host's path up again. */
  public void bringUp(int lane) {
    down.remove(lane);
  }

  /** Whether the host's path is down. */
  public boolean isDown(int lane) {
    return down.containsKey(lane);
  }

  /** Whether transfers that the host has in flight hang now. */
  boolean hangs(int lane) {
    return down.get(lane) == Outage.HANGS;
  }

  TransferOutcome plan(int lane, long timeout, boolean write) {
    long quick = quick();
    Outage outage = down.get(lane);
    if (outage != null && (write || outage != Outage.WRITES_HANG)) {
      return outage == Outage.FAILS ? TransferOutcome.failed(quick, false) : TransferOutcome.held();
    }
    if (stuck.chance(rates.stuck()) && !exactLanes.contains(lane)) {
      return TransferOutcome.held();
    }
    if (late.chance(rates.late()) && !exactLanes.contains(lane)) {
      return overdue(timeout);
    }
    if (error.chance(rates.error())) {
      return TransferOutcome.failed(quick, error.chance(0.5));
    }
    if (slow.chance(rates.slow())) {
      long max = exactLanes.contains(lane) ? timeout - quick : timeout + timeout / 2;
      return effect(slow.between(0, Math.min(max, 60 * SECOND)));
    }
    return effect(Math.max(quick, slowness(1, write)));
  }

  /** Chooses at random whether and when a hung transfer completes, now that the hang is over. */
  TransferOutcome released(int lane) {
    double chance = late.unit();
    if (chance < 0.25) {
      return TransferOutcome.failed(quick(), false);
    }
    long after = late.around(chance < 0.6 ? 20 * MILLI : 2 * SECOND);
    return exactLanes.contains(lane)
        ? TransferOutcome.failed(after, false)
        : TransferOutcome.done(after, after);
  }

  /** Whether part of a transfer of several sectors takes effect at once. */
  boolean torn() {
    return latency.chance(rates.torn());
  }

  /**
   * Chooses at random the number of sectors in the first part of a torn transfer. Neither part is
   * empty.
   */
  int tear(int sectors) {
    // A tear after the first sector, which has the leader record, is the most interesting case.
    return latency.chance(0.5) ? 1 : 1 + latency.below(sectors - 1);
  }

  /**
   * Chooses at random what happens to a write whose machine was reset: it lands within {@code
   * within} nanoseconds, or never.
   */
  TransferOutcome orphaned(long within) {
    long after = late.between(0, within);
    return late.chance(0.5) ? TransferOutcome.done(after, after) : TransferOutcome.failed(0, false);
  }

  private TransferOutcome overdue(long timeout) {
    long landing = timeout + late.between(MILLI, latestLanding);
    if (late.chance(0.2)) {
      return TransferOutcome.failed(landing, late.chance(0.5));
    }
    long effect = late.chance(0.5) ? landing : late.between(MILLI, landing);
    return TransferOutcome.done(landing, effect);
  }

  private TransferOutcome effect(long after) {
    return TransferOutcome.done(
        after, latency.chance(rates.early()) ? latency.between(0, after) : after);
  }

  private long quick() {
    return typicalLatency / 8 + latency.around(typicalLatency);
  }
}
