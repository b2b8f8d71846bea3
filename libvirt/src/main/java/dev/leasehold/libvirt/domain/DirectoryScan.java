// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Keeps the result of a scan of one of libvirt's directories until {@link DirectoryChanges} reports
 * a change. Not thread-safe.
 *
 * @param <T> the result of a scan
 */
public final class DirectoryScan<T> {
  /** A scan is repeated after this time in any case, because it may have failed to read a file. */
  private static final Duration MAX_AGE = Duration.ofMinutes(1);

  /**
   * The result of a scan.
   *
   * @param version the version of the directory before the scan
   * @param at by {@link System#nanoTime}
   */
  private record Scanned<T>(T result, long version, long at) {}

  private final Path directory;
  private final Supplier<T> scan;
  private Optional<Scanned<T>> last = Optional.empty();

  /** Reads nothing yet. The directory need not exist. */
  public DirectoryScan(Path directory, Supplier<T> scan) {
    this.directory = directory;
    this.scan = scan;
  }

  /** Returns the result of the last scan, or of a new one. It may be some milliseconds old. */
  public T current() {
    long now = System.nanoTime();
    long version = DirectoryChanges.versionOf(directory);
    if (last.filter(it -> it.version() == version && now - it.at() < MAX_AGE.toNanos()).isEmpty()) {
      last = Optional.of(new Scanned<>(scan.get(), version, now));
    }
    return last.orElseThrow().result();
  }
}
