// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.kernel;

import java.util.List;
import java.util.SplittableRandom;

/**
 * A stream of random numbers. Each concern has a stream of its own, split from the run's seed, so
 * that switching one fault off leaves the others' draws as they were. Not thread-safe.
 */
public final class Dice {

  private final SplittableRandom random;

  /** Creates a stream that depends only on {@code seed}. */
  public Dice(long seed) {
    this.random = new SplittableRandom(seed);
  }

  /** A stream that depends on {@code seed} and {@code name} only. */
  public static Dice named(long seed, String name) {
    long mixed = seed * 0x9E3779B97F4A7C15L;
    for (int i = 0; i < name.length(); i++) {
      mixed = (mixed ^ name.charAt(i)) * 0x100000001B3L;
    }
    return new Dice(mixed ^ (mixed >>> 29));
  }

  /** True with probability {@code p}. */
  public boolean chance(double p) {
    return p > 0 && random.nextDouble() < p;
  }

  /**
   * Draws uniformly from {@code low} (included) to {@code high} (excluded). Returns {@code low} if
   * that range is empty.
   */
  public long between(long low, long high) {
    return high <= low ? low : random.nextLong(low, high);
  }

  /** Draws from an exponential distribution with this mean, limited to ten times the mean. */
  public long around(long mean) {
    double factor = -Math.log(1 - random.nextDouble());
    return (long) (mean * Math.min(10.0, factor));
  }

  /** Picks a random element of a list. */
  public <T> T pick(List<T> from) {
    return from.get(random.nextInt(from.size()));
  }

  /** A whole number below {@code bound}. */
  public int below(int bound) {
    return random.nextInt(bound);
  }

  /** A number in [0, 1). */
  public double unit() {
    return random.nextDouble();
  }

  /** Any long. */
  public long any() {
    return random.nextLong();
  }

  /** Discards draws, so that the seeds which tests name stay valid when a choice is removed. */
  public void skip(int draws) {
    for (int i = 0; i < draws; i++) {
      long _ = any();
    }
  }
}
