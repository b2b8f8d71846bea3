// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.area;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Storage;
import java.lang.foreign.MemorySegment;
import java.time.Duration;

/** The lockspace of a lease directory, open for reading. Not thread-safe. */
public record LockspaceAreaReader(AreaReader reader, Geometry geometry, Name name)
    implements AutoCloseable {
  private static final Duration TIMEOUT = Duration.ofSeconds(10);
  private static final int PROBE = 4096;

  /**
   * Opens the lockspace of a lease directory.
   *
   * @throws Failure if it does not exist, is not a lockspace of the right name, or cannot be read
   */
  public static LockspaceAreaReader open(LeaseDirectory directory, Storage storage) throws Failure {
    return open(directory.lockspacePath(), Name.of(LeaseDirectory.LOCKSPACE), storage);
  }

  /** Like {@link #open(LeaseDirectory, Storage)}, for a lockspace with any path and name. */
  public static LockspaceAreaReader open(String path, Name name, Storage storage) throws Failure {
    AreaReader reader = AreaReader.open(storage, path, TIMEOUT);
    boolean opened = false;
    try {
      LeaderRecord first =
          LeaderRecord.decode(reader.read(0, PROBE).orElseThrow(() -> truncated(reader)), 0);
      Geometry geometry = first.verifyLockspaceSizes(0);
      if (!first.spaceName().sameName(name)) {
        String other = Printable.line(first.spaceName().toString());
        throw new Failure(
            ExitCode.BAD_DATA, reader.name() + " is the lockspace of another name: " + other);
      }
      opened = true;
      return new LockspaceAreaReader(reader, geometry, name);
    } catch (LeaseException e) {
      throw Faults.of(reader.name(), e);
    } finally {
      if (!opened) {
        reader.close();
      }
    }
  }

  /** Opens the lockspace of a lease directory, reads all of it, and closes it again. */
  public static LockspaceImage readOnce(LeaseDirectory directory) throws Failure {
    try (LockspaceAreaReader lockspace = open(directory, HostPorts.storage())) {
      return lockspace.read();
    }
  }

  private static Failure truncated(AreaReader reader) {
    return new Failure(
        ExitCode.BAD_DATA,
        reader.name()
            + " is empty or was cut off: it holds no whole lockspace\n"
            + "If no host uses this lease directory, remove the file; it is created again then.");
  }

  /** Reads the whole lockspace area. */
  public LockspaceImage read() throws Failure {
    MemorySegment area = reader.read(0, geometry.alignSize()).orElseThrow(() -> truncated(reader));
    return new LockspaceImage(area, geometry, name);
  }

  /** Like {@link #read}, but {@linkplain AreaReader#inspect lends} the image. */
  public <T> T inspect(AreaReader.Inspection<LockspaceImage, T> inspection) throws Failure {
    return reader
        .inspect(
            0,
            geometry.alignSize(),
            area -> inspection.of(new LockspaceImage(area, geometry, name)))
        .orElseThrow(() -> truncated(reader));
  }

  @Override
  public void close() {
    reader.close();
  }
}
