// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.domain;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.Optional;
import java.util.function.LongSupplier;

/**
 * Tells a poller when to scan one of libvirt's directories. libvirt writes each file under another
 * name and renames it, which changes the modification time of the directory. So one system call
 * stands for a scan of all files.
 *
 * <p>Use this only for directories that no other host writes to, because an NFS client caches that
 * time. Not thread-safe.
 */
public final class DirectoryChanges {
  /** A directory can change again within one tick of the clock that stamps it. */
  static final Duration SETTLING = Duration.ofSeconds(1);

  /** A scan is due after this time in any case, and finds the files that were edited in place. */
  static final Duration LONGEST_PAUSE = Duration.ofSeconds(10);

  private final Path directory;
  private final LongSupplier nanos;
  private Optional<FileTime> modified = Optional.empty();
  private long changeSeenAt;
  private long scannedAt;

  /**
   * Watches a directory, which need not exist. The first scans are due at once.
   *
   * @param nanos a clock that never jumps
   */
  public DirectoryChanges(Path directory, LongSupplier nanos) {
    this.directory = directory;
    this.nanos = nanos;
    assumeChange();
  }

  /** Whether the directory may have changed since this method last returned true. */
  public boolean isScanDue() {
    Optional<FileTime> present = modified();
    if (!present.equals(modified)) {
      modified = present;
      assumeChange();
    }
    long now = nanos.getAsLong();
    boolean isDue =
        scannedAt - changeSeenAt <= SETTLING.toNanos()
            || now - scannedAt >= LONGEST_PAUSE.toNanos();
    if (isDue) {
      scannedAt = now;
    }
    return isDue;
  }

  /** Makes the next scan due, for a caller that has dropped a result of the last one. */
  public void assumeChange() {
    changeSeenAt = nanos.getAsLong();
    scannedAt = changeSeenAt;
  }

  private Optional<FileTime> modified() {
    try {
      return Optional.of(Files.getLastModifiedTime(directory));
    } catch (IOException e) {
      return Optional.empty();
    }
  }
}
