// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

import dev.leasehold.console.Faults;
import dev.leasehold.console.HostPorts;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Outcome;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;
import java.time.Duration;

/**
 * Reads and writes the sectors of one file with direct, synchronous I/O, and times every transfer.
 */
record StampFile(BlockStore store, Results results) implements AutoCloseable {
  static final Duration TIMEOUT = Duration.ofSeconds(30);

  static StampFile open(String path, Results results) throws UnsafeStorageException {
    try {
      return new StampFile(HostPorts.storage().open(path, TIMEOUT), results);
    } catch (StorageException e) {
      throw new UnsafeStorageException(Check.IO, Reason.of(e));
    }
  }

  /** Writes a stamp to a sector. */
  void write(long index, Stamp stamp) throws UnsafeStorageException {
    try (Block block = store.block(store.ioUnit())) {
      stamp.write(block.bytes());
      long begin = System.nanoTime();
      requireDone("write", store.write(index * store.ioUnit(), block, TIMEOUT));
      results.writes.add(System.nanoTime() - begin);
    }
  }

  /** Reads a sector. */
  Stamp read(long index) throws UnsafeStorageException {
    return read(index, 1)[0];
  }

  /** Reads {@code count} sectors in one transfer. */
  Stamp[] read(long index, int count) throws UnsafeStorageException {
    int sector = store.ioUnit();
    try (Block block = store.block(sector * count)) {
      long begin = System.nanoTime();
      requireDone("read", store.read(index * sector, block, TIMEOUT));
      results.reads.add(System.nanoTime() - begin);
      Stamp[] found = new Stamp[count];
      for (int i = 0; i < count; i++) {
        found[i] = Stamp.read(block.bytes().asSlice((long) i * sector, sector));
      }
      return found;
    }
  }

  private void requireDone(String what, Outcome outcome) throws UnsafeStorageException {
    if (!(outcome instanceof Outcome.Done)) {
      String why =
          outcome instanceof Outcome.Failed failed
              ? " failed: " + Faults.errno(failed.errno())
              : " took longer than " + TIMEOUT.toSeconds() + " s";
      throw new UnsafeStorageException(Check.IO, "a " + what + " of " + store.path() + why);
    }
  }

  @Override
  public void close() {
    store.close();
  }
}
