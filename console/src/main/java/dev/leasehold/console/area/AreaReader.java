// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.area;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.Printable;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Outcome;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.time.Duration;
import java.util.Optional;

/**
 * A lease file or device, open for reading. Not thread-safe.
 *
 * @param timeout the limit for each read
 */
public record AreaReader(BlockStore store, Duration timeout) implements AutoCloseable {
  /**
   * Computes a result from bytes that were read, or from a view of them. Their memory is reused
   * after the call.
   */
  @FunctionalInterface
  public interface Inspection<V, T> {
    /** Returns a result that does not refer to {@code lent}. */
    T of(V lent) throws Failure;
  }

  /**
   * Opens a file or device read-only.
   *
   * @param timeout the limit for the open and for each read
   * @throws Failure if it cannot be opened; the message names the file and says what to do
   */
  public static AreaReader open(Storage storage, String path, Duration timeout) throws Failure {
    try {
      return new AreaReader(storage.openReadOnly(path, timeout), timeout);
    } catch (StorageException e) {
      throw Faults.of(e);
    }
  }

  /**
   * Reads a range of the file.
   *
   * @param offset in bytes, a multiple of the sector size
   * @param length in bytes, a multiple of the sector size
   * @return a copy of the bytes, or empty if the file ends before the range does
   * @throws Failure if the storage fails or does not answer
   */
  public Optional<MemorySegment> read(long offset, int length) throws Failure {
    return inspect(
        offset, length, bytes -> MemorySegment.ofArray(bytes.toArray(ValueLayout.JAVA_BYTE)));
  }

  /**
   * Like {@link #read}, but lends the bytes instead of copying them to the heap. An area has up to
   * 8 MiB, and the daemon's heap is small.
   */
  public <T> Optional<T> inspect(long offset, int length, Inspection<MemorySegment, T> inspection)
      throws Failure {
    try (Block block = store.block(length)) {
      Outcome outcome = store.read(offset, block, timeout);
      // Not a pattern switch: the JVM would generate a class for it, which slows every start.
      if (outcome instanceof Outcome.Done) {
        return Optional.of(inspection.of(block.bytes()));
      }
      if (outcome instanceof Outcome.Failed failed) {
        if (failed.errno() == Outcome.Failed.SHORT) {
          return Optional.empty();
        }
        throw failure(failed);
      }
      throw new Failure(
          ExitCode.IO_ERROR,
          "%s: the storage did not answer within %s s; check the storage and the network path to it"
              .formatted(name(), timeout.toSeconds()));
    }
  }

  private Failure failure(Outcome.Failed failed) {
    return new Failure(
        ExitCode.IO_ERROR,
        "%s: %s failed: %s; check the kernel log and the storage"
            .formatted(name(), failed.operation(), Faults.errno(failed.errno())));
  }

  /** Returns the path with control characters escaped, for messages. */
  public String name() {
    return Printable.line(store.path());
  }

  @Override
  public void close() {
    store.close();
  }
}
