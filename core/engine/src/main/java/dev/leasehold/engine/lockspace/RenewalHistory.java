// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.RenewalRecord;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.stream.Stream;

/** A ring buffer of the last renewals of a lockspace (docs/spec/algorithms.md 4.7). Thread-safe. */
final class RenewalHistory {

  private final int size;
  private final Deque<RenewalRecord> records = new ArrayDeque<>();

  RenewalHistory(int size) {
    this.size = size;
  }

  /** Records a successful renewal, or a join, whose read and write times are zero. */
  synchronized void succeeded(long timestamp, Duration read, Duration write) {
    if (records.size() == size) {
      records.removeFirst();
    }
    records.addLast(new RenewalRecord(timestamp, read, write, 0, 0));
  }

  /** Counts a failed renewal in the record of the last success. */
  synchronized void failed(boolean timedOut) {
    if (records.isEmpty()) {
      return;
    }
    RenewalRecord last = records.removeLast();
    records.addLast(
        new RenewalRecord(
            last.timestamp(),
            last.readTime(),
            last.writeTime(),
            last.nextTimeouts() + (timedOut ? 1 : 0),
            last.nextErrors() + (timedOut ? 0 : 1)));
  }

  /** The longest read or write of the renewals since a time, in CLOCK_MONOTONIC seconds. */
  synchronized Duration longestTransferSince(long timestamp) {
    return records.reversed().stream()
        .takeWhile(record -> record.timestamp() >= timestamp)
        .flatMap(record -> Stream.of(record.readTime(), record.writeTime()))
        .max(Comparator.naturalOrder())
        .orElse(Duration.ZERO);
  }

  /** The recorded renewals, oldest first. */
  synchronized List<RenewalRecord> records() {
    return new ArrayList<>(records);
  }
}
