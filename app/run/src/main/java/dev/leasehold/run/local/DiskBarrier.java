// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import dev.leasehold.linux.Threads;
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
 * Finds out whether something may still land on disks that processes of this host wrote to, once
 * these have ended: a disk is synced, which waits for cached data, and then a byte of a file is
 * read through the cache, which a kernel does only when the direct writes to the file have ended.
 * Of a device nothing is read, since the cache would keep it when others have written; there,
 * writes of io_uring that were under way get some time after the sync. Hangs in a thread of its own
 * if the storage does. Thread-safe.
 */
public final class DiskBarrier {
  /** A server that answers at all has what was sent to it before by then. */
  private static final Duration UNREADABLE = Duration.ofSeconds(10);

  /** A sync of a device covers only writes that had ended. */
  private static final Duration DEVICE = Duration.ofSeconds(2);

  private final Thread thread;
  private volatile boolean passed;

  /** Begins at once. No process that wrote to the disks may live any more. */
  public DiskBarrier(List<String> disks) {
    this.thread = Threads.start("late writes", () -> pass(disks));
  }

  private void pass(List<String> disks) {
    for (String disk : disks) {
      while (!pass(Path.of(disk))) {
        Threads.sleep(500);
      }
    }
    passed = true;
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

  /** The same, after waiting for it. */
  public boolean passedWithin(Duration limit) {
    try {
      boolean _ = thread.join(limit);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    return passed;
  }
}
