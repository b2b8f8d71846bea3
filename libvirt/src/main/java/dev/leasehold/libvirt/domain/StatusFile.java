// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import java.lang.ref.SoftReference;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * libvirt's status file of one guest, for a reader that asks often. The file is read at each call,
 * but parsed only when its text has changed: libvirt makes one call for each disk of a guest, and
 * in a migration all of them count as downtime. Thread-safe.
 */
public final class StatusFile {
  /** A file can change again within one tick of the clock that stamps it. */
  private static final Duration SETTLING = Duration.ofSeconds(1);

  private final Path directory;
  private final String name;

  /** The result of the last read. It gives way when the heap runs short. */
  private volatile SoftReference<Parsed> last = new SoftReference<>(null);

  /** The modification time of the last text, unless the file could change again in that tick. */
  private volatile Optional<Instant> settled = Optional.empty();

  /**
   * The names of the volumes of the last process, by its pid. QEMU keeps a volume open when its
   * pool is stopped or redefined, or when the links to its device change, so its lease must stay,
   * too.
   */
  private final Map<String, Map<String, String>> volumes = new ConcurrentHashMap<>();

  private record Parsed(String text, Optional<DomainStatus> status) {}

  /**
   * Creates the reader, without reading the file yet.
   *
   * @param directory where libvirt keeps status files
   * @param name the name of the guest
   */
  public StatusFile(Path directory, String name) {
    this.directory = directory;
    this.name = name;
  }

  /** What the file says now; empty if it is missing, cannot be read, or has an unknown shape. */
  public Optional<DomainStatus> read() {
    String text = LibvirtFiles.read(directory, name).orElse("");
    Parsed known = last.get();
    if (known == null || !known.text().equals(text)) {
      known = new Parsed(text, DomainStatus.parse(text, this::sourcesOf));
      last = new SoftReference<>(known);
    }
    return known.status();
  }

  private DiskSources sourcesOf(String pid) {
    volumes.keySet().retainAll(Set.of(pid));
    return DiskSources.beside(
        directory, volumes.computeIfAbsent(pid, _ -> new ConcurrentHashMap<>()));
  }

  /**
   * Like {@link #read}, but does not read a file that has kept its modification time. Use this only
   * for reports, because it misses a change that keeps that time, such as one after the clock was
   * set back.
   */
  public Optional<DomainStatus> readIfWritten() {
    Optional<Instant> written = written();
    Parsed known = last.get();
    if (known != null && written.isPresent() && written.equals(settled)) {
      return known.status();
    }
    Instant recently = Instant.now().minus(SETTLING);
    Optional<DomainStatus> status = read();
    settled = written.filter(time -> time.isBefore(recently) && status.isPresent());
    return status;
  }

  /** When libvirt has written the file; empty if it is missing. */
  public Optional<Instant> written() {
    return LibvirtFiles.written(directory, name);
  }
}
