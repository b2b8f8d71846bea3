// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.ha.record.PublishedGuests.Activity;
import dev.leasehold.ha.record.PublishedGuests.Listed;
import dev.leasehold.ha.record.PublishedGuests.Protection;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.domain.DirectoryChanges;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * Lists all guests of this host from libvirt's definitions and status files. It never touches
 * shared storage, and keeps the result of parsing each file. Not thread-safe.
 */
public final class LibvirtGuestList {
  /** A file can change again within one tick of the clock that stamps it. */
  private static final Duration SETTLING = Duration.ofSeconds(1);

  /** A mount can make a disk local without a change of any file, so all files are read again. */
  private static final Duration MAX_AGE = Duration.ofMinutes(2);

  private static final int MAX_PATH_LENGTH = 250;

  private final Path definitions;
  private final Path running;
  private final LocalDisks local;
  private Map<Path, ParsedFile> files = Map.of();
  private List<Listed> guests = List.of();
  private long version;
  private Instant allReadAt = Instant.EPOCH;

  /** The guest of a file; empty if the file describes none, or a process that has yet to run. */
  private record ParsedFile(Instant written, boolean isSettled, Optional<Listed> guest) {}

  /**
   * Reads nothing yet.
   *
   * @param running libvirt's directory of status files
   */
  public LibvirtGuestList(Path definitions, Path running, LocalDisks local) {
    this.definitions = definitions;
    this.running = running;
    this.local = local;
  }

  /** Returns one entry for each guest that is defined or has a process, sorted by name. */
  public List<Listed> read(Instant now) {
    long current = DirectoryChanges.versionOf(definitions) + DirectoryChanges.versionOf(running);
    if (!isWithin(MAX_AGE, allReadAt, now)) {
      allReadAt = now;
      files = Map.of();
    } else if (current == version && files.values().stream().allMatch(ParsedFile::isSettled)) {
      return guests;
    }
    version = current;
    Map<Path, ParsedFile> found = new HashMap<>();
    Map<String, Listed> byName = new TreeMap<>();
    for (Path directory : List.of(definitions, running)) {
      for (String name : LibvirtFiles.names(directory)) {
        Instant written = LibvirtFiles.written(directory, name).orElse(now);
        ParsedFile file = files.get(directory.resolve(name));
        if (file == null || !file.isSettled() || !file.written().equals(written)) {
          Optional<Listed> guest =
              directory.equals(running) ? process(name, written) : defined(name, written);
          file = new ParsedFile(written, !isWithin(SETTLING, written, now), guest);
        }
        found.put(directory.resolve(name), file);
        // QEMU's user can rename a status file, so a file counts only under its guest's name.
        file.guest().filter(it -> it.name().equals(name)).ifPresent(it -> byName.put(name, it));
      }
    }
    files = found;
    guests = List.copyOf(byName.values());
    return guests;
  }

  private static boolean isWithin(Duration time, Instant one, Instant other) {
    return Duration.between(one, other).abs().compareTo(time) < 0;
  }

  private Optional<Listed> defined(String name, Instant written) {
    return Domain.read(definitions, name).map(it -> describe(it, Activity.STOPPED, 0, written));
  }

  private Optional<Listed> process(String name, Instant written) {
    Instant started = LibvirtFiles.changed(running, name + ".pid").orElse(written);
    return DomainStatus.read(running, name)
        .filter(it -> !it.isStarting() && !it.hasEnded() && it.hasProcess())
        .map(it ->
            describe(
                it.domain(),
                it.isPaused() ? Activity.PAUSED : Activity.RUNNING,
                it.pid(),
                started));
  }

  private Listed describe(Domain domain, Activity activity, int pid, Instant since) {
    boolean isLocal = GuestDisks.isLocal(domain, local);
    List<String> disks = GuestDisks.leased(domain).stream().map(DomainDisk::path).toList();
    Protection protection = Protection.LEASES;
    if (!GuestDisks.unprotected(domain, local::declares).isEmpty()) {
      protection = Protection.MISSING;
    } else if (isLocal || (disks.isEmpty() && domain.unresolvedVolumes().isEmpty())) {
      protection = Protection.NOT_NEEDED;
    }
    return new Listed(
        domain.uuid(),
        domain.name(),
        activity,
        pid,
        since.truncatedTo(ChronoUnit.SECONDS),
        domain.memoryKiB() / 1024,
        protection,
        disks.stream()
            .filter(_ -> isLocal)
            .findFirst()
            .map(it -> it.substring(0, Math.min(it.length(), MAX_PATH_LENGTH))));
  }
}
