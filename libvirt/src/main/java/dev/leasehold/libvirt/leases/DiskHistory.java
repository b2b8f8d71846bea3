// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.linux.HostName;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ShellWord;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * What has happened to the disks of one guest, by the {@link LastWriter} records in their leases. A
 * lease keeps two guests from using a disk at the same time. This class keeps a guest from using a
 * disk that another process has changed: with saved memory that is stale, or by a definition from
 * before a snapshot (docs/guide/libvirt.md).
 *
 * <p>All methods block on storage. Only one call may run at a time.
 */
final class DiskHistory {
  private static final DateTimeFormatter TIME =
      DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss", Locale.ROOT);

  private final GuestServices services;
  private final LeaseManager manager;
  private final Guest guest;
  private final HolderId holder;
  private final ProcessId process;

  /** The overlay that each image's record is known to name; empty for a disk of the guest. */
  private final Map<String, String> recorded = new ConcurrentHashMap<>();

  /** The record that each image is known to have, in case the file of its lease is removed. */
  private final Map<String, LastWriter> known = new ConcurrentHashMap<>();

  /** The images whose records have named this very process. */
  private final Set<String> written = ConcurrentHashMap.newKeySet();

  DiskHistory(GuestServices services, Guest guest, HolderId holder, ProcessId process) {
    this.services = services;
    this.manager = services.manager();
    this.guest = guest;
    this.holder = holder;
    this.process = process;
  }

  /**
   * The record in a lease; empty if there is none.
   *
   * @throws LeaseFailure if the storage does not answer
   */
  Optional<LastWriter> read(Need lease) throws LeaseFailure {
    try {
      return manager.leases().lastWriter(lease.where());
    } catch (LeaseException e) {
      Refusals.requireAnswer(lease.described(), e);
      return Optional.empty();
    }
  }

  // ---- checks before a lease is taken ----

  /** Refuses a start that would write to the backing file of the guest's own newer image. */
  void requireCurrentDefinition(String disk, Need lease, Optional<LastWriter> last)
      throws LeaseFailure {
    String overlay =
        last.filter(writer -> writer.guest().equals(guest.uuid()))
            .map(LastWriter::overlay)
            .orElse("");
    if (!overlay.isEmpty()
        && services.files().get("disk " + overlay, () -> DomainDisk.mayExist(overlay))) {
      throw LeaseFailure.unavailable(
          ("the definition of guest %1$s on this host is older than its disks: it names %2$s, but"
                  + " the guest has switched to %3$s, which is based on that image and would be"
                  + " destroyed. Put %3$s into the definition, with its format and without a"
                  + " <backingStore> (virsh edit %4$s). %5$s")
              .formatted(
                  guest.name(),
                  disk,
                  overlay,
                  ShellWord.of(guest.name()),
                  wayBack(overlay, lease)));
    }
  }

  /**
   * Says how to give an overlay up, unless its guest may be running on it. That guest holds a share
   * of the lease of the image below.
   */
  private String wayBack(String overlay, Need below) {
    boolean isFree;
    try {
      isFree = manager.leases().readOwners(below.where()).owners().isEmpty();
    } catch (LeaseException e) {
      isFree = false;
    }
    if (!isFree) {
      return "The guest may be running on it; see \"leasehold why %s\""
          .formatted(ShellWord.of(guest.name()));
    }
    return "To discard all that the guest has written since that snapshot, run instead"
        + (NetworkDisks.is(overlay)
            ? " \"leasehold cleanup --older-than 0\". That removes the leases of all stopped"
                + " guests, whose outdated definitions and saved memory are then not refused any"
                + " more"
            : ": mv -n %s %s"
                .formatted(ShellWord.of(overlay), ShellWord.of(overlay + ".discarded")));
  }

  /**
   * Refuses a restore from a {@code managedsave} file that is older than the last use of a disk.
   * This check is for a process that did not have the file open itself at its start: with {@code
   * --bypass-cache} a helper process reads it.
   */
  void requireFreshManagedSave(GuestNeeds needs, GuestLeases leases) throws LeaseFailure {
    Optional<SavedMemory> saved =
        services.files().get("the memory of " + guest, () -> SavedMemory.managed(guest));
    if (saved.isEmpty()) {
      services
          .log()
          .warn(
              guest
                  + " is restored from a file that is not known here: if somebody else has used its"
                  + " disks since it was saved, its memory state is stale, so stop it and boot it"
                  + " again");
      return;
    }
    for (Wanted wanted : needs.exclusive()) {
      for (Need lease : leases.heldFor(wanted)) {
        requireUnchangedSince(saved.get(), lease, read(lease));
      }
    }
  }

  /** Refuses a restore if a guest or a command has used the disk since the memory was saved. */
  void requireUnchangedSince(SavedMemory memory, Need lease, Optional<LastWriter> last)
      throws LeaseFailure {
    Optional<String> user =
        last.filter(writer -> writer.since().isAfter(memory.written())).map(DiskHistory::describe);
    if (user.isEmpty()) {
      user = otherHolderSince(memory.written(), lease);
    }
    if (user.isPresent()) {
      throw new LeaseFailure(
          LeaseFailure.Kind.BUSY,
          ("%s was in use by %s, after the memory of guest %s was saved (%s): that memory state is"
               + " stale, and would damage the disk; to discard it and boot the guest: virsh start"
               + " --force-boot %s. If you have put the disk back to what it was then, restore a"
               + " copy of %s")
              .formatted(
                  lease.described(),
                  user.get(),
                  guest.name(),
                  shown(memory.written()),
                  ShellWord.of(guest.name()),
                  memory.file()));
    }
  }

  /**
   * Finds another holder that has had the lease since a time. Commands and guests of the sanlock
   * plugin leave only a holder's note, without a UUID.
   */
  private Optional<String> otherHolderSince(Instant time, Need lease) throws LeaseFailure {
    try {
      return manager.leases().notes(lease.where()).stream()
          .filter(note -> !note.shared() && note.guestUuid().isEmpty())
          .filter(note -> !note.holderName().equals(Claim.HOLDER))
          .filter(note -> Instant.ofEpochSecond(note.acquiredAt()).isAfter(time))
          .findFirst()
          .map(note -> note.describe(services.world().clock().wallTime(), ZoneId.systemDefault()));
    } catch (LeaseException e) {
      Refusals.requireAnswer(lease.described(), e);
      return Optional.empty();
    }
  }

  /** Whether the record of a lease's disk has named this very process. Does not block. */
  boolean hasRecordedItself(Need lease) {
    return lease.disk().filter(written::contains).isPresent();
  }

  boolean isOwn(LastWriter writer) {
    return writer.guest().equals(guest.uuid())
        && writer.pid() == process.pid()
        && writer.pidStart() == process.startTicks();
  }

  static String describe(LastWriter writer) {
    return "guest %s (pid %s) on host %s since %s"
        .formatted(
            writer.guestName(),
            writer.pid(),
            HostNames.displayName(writer.hostName()),
            shown(writer.since()));
  }

  private static String shown(Instant time) {
    return TIME.format(time.atZone(ZoneId.systemDefault()));
  }

  // ---- records, written while the guest holds the lease ----

  /**
   * Brings the records in the leases of the guest's images up to date. The backing files come
   * first, because the process may exit at any moment. A recovery takes an overlay that has a
   * writer, and that the image below does not name, for a file from after the backup.
   *
   * @param writes whether this process is to be recorded as the writer of the guest's disks
   * @return false if a record could not be written; the guest runs all the same
   */
  boolean update(GuestNeeds needs, GuestLeases leases, boolean writes) {
    List<Runnable> ofBackingFiles = new ArrayList<>();
    List<Runnable> ofDisks = new ArrayList<>();
    AtomicBoolean isDone = new AtomicBoolean(true);
    for (Wanted wanted : needs.listed().values()) {
      Optional<Change> change = change(wanted, needs, writes).filter(it -> !isMade(it));
      Optional<Need> lease = change.flatMap(_ -> leases.heldFor(wanted).stream().findFirst());
      if (lease.isPresent()) {
        List<Runnable> jobs = wanted instanceof Wanted.Backing ? ofBackingFiles : ofDisks;
        jobs.add(() -> isDone.compareAndSet(true, make(change.orElseThrow(), lease.get())));
      }
    }
    services.world().tasks().runAll("records of " + guest, ofBackingFiles);
    services.world().tasks().runAll("records of " + guest, ofDisks);
    return isDone.get();
  }

  /**
   * What the record of an image is to say.
   *
   * @param overlay empty if the image is no backing file of the guest
   * @param runs whether this process runs on the image. If not, the record is changed only if it is
   *     this guest's already, so the records of templates are left alone
   */
  private record Change(String image, String overlay, boolean runs) {}

  private static Optional<Change> change(Wanted wanted, GuestNeeds needs, boolean writes) {
    return switch (wanted) {
      // The base of a commit is written to, but stays the backing file of the guest's overlay.
      case Wanted.Disk(String path, boolean shared) when !shared && !needs.isBackingFile(path) ->
          Optional.of(new Change(path, "", writes));
      case Wanted.Backing(String path, Wanted.Disk disk) when Planner.isLasting(disk) ->
          Optional.of(new Change(path, disk.path(), false));
      default -> Optional.empty();
    };
  }

  private boolean isMade(Change change) {
    return change.overlay().equals(recorded.get(change.image()))
        && (!change.runs() || written.contains(change.image()));
  }

  /** Applies a change to a record, and returns whether the record is up to date now. */
  private boolean make(Change change, Need lease) {
    try {
      Optional<LastWriter> last = manager.leases().lastWriter(lease.where());
      Optional<LastWriter> base = last.or(() -> Optional.ofNullable(known.get(change.image())));
      Optional<LastWriter> next =
          change.runs()
              ? base.filter(this::isOwn).or(() -> Optional.of(thisProcess()))
              : base.filter(writer -> writer.guest().equals(guest.uuid()));
      next = next.map(writer -> writer.withOverlay(change.overlay()));
      if (next.isPresent() && !next.equals(last)) {
        manager.leases().setLastWriter(holder, lease.id(), next.get());
      }
      if (change.runs()) {
        written.add(change.image());
      }
      next.ifPresent(it -> known.put(change.image(), it));
      recorded.put(change.image(), change.overlay());
      return true;
    } catch (LeaseException e) {
      services.log().debug(guest + ": the record of disk " + change.image() + ": " + e.detail());
      return false;
    }
  }

  /**
   * Has the next {@link #update} write the record of an image again, because its lease has a new
   * file.
   */
  void recordAgain(String image) {
    recorded.remove(image);
  }

  private LastWriter thisProcess() {
    return new LastWriter(
        guest.uuid(),
        guest.name(),
        services.config().hostName().orElseGet(HostName::current),
        process.pid(),
        process.startTicks(),
        services.world().clock().wallTime(),
        "");
  }

  /**
   * Called before the guest releases the lease of an image, after which other guests may change its
   * record.
   */
  void leave(Wanted wanted, Need lease, GuestNeeds needs) {
    // If the guest keeps the disk but no longer uses the backing file, a block job has made the
    // disk independent of that file.
    if (wanted instanceof Wanted.Backing(String path, Wanted.Disk disk)
        && needs.wanted().containsKey(disk.key())) {
      boolean _ = make(new Change(path, "", false), lease);
    }
    lease.disk().ifPresent(recorded::remove);
    lease.disk().ifPresent(written::remove);
    lease.disk().ifPresent(known::remove);
  }
}
