// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.ha.host.BackingFiles;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.libvirt.client.Bitmap;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.domain.Checkpoint;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Makes this host's {@link Checkpoint checkpoints} of each running guest agree with the bitmaps in
 * its images. After a crash, a failover or a move they differ, and then even a full backup fails
 * (docs/spec/libvirt-api.md). There are three repairs, and none of them loses a usable bitmap:
 *
 * <ul>
 *   <li>A checkpoint that lacks a bitmap is removed from libvirt's list.
 *   <li>A bitmap that no checkpoint names is removed if QEMU has found it inconsistent, because
 *       nobody can use it any more.
 *   <li>An intact bitmap of virtnbdbackup that no checkpoint names gets a checkpoint, so that the
 *       next full backup can free its name. Other intact bitmaps may not be libvirt's.
 * </ul>
 *
 * <p>Only the guest's own QEMU changes an image, which has the lease. One thread calls this class.
 * It blocks while libvirt or the storage does.
 */
final class CheckpointRepair {
  private static final Pattern OF_VIRTNBDBACKUP = Pattern.compile("virtnbdbackup\\.[0-9]{1,9}");
  private static final Duration RETRY_DELAY = Duration.ofMinutes(1);

  private final Libvirt libvirt;
  private final Function<String, Path> directoryOf;
  private final Consumer<String> log;
  private final Map<UUID, Comparison> last = new HashMap<>();

  /** What a guest's checkpoints were last compared for. A move brings them after the guest. */
  private record Inputs(int pid, List<DomainDisk> disks, Optional<Instant> checkpointsChanged) {}

  private record Comparison(Inputs inputs, Instant validUntil) {}

  /**
   * @param directoryOf gives the directory with the checkpoints of the named guest
   */
  CheckpointRepair(Libvirt libvirt, Function<String, Path> directoryOf, Consumer<String> log) {
    this.libvirt = libvirt;
    this.directoryOf = directoryOf;
    this.log = log;
  }

  /** Repairs the guests whose process, disks or checkpoints have changed since the last call. */
  void poll(List<DomainStatus> guests, Predicate<UUID> hasLeases, Instant now) {
    last.keySet()
        .retainAll(guests.stream().map(it -> it.domain().uuid()).collect(Collectors.toSet()));
    for (DomainStatus guest : guests) {
      UUID uuid = guest.domain().uuid();
      Path directory = directoryOf.apply(guest.domain().name());
      Optional<Instant> changed = GuestFiles.changed(directory);
      Inputs inputs = new Inputs(guest.pid(), guest.domain().disks(), changed);
      boolean isCompared =
          Optional.ofNullable(last.get(uuid))
              .filter(it -> it.inputs().equals(inputs) && now.isBefore(it.validUntil()))
              .isPresent();
      // The QEMU of a guest that has migrated here paused has not loaded its bitmaps yet.
      boolean isSettled = guest.isRunning() && !guest.hasJob() && !guest.hasBlockJob();
      if (isCompared || !isSettled || !hasLeases.test(uuid)) {
        continue;
      }
      try {
        repair(guest, directory, now);
        last.put(uuid, new Comparison(inputs, Instant.MAX));
      } catch (IOException e) {
        last.put(uuid, new Comparison(inputs, now.plus(RETRY_DELAY)));
        log.accept(
            "the checkpoints of guest %s cannot be compared with its bitmaps, which is tried again: %s"
                .formatted(guest.domain().name(), Reason.of(e)));
      }
    }
  }

  private void repair(DomainStatus guest, Path directory, Instant now) throws IOException {
    UUID uuid = guest.domain().uuid();
    List<Checkpoint> listed = Checkpoint.allIn(directory);
    // libvirt marks a guest as tainted for any command to its QEMU, so other guests get none.
    if (listed.isEmpty()
        && guest.domain().writableDisks().stream()
            .noneMatch(it -> BackingFiles.hasBitmaps(it.path()))) {
      return;
    }
    Map<String, String> drives =
        DomainXml.parse(guest.domainXml().getBytes(StandardCharsets.UTF_8))
            .map(DomainXml::writableDrivesByNode)
            .orElse(Map.of());
    Map<String, List<Bitmap>> byNode = libvirt.bitmaps(uuid);
    if (!byNode.keySet().containsAll(drives.keySet())) {
      throw new IOException("its disks have just changed");
    }
    if (!listed.equals(Checkpoint.allIn(directory))) {
      return; // A backup has just begun, and the change of the directory causes another call.
    }
    Map<String, List<Bitmap>> byDrive = new TreeMap<>();
    drives.forEach((node, drive) -> byDrive.put(drive, byNode.getOrDefault(node, List.of())));

    List<Checkpoint> kept = new ArrayList<>();
    for (Checkpoint checkpoint : listed) {
      if (hasAllBitmaps(checkpoint, byDrive)) {
        kept.add(checkpoint);
      } else {
        libvirt.forgetCheckpoint(uuid, checkpoint.name());
        report(guest, "checkpoint " + checkpoint.name() + " was dropped, as its bitmap is gone");
      }
    }
    List<Bitmap> broken = new ArrayList<>();
    Map<String, Map<String, String>> adopted = new TreeMap<>();
    byDrive.forEach((drive, bitmaps) -> {
      for (Bitmap bitmap : bitmaps) {
        String name = bitmap.name();
        if (kept.stream().anyMatch(it -> name.equals(it.bitmaps().get(drive)))) {
          continue;
        }
        if (bitmap.isInconsistent()) {
          broken.add(bitmap);
        } else if (OF_VIRTNBDBACKUP.matcher(name).matches()
            && kept.stream().noneMatch(it -> it.name().equals(name))) {
          adopted.computeIfAbsent(name, _ -> new TreeMap<>()).put(drive, name);
        }
      }
    });
    if (!broken.isEmpty()) {
      libvirt.removeBitmaps(uuid, broken);
      broken.forEach(it -> report(guest, "the broken bitmap " + it.name() + " was removed"));
    }
    for (Map.Entry<String, Map<String, String>> it : adopted.entrySet()) {
      libvirt.redefineCheckpoint(uuid, new Checkpoint(it.getKey(), it.getValue()).toXml(now));
      report(guest, "checkpoint " + it.getKey() + " was redefined for its bitmap");
    }
  }

  /** A drive that the guest no longer has does not count. */
  private static boolean hasAllBitmaps(Checkpoint checkpoint, Map<String, List<Bitmap>> byDrive) {
    return checkpoint.bitmaps().entrySet().stream()
        .filter(it -> byDrive.containsKey(it.getKey()))
        .allMatch(it ->
            byDrive.getOrDefault(it.getKey(), List.of()).stream()
                .anyMatch(bitmap -> bitmap.name().equals(it.getValue())));
  }

  private void report(DomainStatus guest, String change) {
    log.accept("guest " + guest.domain().name() + ": " + change.replaceAll("\\p{Cc}", "?"));
  }
}
