// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.lease.Clock;
import dev.leasehold.libvirt.cleanup.Claim;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ShellWord;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * What has happened to the disks of one guest, by the {@link LastWriter} records in their leases. A
 * lease keeps two guests from using a disk at the same time. This class keeps a guest from using a
 * disk that has changed behind its back: with stale memory state, or by a definition from before a
 * snapshot (docs/libvirt.md).
 *
 * <p>All methods block on storage. Calls for different disks may run at the same time.
 */
final class DiskHistory {
  private static final DateTimeFormatter TIME =
      DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss", Locale.ROOT);

  private final LeaseManager manager;
  private final Clock clock;
  private final String host;
  private final Guest guest;
  private final HolderId holder;
  private final ProcessId process;

  /** The overlay that each image's record is known to name; empty for a disk of the guest. */
  private final Map<String, String> recorded = new ConcurrentHashMap<>();

  /** The images whose records have named this very process. */
  private final Set<String> written = ConcurrentHashMap.newKeySet();

  /**
   * @param host what people call this host
   */
  DiskHistory(
      LeaseManager manager,
      Clock clock,
      String host,
      Guest guest,
      HolderId holder,
      ProcessId process) {
    this.manager = manager;
    this.clock = clock;
    this.host = host;
    this.guest = guest;
    this.holder = holder;
    this.process = process;
  }

  /** The record in a lease; empty if there is none, or the lease cannot be read. */
  Optional<LastWriter> read(Need lease) {
    try {
      return manager.leases().lastWriter(lease.where());
    } catch (LeaseException e) {
      return Optional.empty(); // it was never taken, or its acquisition will say what is wrong
    }
  }

  // ---- checks before a lease is taken ----

  /** The overlay for which this guest has left an image, if it has. */
  Optional<String> overlay(LastWriter last) {
    return Optional.of(last.overlay())
        .filter(overlay -> !overlay.isEmpty() && last.guest().equals(guest.uuid()));
  }

  /** The refusal of a start that would write to the backing file of the guest's newer image. */
  LeaseFailure olderDefinition(String disk, LastWriter last) {
    return LeaseFailure.unavailable(
        ("the definition of guest %1$s on this host is older than its disks: it names %2$s, but"
                + " the guest went on with %3$s, which is based on that image and would be"
                + " destroyed. Put %3$s into the definition (virsh edit %4$s). If its data is not"
                + " needed any more, remove or rename that file instead")
            .formatted(guest.name(), disk, last.overlay(), ShellWord.of(guest.name())));
  }

  /** Refuses a restore if a guest or a command has used the disk since the memory was saved. */
  void requireUnchangedSince(SavedMemory memory, Need lease, Optional<LastWriter> last)
      throws LeaseFailure {
    Optional<String> user =
        last.filter(writer -> writer.since().isAfter(memory.written()))
            .map(DiskHistory::inWords)
            .or(() -> otherHolderSince(memory.written(), lease));
    if (user.isPresent()) {
      throw new LeaseFailure(
          LeaseFailure.Kind.BUSY,
          ("%s was in use by %s, after the memory of guest %s was saved (%s): that memory is older"
                  + " than the disk, and would damage it; start the guest without it: virsh start"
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

  /** Commands and guests of the sanlock plugin leave only a holder's note, without a UUID. */
  private Optional<String> otherHolderSince(Instant time, Need lease) {
    try {
      return manager.leases().notes(lease.where()).stream()
          .filter(note -> !note.shared() && note.guestUuid().isEmpty())
          .filter(note -> !note.holderName().equals(Claim.HOLDER))
          .filter(note -> Instant.ofEpochSecond(note.acquiredAt()).isAfter(time))
          .findFirst()
          .map((HolderNote note) -> note.inWords(clock.wallTime(), ZoneId.systemDefault()));
    } catch (LeaseException e) {
      return Optional.empty();
    }
  }

  /**
   * Refuses a paused process that has been without a disk's lease, if another process has run on
   * the disk meanwhile. That can be the source of a migration, or a guest from before the set-up.
   */
  void requireNoLaterWriter(Need lease, Optional<LastWriter> last) throws LeaseFailure {
    Instant started =
        ProcessHandle.of(process.pid()).flatMap(it -> it.info().startInstant()).orElse(Instant.MAX);
    boolean wasOwn = lease.disk().filter(written::contains).isPresent();
    if (last.isPresent() && !isOwn(last.get()) && (wasOwn || last.get().since().isAfter(started))) {
      throw new LeaseFailure(
          LeaseFailure.Kind.BUSY,
          ("%s was in use by %s, while guest %s was paused here without its lease: the memory of"
               + " this copy is older than the disk, and would damage it. End it with kill -9 %s,"
               + " and not with virsh destroy, which lets QEMU write to the disk")
              .formatted(lease.described(), inWords(last.get()), guest.name(), guest.pid()));
    }
  }

  private boolean isOwn(LastWriter writer) {
    return writer.guest().equals(guest.uuid())
        && writer.pid() == process.pid()
        && writer.pidStart() == process.startTicks();
  }

  private static String inWords(LastWriter writer) {
    return "guest %s (pid %s) on host %s since %s"
        .formatted(
            writer.guestName(),
            writer.pid(),
            HostNames.shown(writer.hostName()),
            shown(writer.since()));
  }

  private static String shown(Instant time) {
    return TIME.format(time.atZone(ZoneId.systemDefault()));
  }

  // ---- records, written while the guest holds the lease ----

  /** Whether the record of an image is known to name this overlay; empty stands for none. */
  boolean isRecorded(String image, String overlay) {
    return overlay.equals(recorded.get(image));
  }

  /** Records that this process runs on a disk. */
  void recordRun(String disk, Need lease) throws LeaseException {
    Optional<LastWriter> last = manager.leases().lastWriter(lease.where());
    LastWriter own =
        last.filter(this::isOwn)
            .map(writer -> writer.withOverlay(""))
            .orElseGet(
                () ->
                    new LastWriter(
                        guest.uuid(),
                        guest.name(),
                        host,
                        process.pid(),
                        process.startTicks(),
                        clock.wallTime(),
                        ""));
    write(lease, last, own);
    written.add(disk);
    recorded.put(disk, "");
  }

  /**
   * Records which overlay the guest has on an image that it has written to earlier. Images of other
   * guests, such as templates, are left alone.
   *
   * @param overlay empty if the image is no backing file of the guest any more
   */
  void recordOverlay(String image, Need lease, String overlay) throws LeaseException {
    Optional<LastWriter> last = manager.leases().lastWriter(lease.where());
    if (last.isPresent() && last.get().guest().equals(guest.uuid())) {
      write(lease, last, last.get().withOverlay(overlay));
    }
    recorded.put(image, overlay);
  }

  private void write(Need lease, Optional<LastWriter> before, LastWriter after)
      throws LeaseException {
    if (!before.equals(Optional.of(after))) {
      manager.leases().setLastWriter(holder, lease.id(), after);
    }
  }

  /** The guest has given the lease of an image back, so others may change its record. */
  void forget(String image) {
    recorded.remove(image);
  }
}
