// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.LibvirtProcesses;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Refuses to restore a guest unless its {@link SavedMemory} can be shown to be newer than its disks
 * (docs/guide/libvirt.md, "Stale memory").
 *
 * <p>The leases of a disk show who has used it since the save, if their records reach back that
 * far. The modification time of the image also shows programs that take no lease, such as a revert
 * of the stopped guest. But it may be from a file server whose clock is ahead, so where the leases
 * are complete, it counts only if a time of the same clock confirms it.
 *
 * <p>All checks block on storage. Only one call may run at a time.
 */
final class RestoreCheck {
  /** The line of the guest's memo while {@link #isPending}. */
  private static final String PENDING = "may-be-restored\n";

  private final GuestServices services;
  private final Guest guest;
  private final DiskHistory history;

  /** The file that was found at the start of the process. */
  private Optional<SavedMemory> found = Optional.empty();

  /** Whether the start has not shown if the process boots, or is restored from an unknown file. */
  private boolean isPending;

  /** The leases that each image of a guest needs or has. */
  @FunctionalInterface
  interface Plans {
    Map<Wanted, List<Need>> get() throws LeaseFailure;
  }

  /** What one lease records of the use of its disk. */
  private record Records(Optional<LastWriter> writer, List<HolderNote> notes) {
    /** Whether the lease has existed since a time, so that it would show any later writer. */
    boolean reachBackTo(Instant time) {
      return writer.filter(it -> !it.since().isAfter(time)).isPresent()
          || notes.stream().anyMatch(note -> !isAfter(note, time));
    }

    /** A guest that has shared the lease may have written to the disk, or only read it. */
    boolean showSharerSince(Instant time) {
      return notes.stream()
          .anyMatch(it -> it.shared() && it.guest() && it.acquiredAt() >= time.getEpochSecond());
    }

    /** Whether a note, which has only whole seconds, leaves open if it is from before a time. */
    boolean isAmbiguousAt(Instant time) {
      return notes.stream()
          .anyMatch(it -> it.guestUuid().isEmpty() && it.acquiredAt() == time.getEpochSecond());
    }

    /** Commands and guests of the sanlock plugin leave only a holder's note, without a UUID. */
    Optional<HolderNote> otherOwnerSince(Instant time) {
      return notes.stream()
          .filter(note -> !note.shared() && note.guestUuid().isEmpty())
          .filter(note -> !note.holderName().equals(Claim.HOLDER) && isAfter(note, time))
          .findFirst();
    }

    private static boolean isAfter(HolderNote note, Instant time) {
      return Instant.ofEpochSecond(note.acquiredAt()).isAfter(time);
    }
  }

  RestoreCheck(GuestServices services, Guest guest, DiskHistory history, String memo) {
    this.services = services;
    this.guest = guest;
    this.history = history;
    this.isPending = memo.lines().anyMatch(PENDING.strip()::equals);
  }

  /** Returns the lines that the next daemon must find in the guest's memo. */
  String memo() {
    return isPending ? PENDING : "";
  }

  /**
   * Checks a new process before it takes its leases, which overwrites the notes of their former
   * holders.
   */
  void beforeLeases(GuestNeeds needs, Plans plans) throws LeaseFailure {
    found =
        services
            .files()
            .get(
                "the memory of " + guest,
                () -> SavedMemory.ofStart(guest, LibvirtProcesses.daemons()));
    isPending = found.filter(SavedMemory::isCertain).isEmpty();
    if (!isPending) {
      requireFresh(found.orElseThrow(), needs, plans.get());
    }
  }

  /** Checks a new process that has its leases, because it may have waited for another guest. */
  void afterLeases(Plans plans) throws LeaseFailure {
    if (isPending) {
      return;
    }
    for (Map.Entry<Wanted, List<Need>> plan : plans.get().entrySet()) {
      if (Planner.isImage(plan.getKey())) {
        var _ = requireNoLaterUser(found.orElseThrow(), plan.getValue());
      }
    }
  }

  /** Call this before libvirt is told that a new process is refused, for whatever reason. */
  void refused() {
    found.filter(SavedMemory::isCertain).ifPresent(SavedMemory::drainPipe);
  }

  /** Checks a process before its CPUs start, if it turns out only now that it was restored. */
  void beforeCpus(GuestNeeds needs, DomainStatus status, Plans plans) throws LeaseFailure {
    // A guest that is restored as paused keeps this reason until it is resumed.
    boolean isRestored =
        status.isRestored() || (status.isPaused() && status.reason().equals("migration"));
    if (isPending && isRestored && needs.wanted().values().stream().anyMatch(Planner::isImage)) {
      Optional<SavedMemory> memory = found;
      if (memory.isEmpty()) {
        memory = services.files().get("the memory of " + guest, () -> SavedMemory.managed(guest));
      }
      requireFresh(memory.orElseThrow(this::unknownFile), needs, plans.get());
    }
    cpusRun();
  }

  /** Notes that the guest's CPUs run in this process, so that nothing is left to check. */
  void cpusRun() {
    isPending = false;
  }

  private void requireFresh(SavedMemory memory, GuestNeeds needs, Map<Wanted, List<Need>> plans)
      throws LeaseFailure {
    // Other guests may write to a shareable disk at any time. But if the guest has no disk of its
    // own, only the shareable ones can show that it has run since.
    boolean hasOwnDisk = needs.exclusive().stream().anyMatch(Planner::isImage);
    List<String> unproven = new ArrayList<>();
    for (Wanted wanted : needs.wanted().values()) {
      if (!(wanted instanceof Wanted.Disk(String disk, boolean shared))) {
        continue;
      }
      List<Need> plan = plans.getOrDefault(wanted, List.of());
      List<Records> leases = requireNoLaterUser(memory, plan);
      boolean isShown = showAllUseSince(memory.written(), leases);
      boolean isAmbiguous = leases.stream().anyMatch(it -> it.isAmbiguousAt(memory.written()));
      if (shared && hasOwnDisk) {
        continue;
      }
      Optional<Instant> modified =
          services
              .files()
              .get(
                  "disk " + disk,
                  () ->
                      isShown && !isAmbiguous
                          ? modifiedWithoutLease(disk, plan.getFirst(), memory)
                          : modified(disk));
      if (modified.filter(memory.written()::isBefore).isPresent()) {
        throw stale(
            "disk %s was modified at %s".formatted(disk, DiskHistory.shown(modified.get())),
            memory);
      }
      // A device of a local guest has neither a time nor a lease that a later restore could use.
      // Nor could the lease of a stand-in ever show all writers of its storage.
      if (modified.isEmpty() && !isShown && !leases.isEmpty() && !NetworkDisks.isStandIn(disk)) {
        unproven.add(disk);
      }
    }
    if (!unproven.isEmpty()) {
      throw unproven(unproven, memory);
    }
  }

  /** Fails if one of the leases of a disk names a later user, and else returns their records. */
  private List<Records> requireNoLaterUser(SavedMemory memory, List<Need> leases)
      throws LeaseFailure {
    List<Records> all = new ArrayList<>();
    for (Need lease : leases) {
      Records records = new Records(history.read(lease), notes(lease));
      Instant now = services.world().clock().wallTime();
      Optional<String> user =
          records
              .writer()
              .filter(writer -> writer.since().isAfter(memory.written()))
              .map(DiskHistory::describe)
              .or(() ->
                  records
                      .otherOwnerSince(memory.written())
                      .map(note -> note.describe(now, ZoneId.systemDefault())));
      if (user.isPresent()) {
        throw stale(lease.described() + " was in use by " + user.get(), memory);
      }
      all.add(records);
    }
    return all;
  }

  private List<HolderNote> notes(Need lease) throws LeaseFailure {
    try {
      return services.manager().leases().notes(lease.where());
    } catch (LeaseException e) {
      Refusals.requireAnswer(lease.described(), e);
      return List.of();
    }
  }

  /**
   * Whether the leases of a disk would name every writer since a time.
   *
   * @param leases the first is the lease of the disk's path
   */
  private static boolean showAllUseSince(Instant time, List<Records> leases) {
    if (leases.isEmpty() || leases.stream().anyMatch(it -> it.showSharerSince(time))) {
      return false;
    }
    // A save that has left no mark may be from a version that took only the lease of the path.
    boolean isMarked = leases.getFirst().writer().filter(LastWriter::saved).isPresent();
    return isMarked
        ? leases.stream().allMatch(it -> it.reachBackTo(time))
        : leases.getFirst().reachBackTo(time);
  }

  /**
   * When an image was last written to, if that may have been without its lease. The release of a
   * lease follows its holder's last write, so an image that is older than its lease file has not
   * changed since. Empty if neither that file nor the memory is dated by the image's clock.
   */
  private static Optional<Instant> modifiedWithoutLease(
      String disk, Need lease, SavedMemory memory) {
    String leaseFile = lease.where().disks().getFirst().path();
    Optional<Instant> modified = modified(disk);
    if (modified.isPresent() && isOnOneFileSystem(disk, leaseFile)) {
      return modified.filter(time -> modified(leaseFile).filter(time::isAfter).isPresent());
    }
    return modified.filter(_ -> isOnOneFileSystem(disk, memory.file().toString()));
  }

  private static boolean isOnOneFileSystem(String one, String other) {
    try {
      return Files.getAttribute(Path.of(one), "unix:dev")
          .equals(Files.getAttribute(Path.of(other), "unix:dev"));
    } catch (IOException e) {
      return false; // A lease on a device has no file.
    }
  }

  /** When an image was last written to; empty unless it is a regular file. */
  private static Optional<Instant> modified(String disk) {
    if (NetworkDisks.is(disk) || !Files.isRegularFile(Path.of(disk))) {
      return Optional.empty();
    }
    Path image = Path.of(disk);
    try {
      try {
        Files.newByteChannel(image).close(); // An NFS client then drops its cached attributes.
      } catch (AccessDeniedException e) {
        // With root_squash, root may read only the attributes.
      }
      return Optional.of(Files.getLastModifiedTime(image).toInstant());
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  // ---- refusals ----

  private LeaseFailure stale(String use, SavedMemory memory) {
    return new LeaseFailure(
        LeaseFailure.Kind.BUSY,
        ("%s, after the memory of guest %s was saved (%s): that memory state is stale, and would"
                + " damage the disk; %s. If the disk has exactly the data that it had then, run"
                + " this and try again: touch %s")
            .formatted(
                use,
                guest.name(),
                DiskHistory.shown(memory.written()),
                howToBoot(),
                ShellWord.of(memory.file().toString())));
  }

  /** The run leaves its note in the leases, which then reach back to the new time of the file. */
  private LeaseFailure unproven(List<String> disks, SavedMemory memory) {
    return LeaseFailure.unavailable(
        ("the leases of disk %s do not show whether it was written to after the memory of guest %s"
                + " was saved (%s), so that memory state may be stale, and would then damage the"
                + " disk; %s. Only if you know that nothing has written to it, run this and try"
                + " again: leasehold run --lease-dir %s --disk %s -- touch %s")
            .formatted(
                disks.getFirst(),
                guest.name(),
                DiskHistory.shown(memory.written()),
                howToBoot(),
                ShellWord.of(services.config().store().path()),
                String.join(" --disk ", disks.stream().map(ShellWord::of).toList()),
                ShellWord.of(memory.file().toString())));
  }

  private LeaseFailure unknownFile() {
    return LeaseFailure.unavailable(
        ("the file that guest %s is restored from cannot be found, so its memory state may be"
                + " stale, and would then damage its disks. If the guest is paused, destroy it."
                + " Then restore it from a regular file, without --bypass-cache; or, %s")
            .formatted(guest.name(), howToBoot()));
  }

  private String howToBoot() {
    return "to discard it and boot the guest: virsh start --force-boot "
        + ShellWord.of(guest.name());
  }
}
