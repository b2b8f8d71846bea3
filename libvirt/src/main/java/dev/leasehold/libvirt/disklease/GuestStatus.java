// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.libvirt.cleanup.KnownDisks;
import dev.leasehold.libvirt.cleanup.KnownDisks.GuestDisk;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * What libvirt has noted of a guest with a process on this host (docs/spec/libvirt-lockd.md 7.4):
 * which images its disks consist of, as QEMU uses them, and what is being done with it. It lies in
 * memory, so it can be read while the storage of the images hangs.
 *
 * @param disks with the images below them; the target of a block job is one of them
 * @param phase what is being done with the guest
 * @param blockJob whether a block job runs
 */
record GuestStatus(List<GuestDisk> disks, Phase phase, boolean blockJob) {
  private static final Pattern STARTS = Pattern.compile("<job [^>]*async='start'");

  private static final Pattern HAS_MEMORY = Pattern.compile("<domstatus [^>]*reason='migration'");
  private static final Pattern BLOCK_JOB = Pattern.compile("<blockjobs [^>]*active='yes'");

  /** What is being done with a guest while libvirt asks for its leases. */
  enum Phase {
    /** It boots. */
    STARTS,
    /** It goes on with memory from a file. */
    RESTORED,
    /** It moves to this host or from it. */
    MIGRATES,
    /** It has run before, or waits for its first instruction. */
    RUNS
  }

  /** When libvirt has changed it last, if there is one. */
  static Optional<FileTime> changed(Path directory, Guest guest) {
    try {
      return Optional.of(Files.getLastModifiedTime(directory.resolve(guest.name() + ".xml")));
    } catch (IOException | InvalidPathException e) {
      return Optional.empty();
    }
  }

  /** As it is now; empty if there is none, or it is that of another guest. */
  static Optional<GuestStatus> read(Path directory, Guest guest) {
    try {
      String text = Files.readString(directory.resolve(guest.name() + ".xml"));
      return text.contains("<uuid>" + guest.uuid() + "</uuid>")
          ? Optional.of(of(text, directory))
          : Optional.empty();
    } catch (IOException | InvalidPathException e) {
      return Optional.empty();
    }
  }

  private static GuestStatus of(String text, Path directory) {
    Phase phase =
        KnownDisks.migrates(text)
            ? Phase.MIGRATES
            : !STARTS.matcher(text).find()
                ? Phase.RUNS
                : HAS_MEMORY.matcher(text).find() ? Phase.RESTORED : Phase.STARTS;
    return new GuestStatus(
        KnownDisks.disks(text, directory), phase, BLOCK_JOB.matcher(text).find());
  }

  /** The disk of this path, if the guest has it: one that is being plugged in is not there yet. */
  Optional<GuestDisk> disk(String path) {
    return disks.stream().filter(disk -> disk.path().equals(path)).findFirst();
  }

  /** Whether it is only the image below a disk: what was committed into it is done. */
  boolean isOnlyBelow(String path) {
    return !blockJob
        && disk(path).isEmpty()
        && disks.stream().anyMatch(disk -> disk.below().contains(path));
  }
}
