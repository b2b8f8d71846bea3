// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestStore;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.stream.Stream;

/**
 * The restarts that this host has asked libvirt for, and whose guests have not got their leases
 * yet. libvirt continues a start that nobody waits for, so a restart outlasts both its deadline and
 * its daemon. Without this list it would then count as a start by hand, and could start a guest
 * that an administrator has since stopped on another host. Thread-safe.
 */
final class BegunRestarts {
  /** For this long after a daemon has given up or ended, libvirt may still carry out its start. */
  static final Duration LATE_START = Duration.ofMinutes(10);

  /**
   * The restarts of one guest.
   *
   * @param record the record from which the latest one was begun
   * @param isAwaited whether this daemon waits for the answer to the latest one
   * @param givenUpAt when a restart was last left without an answer
   */
  private record Begun(GuestRecord record, boolean isAwaited, Optional<Long> givenUpAt) {}

  private final Path directory;
  private final LongSupplier nanos;
  private final Consumer<String> warn;
  private final Map<UUID, Begun> begun = new HashMap<>();

  /**
   * Takes over the restarts of the previous daemon.
   *
   * @param directory keeps the restarts for the next daemon, and is empty after a boot
   * @param nanos a clock that never jumps
   */
  BegunRestarts(Path directory, LongSupplier nanos, Consumer<String> warn) throws IOException {
    this.directory = directory;
    this.nanos = nanos;
    this.warn = warn;
    for (Path file : filesIn(directory)) {
      try {
        GuestRecord record = GuestStore.decode(Files.readAllBytes(file));
        begun.put(record.uuid(), new Begun(record, false, Optional.of(nanos.getAsLong())));
      } catch (IOException e) {
        warn.accept("%s is ignored: %s".formatted(file, Reason.of(e)));
      }
    }
  }

  private static List<Path> filesIn(Path directory) throws IOException {
    try (Stream<Path> files = Files.list(directory)) {
      return files.toList();
    } catch (NoSuchFileException e) {
      return List.of();
    }
  }

  /** Notes that the next start of a guest is its restart from this record. */
  synchronized void add(GuestRecord record) {
    Optional<Long> earlier =
        Optional.ofNullable(begun.get(record.uuid())).flatMap(Begun::givenUpAt);
    begun.put(record.uuid(), new Begun(record, true, earlier));
    try {
      Files.createDirectories(directory);
      AtomicFile.replace(fileOf(record.uuid()), GuestStore.encode(record), 0600);
    } catch (IOException e) {
      // Only the next daemon needs the file, and a full /run must not end the failover.
      warn.accept("%s cannot be written: %s".formatted(fileOf(record.uuid()), Reason.of(e)));
    }
  }

  /** Limits an awaited restart to {@link #LATE_START} from now, because it has got no answer. */
  synchronized void giveUp(UUID guest) {
    Optional<Long> now = Optional.of(nanos.getAsLong());
    begun.computeIfPresent(
        guest, (_, it) -> it.isAwaited() ? new Begun(it.record(), false, now) : it);
  }

  /** Notes that libvirt has refused a restart, perhaps because an earlier one still hangs. */
  synchronized void refused(UUID guest) {
    Begun it = begun.get(guest);
    if (it != null && it.givenUpAt().isPresent()) {
      begun.put(guest, new Begun(it.record(), false, it.givenUpAt()));
    } else {
      remove(guest);
    }
  }

  /** Returns the record from which a guest is being restarted. */
  synchronized Optional<GuestRecord> of(UUID guest) {
    return Optional.ofNullable(begun.get(guest)).map(Begun::record);
  }

  boolean has(UUID guest) {
    return of(guest).isPresent();
  }

  /** Forgets the restarts of a guest that has got its leases, or has been denied them. */
  synchronized void remove(UUID guest) {
    if (begun.remove(guest) != null) {
      try {
        Files.deleteIfExists(fileOf(guest));
      } catch (IOException e) {
        warn.accept("%s cannot be removed: %s".formatted(fileOf(guest), Reason.of(e)));
      }
    }
  }

  /** Forgets the restarts that were given up more than {@link #LATE_START} ago. */
  synchronized void removeOld() {
    long now = nanos.getAsLong();
    begun.values().stream()
        .filter(it -> !it.isAwaited())
        .filter(it -> it.givenUpAt().filter(at -> now - at > LATE_START.toNanos()).isPresent())
        .map(it -> it.record().uuid())
        .toList()
        .forEach(this::remove);
  }

  private Path fileOf(UUID guest) {
    return directory.resolve(guest.toString());
  }
}
