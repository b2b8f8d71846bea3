// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

import java.util.Locale;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;

/** A histogram of I/O durations, with buckets that double in width. Thread-safe. */
final class Latencies {
  private static final int MAX_BAR_WIDTH = 40;

  /** Bucket i counts the durations below 2^i microseconds. */
  private final NavigableMap<Integer, Long> counts = new TreeMap<>();

  private long total;
  private long slowest;

  synchronized void add(long nanos) {
    counts.merge(64 - Long.numberOfLeadingZeros(Math.max(0, nanos / 1000)), 1L, Long::sum);
    total++;
    slowest = Math.max(slowest, nanos);
  }

  synchronized long count() {
    return total;
  }

  synchronized long slowestNanos() {
    return slowest;
  }

  /**
   * Returns a duration in nanoseconds that the given share (0 to 1) of the transfers did not
   * exceed.
   */
  synchronized long quantileNanos(double share) {
    long left = (long) Math.ceil(total * share);
    for (Map.Entry<Integer, Long> some : counts.entrySet()) {
      left -= some.getValue();
      if (left <= 0) {
        return Math.min(slowest, 1000L << some.getKey());
      }
    }
    return slowest;
  }

  /** Formats nanoseconds as milliseconds, with two decimals below 10 ms. */
  static String millis(long nanos) {
    double millis = nanos / 1e6;
    return String.format(Locale.ROOT, millis < 10 ? "%.2f ms" : "%.0f ms", millis);
  }

  /** The histogram as text, with one line for each bucket. */
  synchronized String histogram() {
    StringBuilder text = new StringBuilder();
    long max = counts.values().stream().mapToLong(count -> count).max().orElse(1);
    for (int i = total == 0 ? 0 : counts.firstKey(); total > 0 && i <= counts.lastKey(); i++) {
      long count = counts.getOrDefault(i, 0L);
      String bar = "█".repeat((int) Math.ceil((double) count * MAX_BAR_WIDTH / max));
      text.append(String.format("  < %-8s %s %d%n", millis(1000L << i), bar, count));
    }
    return text.toString();
  }
}
