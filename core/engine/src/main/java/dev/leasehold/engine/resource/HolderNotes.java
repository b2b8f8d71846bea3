// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.spi.MemberLockspace;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.PaxosHold;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaseException;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * Writes the holder note of a lease in the background, after the lease was granted
 * (docs/internals/holder-note.md). The write is delayed a little. Only one write to a lease may be
 * in flight, so a holder that releases its lease at once would otherwise wait for a note that
 * nobody reads.
 *
 * <p>A failure to write a note is ignored. Notes need not be erased, because each is bound to a
 * version of the lease, and is not shown for a later version.
 */
record HolderNotes(EngineContext context) {

  /** How long a lease is held before its holder note is written. */
  static final Duration WRITE_DELAY = Duration.ofMillis(10);

  /** How long a reader waits for a note that may be about to be written. */
  static final Duration FOLLOWS = WRITE_DELAY.multipliedBy(3);

  /** Writes the note in the background, if the lease is still held by then. */
  void refresh(Resource resource) {
    if (context.config().holderNotes() && !context.waits().stopped()) {
      context.start("note of", resource, () -> writeSoon(resource));
    }
  }

  private void writeSoon(Resource resource) {
    context.tasks().sleep(WRITE_DELAY);
    if (context.waits().stopped() || !resource.takeDiskForNote()) {
      return;
    }
    try {
      Optional<Resource.InUse> lease = resource.inUse();
      Optional<HolderSnapshot> holder =
          lease.flatMap(it -> context.holders().get(it.token().holder));
      if (holder.isPresent() && !resource.member().dead()) {
        write(resource.member(), lease.get(), note(resource, lease.get(), holder.get()));
      }
    } catch (LeaseException e) {
      // Only the note is missing. Other operations report trouble with the storage.
    } finally {
      resource.giveDisk();
    }
  }

  /**
   * Writes the record of the lease's last writer, which lies beside the holder notes, and waits
   * until it is written.
   */
  void write(Resource resource, LastWriter writer) throws LeaseException {
    if (!resource.takeDiskIfKept()) {
      throw Resource.notHeldHere(resource.id());
    }
    try {
      Resource.InUse lease =
          resource.inUse().orElseThrow(() -> Resource.notHeldHere(resource.id()));
      Geometry sizes = lease.hold().geometry();
      write(
          resource.member(),
          lease,
          sizes.lastWriterOffset(),
          sector -> writer.encode(sector, 0, sizes.sectorSize()));
    } finally {
      resource.giveDisk();
    }
  }

  private HolderNote note(Resource resource, Resource.InUse lease, HolderSnapshot holder) {
    PaxosHold hold = lease.hold();
    boolean shared = hold.mode() == HoldMode.SHARED;
    // A handover share has the version that its conversion will get. Of two notes with the same
    // time and version, readers take the shared one for the newer, so it is dated a second back.
    boolean isHandoverShare =
        shared && hold.dblock().bal() == 0 && hold.dblock().lver() > hold.lver();
    return new HolderNote(
        shared,
        holder.label().guest(),
        resource.member().hostId(),
        resource.member().member().generation(),
        shared ? hold.dblock().lver() : hold.lver(),
        Math.max(0, lease.since().getEpochSecond() - (isHandoverShare ? 1 : 0)),
        holder.process().pid(),
        Math.max(0, holder.process().startTicks()),
        holder.label().name(),
        holder.label().guestUuid(),
        context.config().notedHostName(),
        resource.diskPath().orElse(""));
  }

  private static void write(MemberLockspace member, Resource.InUse lease, HolderNote note)
      throws LeaseException {
    Geometry sizes = lease.hold().geometry();
    long at = note.shared() ? sizes.sharedNoteOffset(member.hostId()) : sizes.noteOffset();
    write(member, lease, at, sector -> note.encode(sector, 0, sizes.sectorSize()));
  }

  private static void write(
      MemberLockspace member, Resource.InUse lease, long at, Consumer<MemorySegment> content)
      throws LeaseException {
    lease
        .open()
        .firstArea(lease.hold().geometry())
        .writeSector(at, content, Duration.ZERO, member.timing().io(), member);
  }
}
