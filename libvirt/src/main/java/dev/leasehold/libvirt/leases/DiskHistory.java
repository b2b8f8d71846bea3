// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.libvirt.domain.DomainStatus.Operation;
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
 * lease keeps two guests from using a disk at the same time. This class writes those records, and
 * keeps a guest from starting by a definition from before a snapshot (docs/guide/libvirt.md).
 * {@link RestoreCheck} and {@link StaleMemory} judge a guest's memory by them.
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

  /** The last change that was made to the record in each lease. */
  private final Map<ResourceId, Change> made = new ConcurrentHashMap<>();

  /** The record that each lease is known to have, in case its file is removed. */
  private final Map<ResourceId, LastWriter> known = new ConcurrentHashMap<>();

  /** The leases whose records have named this very process. */
  private final Set<ResourceId> written = ConcurrentHashMap.newKeySet();

  /** Whether no record can name this process yet, so that its first records need no read. */
  private volatile boolean isUnrecorded;

  DiskHistory(GuestServices services, Guest guest, HolderId holder, ProcessId process) {
    this.services = services;
    this.manager = services.manager();
    this.guest = guest;
    this.holder = holder;
    this.process = process;
  }

  /**
   * Notes that this daemon has seen the process start. No lease can name it as its last writer yet,
   * so the first records are written without being read.
   */
  void processStarts() {
    isUnrecorded = true;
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
                + " guests, whose outdated definitions are then not refused any more"
            : ": mv -n %s %s"
                .formatted(ShellWord.of(overlay), ShellWord.of(overlay + ".discarded")));
  }

  /** Whether the record of a lease's disk has named this very process. Does not block. */
  boolean hasRecordedItself(Need lease) {
    return written.contains(lease.id());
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

  static String shown(Instant time) {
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
    Instant now = services.world().clock().wallTime();
    for (Wanted wanted : needs.listed().values()) {
      Optional<Change> change = change(wanted, needs, writes);
      if (change.isEmpty()) {
        continue;
      }
      // Every lease gets the record, because another path of the image leads to only some of them.
      for (Need lease : leases.heldFor(wanted)) {
        if (!isMade(change.get(), lease)) {
          List<Runnable> jobs = wanted instanceof Wanted.Backing ? ofBackingFiles : ofDisks;
          jobs.add(() -> isDone.compareAndSet(true, make(change.orElseThrow(), lease, now)));
        }
      }
    }
    services.world().tasks().runAll("records of " + guest, ofBackingFiles);
    services.world().tasks().runAll("records of " + guest, ofDisks);
    if (writes) {
      isUnrecorded = false;
    }
    return isDone.get();
  }

  /**
   * What the record of an image is to say.
   *
   * @param overlay empty if the image is no backing file of the guest
   * @param runs whether this process runs on the image. If not, the record is changed only if it is
   *     this guest's already, so the records of templates are left alone
   * @param saves whether libvirt is saving the guest's memory
   */
  private record Change(String overlay, boolean runs, boolean saves) {}

  private static Optional<Change> change(Wanted wanted, GuestNeeds needs, boolean writes) {
    return switch (wanted) {
      // The base of a commit is written to, but stays the backing file of the guest's overlay.
      case Wanted.Disk(String path, boolean shared) when !shared && !needs.isBackingFile(path) ->
          Optional.of(new Change("", writes, needs.is(Operation.SAVE)));
      case Wanted.Backing(_, Wanted.Disk disk) when Planner.isLasting(disk) ->
          Optional.of(new Change(disk.path(), false, false));
      default -> Optional.empty();
    };
  }

  private boolean isMade(Change change, Need lease) {
    Change last = made.get(lease.id());
    return last != null
        && last.overlay().equals(change.overlay())
        && last.saves() == change.saves()
        && (!change.runs() || written.contains(lease.id()));
  }

  /** Applies a change to a record, and returns whether the record is up to date now. */
  private boolean make(Change change, Need lease, Instant now) {
    try {
      Optional<LastWriter> last =
          change.runs() && isUnrecorded
              ? Optional.empty()
              : manager.leases().lastWriter(lease.where());
      Optional<LastWriter> base = last.or(() -> Optional.ofNullable(known.get(lease.id())));
      Optional<LastWriter> next =
          change.runs()
              ? base.filter(this::isOwn).or(() -> Optional.of(thisProcess(now)))
              : base.filter(writer -> writer.guest().equals(guest.uuid()));
      // The saved memory of an earlier process stays valid until this process runs.
      next =
          next.map(it ->
              it.withOverlay(change.overlay())
                  .withSaved(change.saves() || (it.saved() && !isOwn(it))));
      if (next.isPresent() && !next.equals(last)) {
        manager.leases().setLastWriter(holder, lease.id(), next.get());
      }
      if (change.runs()) {
        written.add(lease.id());
      }
      next.ifPresent(it -> known.put(lease.id(), it));
      made.put(lease.id(), change);
      return true;
    } catch (LeaseException e) {
      services.log().debug(guest + ": the record of " + lease.described() + ": " + e.detail());
      return false;
    }
  }

  /** Has the next {@link #update} write the record of a lease again, because it has a new file. */
  void recordAgain(ResourceId lease) {
    made.remove(lease);
  }

  private LastWriter thisProcess(Instant since) {
    return new LastWriter(
        guest.uuid(),
        guest.name(),
        services.config().hostName().orElseGet(HostName::current),
        process.pid(),
        process.startTicks(),
        since,
        "");
  }

  /**
   * Called before the guest releases the lease of an image, after which other guests may change its
   * record.
   */
  void leave(Wanted wanted, Need lease, GuestNeeds needs) {
    // If the guest keeps the disk but no longer uses the backing file, a block job has made the
    // disk independent of that file.
    if (wanted instanceof Wanted.Backing(_, Wanted.Disk disk)
        && needs.wanted().containsKey(disk.key())) {
      boolean _ = make(new Change("", false, false), lease, services.world().clock().wallTime());
    }
    made.remove(lease.id());
    written.remove(lease.id());
    known.remove(lease.id());
  }
}
