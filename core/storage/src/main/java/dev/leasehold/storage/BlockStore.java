// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.storage;

import java.time.Duration;
import java.util.function.Supplier;

/**
 * An open file or block device that holds lease areas: reads and writes of whole sectors, each with
 * a deadline, past every cache (direct, synchronous).
 *
 * <p>Guarantees: a {@code Done} write is on stable storage before the call returns. A read that
 * starts after that, on any host, sees it. Transfers of one sector are atomic as far as the storage
 * makes them so. A call returns within its timeout plus scheduling delay, however the storage
 * behaves. A transfer that hangs here delays no transfer on another store.
 *
 * <p>Thread-safe; the caller must not have two writes to the same lease in flight (see {@link
 * #awaitWritesSettled}).
 */
public interface BlockStore extends AutoCloseable {

  /** The path this store was opened with, for messages. */
  String path();

  /** Smallest transfer in bytes that the file or device takes: 512 or 4096. */
  int ioUnit();

  /** Whether it is a block device; else it is a regular file. */
  default boolean blockDevice() {
    return false;
  }

  /**
   * Tells the file from others, in this boot of the host: a copy of it is another one. Empty for a
   * device, and where nobody can tell.
   */
  default String fileId() {
    return "";
  }

  /** Where it begins in its file or device, in bytes: 0, unless it is one area of a device. */
  default long origin() {
    return 0;
  }

  /**
   * Borrows zeroed, aligned memory for transfers on this store.
   *
   * @param length bytes, a multiple of 512, at most 8 MiB
   */
  Block block(int length);

  /**
   * Reads {@code into.length()} bytes.
   *
   * @param offset bytes from the start, a multiple of the sector size
   */
  Outcome read(long offset, Block into, Duration timeout);

  /** Writes the whole block. */
  Outcome write(long offset, Block from, Duration timeout);

  /**
   * Writes sectors if they have the expected content, and nobody can write in between (SCSI COMPARE
   * AND WRITE).
   *
   * @param pair the expected content, followed by the new one, both as long
   * @return {@code Failed} with {@link Outcome.Failed#MISCOMPARE} if the content is another, with
   *     {@link Outcome.Failed#UNSUPPORTED} if this storage has no such command
   */
  default Outcome compareAndWrite(long offset, Block pair, Duration timeout) {
    return new Outcome.Failed(Outcome.Failed.UNSUPPORTED, "compare and write at " + offset);
  }

  /**
   * Does work that makes several transfers on this store, one after the other, for hardly more than
   * the price of one: a store may do it all on the thread that makes the transfers.
   *
   * <p>So the work must not hold a lock of the caller's, nor need one that he holds. If a transfer
   * misses its deadline the work ends there by {@link BrokenOffException}: nothing that comes after
   * is done but its {@code finally} blocks, at any later time, and those must not touch what the
   * caller can see. What it has changed until then can be seen. A store that makes each transfer by
   * itself returns {@link Outcome.Unknown} instead, as ever.
   *
   * @param timeout not longer than that of any transfer in it
   * @return what the work returned
   * @throws BrokenOffException a transfer missed its deadline, and may still land
   */
  default <T> T series(Supplier<T> work, Duration timeout) {
    return work.get();
  }

  /** How many writes of this store missed their deadline and have not completed yet. */
  int unsettledWrites();

  /**
   * Waits until no write of this store is in flight any more.
   *
   * @return whether that is so now. A lease must not be written again before (algorithms.md 8, 27).
   */
  boolean awaitWritesSettled(Duration timeout);

  /** Waits for the same, however long that takes. */
  default void awaitWritesSettled() {
    while (unsettledWrites() > 0) {
      boolean _ = awaitWritesSettled(Duration.ofMinutes(10));
    }
  }

  /** Closes the descriptor once nothing is in flight; never blocks on the storage. */
  @Override
  void close();
}
