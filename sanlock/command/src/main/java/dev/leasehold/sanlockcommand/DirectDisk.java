// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlockcommand;

import dev.leasehold.console.HostPorts;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.StorageException;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;

/**
 * A file or device that a direct action works on.
 *
 * @param ioTimeout the io timeout in seconds
 */
record DirectDisk(BlockStore store, int ioTimeout) implements AutoCloseable {

  private static final int DEFAULT_TIMEOUT = 10;
  private static final int MAX_TIMEOUT = 0xFF;

  /**
   * Opens a file or device, with the io timeout of {@code -o}.
   *
   * @throws LeaseException EPERM (-1) if there is no path; EINVAL if the timeout does not fit into
   *     a record; AIO_TIMEOUT or the errno if the open fails
   */
  static DirectDisk open(String path, Line line, boolean writing) throws LeaseException {
    if (path.isEmpty()) {
      throw ErrorCode.EPERM.fault("there is no path");
    }
    int seconds = line.flag('o') ? line.number('o', 0) : DEFAULT_TIMEOUT;
    if (seconds < 0 || seconds > MAX_TIMEOUT) {
      throw ErrorCode.EINVAL.fault("an io timeout is at most " + MAX_TIMEOUT + " s");
    }
    Duration timeout = Duration.ofSeconds(seconds);
    try {
      BlockStore store =
          writing
              ? HostPorts.storage().open(absolute(path), timeout)
              : HostPorts.storage().openReadOnly(absolute(path), timeout);
      return new DirectDisk(store, seconds);
    } catch (StorageException e) {
      throw e.toLeaseException();
    }
  }

  /**
   * Makes a path absolute. Relative paths let a user name a file whose directory has colons in its
   * path.
   */
  static String absolute(String path) {
    return path.isEmpty() ? path : Path.of(path).toAbsolutePath().toString();
  }

  Duration timeout() {
    return Duration.ofSeconds(ioTimeout);
  }

  /**
   * Reads {@code length} bytes at a byte offset.
   *
   * @throws LeaseException with the errno of the read, or AIO_TIMEOUT
   */
  MemorySegment read(long offset, int length) throws LeaseException {
    try (Block block =
        new LeaseArea(store, offset, Geometry.SECTOR_512).read(0, length, timeout())) {
      return MemorySegment.ofArray(block.bytes().toArray(ValueLayout.JAVA_BYTE));
    }
  }

  /**
   * Decodes the bytes at an offset as a leader record, without checks. Throws like {@link #read}.
   */
  LeaderRecord leader(long offset) throws LeaseException {
    return LeaderRecord.decode(read(offset, store.ioUnit()), 0);
  }

  /** Like {@link #leader}, but empty if the record cannot be read. */
  Optional<LeaderRecord> leaderAt(long offset) {
    try {
      return Optional.of(leader(offset));
    } catch (LeaseException e) {
      return Optional.empty();
    }
  }

  /** The smallest geometry with the record's sector size; empty if that size is invalid. */
  static Optional<Geometry> smallestArea(LeaderRecord record) {
    return Geometry.of(record.sectorSize(), Geometry.SECTOR_512.alignSize());
  }

  @Override
  public void close() {
    store.close();
  }
}
