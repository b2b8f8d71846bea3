// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.Clock;
import dev.leasehold.libvirt.cleanup.Claim;
import dev.leasehold.linux.HostName;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ShellWord;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/**
 * Keeps a guest from going on with memory that is older than its disk: it was paused or saved, gave
 * the disk's lease back, and somebody else has had that since (docs/libvirt.md, "Old memory"). The
 * lease itself tells who had it last, so nothing has to be kept for it.
 */
record OldMemory(LeaseManager manager, Clock clock) {

  /**
   * Looks at the lease of a disk that a guest is to have again. Blocks on storage.
   *
   * @param process the guest's
   * @param saved where the process has its memory from, if not from a boot
   * @throws LeaseFailure if somebody else has had it
   */
  void require(
      Guest guest,
      ProcessId process,
      Optional<SavedMemory> saved,
      String disk,
      ResourceLocation lease)
      throws LeaseFailure {
    LeaderRecord leader;
    List<HolderNote> notes;
    try {
      leader = manager.leases().readResource(lease);
      notes = manager.leases().notes(lease);
    } catch (LeaseException e) {
      return; // it was never taken, or the acquisition says what is wrong
    }
    Optional<HolderNote> last = notes.stream().filter(note -> !note.shared()).findFirst();
    Optional<String> other =
        last.filter(note -> isOthers(note, guest, process, saved, leader))
            .map(note -> note.inWords(clock.wallTime(), ZoneId.systemDefault()))
            .or(() -> withoutNote(leader, notes, last, process));
    if (other.isPresent()) {
      String name = ShellWord.of(guest.name());
      throw new LeaseFailure(
          LeaseFailure.Kind.BUSY,
          "disk "
              + disk
              + (leader.isFree() ? " was in use by " : " is in use by ")
              + other.get()
              + ", after "
              + saved
                  .map(memory -> "the memory of guest " + guest.name() + " was saved" + at(memory))
                  .orElse("guest " + guest.name() + " was paused")
              + ": that memory is older than the disk, and would damage it; "
              + saved.map(_ -> "").orElse("end it (virsh destroy " + name + "), then ")
              + "start it without: virsh start --force-boot "
              + name
              + saved
                  .map(
                      memory ->
                          ". If you have put the disk back to what it was then, restore a copy of "
                              + memory.file())
                  .orElse(""));
    }
  }

  private static String at(SavedMemory memory) {
    return DateTimeFormatter.ofPattern(" (yyyy-MM-dd HH:mm:ss)", Locale.ROOT)
        .format(memory.written().atZone(ZoneId.systemDefault()));
  }

  /** Whether it is that of somebody who had the disk alone after the guest. */
  private boolean isOthers(
      HolderNote note,
      Guest guest,
      ProcessId process,
      Optional<SavedMemory> saved,
      LeaderRecord leader) {
    if (isOf(note, process) || note.holderName().equals(Claim.HOLDER)) {
      return false;
    }
    boolean isOfTheSaved = note.guestUuid().filter(guest.uuid()::equals).isPresent();
    // While a guest is being saved it cannot be started on the same host.
    boolean isHere = isOfTheSaved && note.hostId() == ownId(leader);
    Instant memory =
        saved
            .map(file -> isHere ? file.written() : file.at())
            .or(() -> ProcessHandle.of(process.pid()).flatMap(known -> known.info().startInstant()))
            .orElse(Instant.MAX);
    return Instant.ofEpochSecond(note.acquiredAt()).isAfter(memory)
        // Saving takes a while, and the disk is free from its beginning on.
        || (saved.isPresent() && !isOfTheSaved && note.lver() == leader.lver())
        // It was saved later, but had been paused since before it ran on the other host.
        || (isOfTheSaved
            && !isHere
            && !note.hostName().equals(HostName.current())
            && saved.filter(SavedMemory::isOfThisHost).isPresent());
  }

  private long ownId(LeaderRecord leader) {
    return manager.lockspaces().find(leader.spaceName()).map(it -> it.spec().hostId()).orElse(0L);
  }

  private static boolean isOf(HolderNote note, ProcessId process) {
    return note.pid() == process.pid() && note.pidStart() == process.startTicks();
  }

  /**
   * A host with sanlock's daemon writes no notes. Ours writes none if it has a lease for some
   * milliseconds only, as when another one of the same request is refused.
   */
  private Optional<String> withoutNote(
      LeaderRecord leader, List<HolderNote> notes, Optional<HolderNote> last, ProcessId process) {
    if (last.filter(note -> isOf(note, process)).isEmpty()
        || notes.stream().anyMatch(note -> note.lver() == leader.lver())) {
      return Optional.empty();
    }
    try {
      long own = ownId(leader);
      return manager.lockspaces().hostStatus(leader.spaceName()).stream()
          .filter(host -> host.hostId() == leader.ownerId() && host.hostId() != own)
          .map(host -> host.ownerName())
          .filter(name -> !HostNames.isOfOurs(name))
          .map(name -> "host " + HostNames.shown(name) + " (host id " + leader.ownerId() + ")")
          .findFirst();
    } catch (LeaseException e) {
      return Optional.empty();
    }
  }
}
