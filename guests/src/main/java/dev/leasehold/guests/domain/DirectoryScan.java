// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.domain;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Keeps the result of a scan of one of libvirt's directories until that directory changes. libvirt
 * writes each file under another name and renames it, which changes the modification time of the
 * directory. So one system call stands for a scan of all files.
 *
 * <p>Use this only for directories that no other host writes to, because an NFS client caches that
 * time. Not thread-safe.
 *
 * @param <T> the result of a scan
 */
public final class DirectoryScan<T> {
  /** A directory can change again within one tick of the clock that stamps it. */
  private static final Duration SETTLING = Duration.ofSeconds(1);

  /** A scan is repeated after this time in any case, because it may have failed to read a file. */
  private static final Duration LONGEST_USE = Duration.ofMinutes(1);

  /**
   * The result of a scan.
   *
   * @param modified the modification time of the directory before the scan
   * @param at by {@link System#nanoTime}
   */
  private record Scanned<T>(T result, Instant modified, long at) {}

  private final Path directory;
  private final Supplier<T> scan;
  private Optional<Scanned<T>> last = Optional.empty();

  /** Reads nothing yet. The directory need not exist. */
  public DirectoryScan(Path directory, Supplier<T> scan) {
    this.directory = directory;
    this.scan = scan;
  }

  /** Returns the result of a scan that has seen all changes which libvirt made before this call. */
  public T current() {
    long now = System.nanoTime();
    Optional<Instant> modified = settledModification();
    if (last.isPresent()
        && modified.equals(last.map(Scanned::modified))
        && now - last.get().at() < LONGEST_USE.toNanos()) {
      return last.get().result();
    }
    T result = scan.get();
    last = modified.map(time -> new Scanned<>(result, time, now));
    return result;
  }

  /** When the directory was modified; empty if it is missing, or if that was just now. */
  private Optional<Instant> settledModification() {
    Instant recently = Instant.now().minus(SETTLING);
    try {
      return Optional.of(Files.getLastModifiedTime(directory).toInstant())
          .filter(time -> time.isBefore(recently));
    } catch (IOException e) {
      return Optional.empty();
    }
  }
}
