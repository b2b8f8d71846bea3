// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import java.io.IOException;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.function.Supplier;

/**
 * Reads of one store that only one command needs. The store's {@link StoreScanner} makes them one
 * at a time, between its other reads. Thread-safe.
 *
 * @param <T> the result of all reads together
 */
final class ReadJob<T> {
  private final Queue<Read> reads;
  private final Supplier<T> result;
  private boolean isGivenUp;

  /** One read, which may block on the storage. */
  @FunctionalInterface
  interface Read {
    /**
     * Reads from the store, and adds what was read to the result of the job.
     *
     * @throws IOException if the job can have no result
     */
    void run() throws IOException;
  }

  /**
   * @param result is called only after all reads have ended
   */
  ReadJob(List<Read> reads, Supplier<T> result) {
    this.reads = new ArrayDeque<>(reads);
    this.result = result;
  }

  /** Makes the next read. Blocks for as long as the storage does. */
  void readNext() {
    Optional<Read> read = peek();
    try {
      if (read.isPresent()) {
        read.get().run();
        remove(read.get());
      }
    } catch (IOException e) {
      giveUp();
    }
  }

  private synchronized Optional<Read> peek() {
    return Optional.ofNullable(reads.peek());
  }

  private synchronized void remove(Read read) {
    reads.remove(read);
  }

  /** Drops the reads that are left, and with them the result. */
  synchronized void giveUp() {
    isGivenUp |= !reads.isEmpty();
    reads.clear();
  }

  synchronized boolean isOver() {
    return reads.isEmpty();
  }

  /** Returns the result; empty unless every read has succeeded. */
  synchronized Optional<T> result() {
    return reads.isEmpty() && !isGivenUp ? Optional.of(result.get()) : Optional.empty();
  }
}
