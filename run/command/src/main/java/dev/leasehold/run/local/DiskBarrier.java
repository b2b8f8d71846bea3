// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import dev.leasehold.linux.Threads;
import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.OpenFlags;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;

/**
 * Finds out whether writes of processes that have ended may still land on their disks. Each disk is
 * synced, which waits for cached data. Then one byte of a file is read through the cache, which the
 * kernel does only after the direct writes to that file have ended. A device is not read, because
 * the cache would keep the data after other hosts have written; instead, io_uring writes in flight
 * get some time after the sync.
 *
 * <p>The work is done on a separate thread, which hangs if the storage does. Thread-safe.
 */
public final class DiskBarrier {
  /**
   * The wait for a disk that this user may not read. By then a server that answers at all has
   * received the earlier writes.
   */
  private static final Duration UNREADABLE = Duration.ofSeconds(10);

  /** The wait between the two syncs of a device, since a sync covers only completed writes. */
  private static final Duration DEVICE = Duration.ofSeconds(2);

  private final Thread thread;
  private volatile boolean passed;

  /** Starts the check at once. No process that wrote to the disks may still be alive. */
  public DiskBarrier(List<String> disks) {
    this.thread = Threads.start("late writes", () -> pass(disks));
  }

  private void pass(List<String> disks) {
    for (String disk : disks) {
      while (!(pass(Path.of(disk)) && answers(Path.of(disk)))) {
        Threads.sleep(500);
      }
    }
    passed = true;
  }

  /**
   * Whether the file system of a disk answers a statfs(2). A cache can supply the result of each
   * other call, even a refusal. For a disk that is missing or forbidden, its directory is asked.
   */
  private static boolean answers(Path file) {
    int found = FileSystemCalls.open(file.toString(), OpenFlags.PATH | OpenFlags.CLOSE_ON_EXEC, 0);
    long result = found;
    if (found >= 0) {
      result = FileSystemCalls.fileSystemType(found);
      FileSystemCalls.close(found);
    }
    if (result == -Errno.ENOENT || result == -Errno.EACCES) {
      Path directory = file.getParent();
      return directory == null || answers(directory);
    }
    return result >= 0;
  }

  private static boolean pass(Path disk) {
    try (FileChannel file = FileChannel.open(disk, StandardOpenOption.READ)) {
      file.force(true);
      if (Files.isRegularFile(disk)) {
        int _ = file.read(ByteBuffer.allocate(1), 0);
      } else {
        Threads.sleep(DEVICE.toMillis());
        file.force(true);
      }
      return true;
    } catch (NoSuchFileException e) {
      return true;
    } catch (AccessDeniedException e) {
      Threads.sleep(UNREADABLE.toMillis());
      return true;
    } catch (IOException e) {
      return false;
    }
  }

  /** Whether nothing can land any more. */
  public boolean passed() {
    return passed;
  }

  /** Waits up to {@code limit}, and returns whether nothing can land any more. */
  public boolean passedWithin(Duration limit) {
    try {
      boolean _ = thread.join(limit);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    return passed;
  }
}
