// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.GrantedLease;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.linux.HostName;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ShellWord;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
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
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * What has happened to the disks of one guest, by the {@link LastWriter} records in their leases. A
 * lease keeps two guests from using a disk at the same time. This class keeps a guest from using a
 * disk that another process has changed: with stale memory state, or by a definition from before a
 * snapshot (docs/guide/libvirt.md).
 *
 * <p>All methods block on storage. Only one call may run at a time.
 */
final class DiskHistory {
  private static final DateTimeFormatter TIME =
      DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss", Locale.ROOT);

  /** A line of {@link #memo}. */
  private static final Pattern ARRIVAL = Pattern.compile("(?m)^arrival (\\S+) (\\d{1,18})$");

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

  /**
   * The last writer of each lease at the moment when this process offered its leases to the
   * destination of a migration. Filled only if the guest has never run in this process.
   */
  private final Map<ResourceId, LastWriter> beforeOffer = new ConcurrentHashMap<>();

  /** The version of each lease that the source had when the migration to this process began. */
  private final Map<String, Long> atArrival = new ConcurrentHashMap<>();

  DiskHistory(
      GuestServices services, Guest guest, HolderId holder, ProcessId process, String memo) {
    this.services = services;
    this.manager = services.manager();
    this.guest = guest;
    this.holder = holder;
    this.process = process;
    ARRIVAL
        .matcher(memo)
        .results()
        .forEach(it -> atArrival.put(it.group(1), Long.valueOf(it.group(2))));
  }

  /** Returns the lines that the next daemon must find in the guest's memo. */
  String memo() {
    return atArrival.entrySet().stream()
        .map(it -> "arrival " + it.getKey() + " " + it.getValue() + "\n")
        .collect(Collectors.joining());
  }

  private static String keyOf(ResourceId lease) {
    return URLEncoder.encode(lease.toString(), StandardCharsets.UTF_8);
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

  /**
   * Refuses a paused process that has been without a disk's lease, if another process has run on
   * the disk meanwhile. The paused process can be the source of a migration, or a guest from before
   * the setup.
   */
  void requireNoLaterWriter(Need lease) throws LeaseFailure {
    Optional<LastWriter> last = read(lease);
    Instant started =
        ProcessHandle.of(process.pid()).flatMap(it -> it.info().startInstant()).orElse(Instant.MAX);
    boolean wasOwn = lease.disk().filter(written::contains).isPresent();
    boolean hasChanged =
        Optional.ofNullable(beforeOffer.get(lease.id()))
            .filter(before -> !last.map(it -> it.withOverlay("")).equals(Optional.of(before)))
            .isPresent();
    if (last.isPresent()
        && !isOwn(last.get())
        && (wasOwn || hasChanged || last.get().since().isAfter(started))) {
      throw new LeaseFailure(
          LeaseFailure.Kind.BUSY,
          ("%s was in use by %s, while guest %s was paused here without its lease: the memory state"
                  + " of this copy is stale, and would damage the disk. End it with kill -9 %s, and"
                  + " not with virsh destroy, which lets QEMU write to the disk")
              .formatted(lease.described(), describe(last.get()), guest.name(), guest.pid()));
    }
  }

  /**
   * Prepares {@link #requireNoOwnerSinceArrival} for leases that the source of a migration holds.
   */
  void noteArrival(List<Need> leases) throws LeaseFailure {
    for (Need lease : leases) {
      try {
        atArrival.put(keyOf(lease.id()), manager.leases().readResource(lease.where()).lver());
      } catch (LeaseException e) {
        Refusals.requireAnswer(lease.described(), e);
      }
    }
  }

  /**
   * Refuses the destination of a migration if a lease was granted exclusively between the beginning
   * of the migration and this process's share, as to a source that has resumed and ended since. In
   * an ordinary migration no version lies between the two, and nothing is read.
   */
  void requireNoOwnerSinceArrival(List<GrantedLease> granted) throws LeaseFailure {
    for (GrantedLease lease : granted) {
      long before = atArrival.getOrDefault(keyOf(lease.where().id()), lease.lver());
      try {
        if (lease.lver() > before + 1
            && manager.leases().notes(lease.where()).stream()
                .anyMatch(it -> !it.shared() && it.lver() > before && it.lver() < lease.lver())) {
          throw LeaseFailure.unavailable(
              ("a disk of guest %s was taken back during its migration, so the migrated memory"
                      + " state may be stale; see \"leasehold why %s\"")
                  .formatted(guest.name(), ShellWord.of(guest.name())));
        }
      } catch (LeaseException e) {
        throw Refusals.of("lease " + lease.where().id(), e);
      }
    }
  }

  private boolean isOwn(LastWriter writer) {
    return writer.guest().equals(guest.uuid())
        && writer.pid() == process.pid()
        && writer.pidStart() == process.startTicks();
  }

  private static String describe(LastWriter writer) {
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
   * Brings the records in the leases of the guest's images up to date.
   *
   * @param writes whether this process is to be recorded as the writer of the guest's disks
   * @return false if a record could not be written; the guest runs all the same
   */
  boolean update(GuestNeeds needs, GuestLeases leases, boolean writes) {
    List<Runnable> jobs = new ArrayList<>();
    AtomicBoolean isDone = new AtomicBoolean(true);
    for (Wanted wanted : needs.listed().values()) {
      Optional<Change> change = change(wanted, needs, writes).filter(it -> !isMade(it));
      Optional<Need> lease = change.flatMap(_ -> leases.heldFor(wanted).stream().findFirst());
      if (lease.isPresent()) {
        jobs.add(
            () -> {
              if (!make(change.orElseThrow(), lease.get())) {
                isDone.set(false);
              }
            });
      }
    }
    services.world().tasks().runAll("records of " + guest, jobs);
    return isDone.get();
  }

  /**
   * Prepares {@link #requireNoLaterWriter} before the process offers its leases to the destination
   * of a migration. If a record changes after this, the guest has run in another process.
   *
   * @param hasRun false for a process that has arrived paused and leaves paused. It must not become
   *     the last writer, because its host's file does not have the guest's UEFI variables
   */
  void beforeOffer(GuestNeeds needs, GuestLeases leases, boolean hasRun) throws LeaseFailure {
    if (hasRun) {
      boolean _ = update(needs, leases, true);
      return;
    }
    for (Wanted wanted : needs.exclusive()) {
      for (Need lease : leases.heldFor(wanted)) {
        if (!beforeOffer.containsKey(lease.id())) {
          read(lease).ifPresent(last -> beforeOffer.put(lease.id(), last.withOverlay("")));
        }
      }
    }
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
