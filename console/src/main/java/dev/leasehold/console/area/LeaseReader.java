// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.area;

import dev.leasehold.console.Failure;
import dev.leasehold.console.disk.DiskLeaseNames;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.ondisk.BallotArea;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.HostSector;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Storage;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;

/** Reads lease files, and lists the holders that they name (docs/spec/algorithms.md 3.12). */
public record LeaseReader(LeaseDirectory directory, Storage storage) {
  private static final Duration TIMEOUT = Duration.ofSeconds(10);
  private static final int PROBE = 4096;
  private static final String CUT_OFF = "the file was cut off";

  /** Reads the lease with this name. A fault of its file is reported in the result, not thrown. */
  public LeaseLine read(String name) {
    try (AreaReader reader = AreaReader.open(storage, directory.leasePath(name), TIMEOUT)) {
      Optional<MemorySegment> head = reader.read(0, PROBE);
      if (head.isEmpty()) {
        return damaged(name, "the file is empty or was cut off");
      }
      return read(name, reader, LeaderRecord.decode(head.get(), 0));
    } catch (Failure e) {
      return damaged(name, e.message());
    } catch (LeaseException e) {
      return damaged(name, e);
    }
  }

  private LeaseLine damaged(String name, LeaseException fault) {
    return damaged(name, fault.detail() + " (" + fault.code() + ")");
  }

  private LeaseLine damaged(String name, String fault) {
    return new LeaseLine(name, Optional.empty(), List.of(), List.of(), false, Optional.of(fault));
  }

  private LeaseLine read(String name, AreaReader reader, LeaderRecord leader)
      throws Failure, LeaseException {
    if (leader.isCleared()) {
      return new LeaseLine(name, Optional.empty(), List.of(), List.of(), true, Optional.empty());
    }
    leader.verifyPaxos(Name.of(LeaseDirectory.LOCKSPACE), Name.of(name), 0);
    Geometry geometry = Geometry.ofLeader(leader.flags(), leader.sectorSize());
    return reader
        .inspect(
            0,
            geometry.ballotReadLength(leader.numHosts()),
            sectors -> read(name, reader, leader, geometry, sectors))
        .orElseGet(() -> damaged(name, CUT_OFF));
  }

  /** Reads the holder notes, and combines them with the sectors of the leader and the dblocks. */
  private LeaseLine read(
      String name, AreaReader reader, LeaderRecord leader, Geometry geometry, MemorySegment sectors)
      throws Failure {
    Optional<MemorySegment> notes = reader.read(geometry.noteOffset(), geometry.noteAreaLength());
    if (notes.isEmpty()) {
      return damaged(name, CUT_OFF);
    }
    // Use the leader from the second read, so that it is of the same moment as the dblocks.
    LeaderRecord now = LeaderRecord.decode(sectors, 0);
    try {
      now.verifyPaxos(Name.of(LeaseDirectory.LOCKSPACE), Name.of(name), 0);
    } catch (LeaseException e) {
      return damaged(name, e);
    }
    BallotArea area =
        new BallotArea(sectors, geometry, Math.min(now.numHosts(), leader.numHosts()));
    List<HolderNote> all = notes(geometry, notes.get());
    // Include former holders: a user who asks why a guest does not run gives only its name.
    List<HolderNote> guests =
        all.stream().filter(note -> note.guest() && !note.holderName().isEmpty()).toList();
    List<HolderLine> holders = holders(now, area, geometry, notes.get());
    return new LeaseLine(name, disk(name, all), guests, holders, false, Optional.empty());
  }

  private static List<HolderLine> holders(
      LeaderRecord leader, BallotArea area, Geometry geometry, MemorySegment notes) {
    List<HolderLine> holders = new ArrayList<>();
    if (!leader.isFree() && !area.isGivenBack()) {
      Optional<HolderNote> note = HolderNote.decode(notes, 0).filter(it -> it.describes(leader));
      holders.add(
          new HolderLine(
              leader.ownerId(), leader.ownerGeneration(), false, leader.timestamp(), note));
    }
    area.sharedHosts()
        .hostIds()
        .filter(id -> holders.isEmpty() || holders.getFirst().hostId() != id)
        .forEach(id -> holders.add(sharer(id, area.hostSector(id), geometry, notes)));
    return List.copyOf(holders);
  }

  private static HolderLine sharer(
      long hostId, HostSector sector, Geometry geometry, MemorySegment notes) {
    long at = geometry.sharedNoteOffset(hostId) - geometry.noteOffset();
    Optional<HolderNote> note =
        HolderNote.decode(notes, at).filter(it -> it.describes(hostId, sector));
    return new HolderLine(hostId, sector.mode().generation(), true, 0, note);
  }

  private static List<HolderNote> notes(Geometry geometry, MemorySegment area) {
    return IntStream.range(0, geometry.noteSlots())
        .mapToObj(slot -> HolderNote.decode(area, (long) slot * geometry.sectorSize()))
        .flatMap(Optional::stream)
        .toList();
  }

  /**
   * Finds the disk of a lease. Even a former holder's note will do, because the lease's name is a
   * hash of the disk's path, and so confirms the note.
   */
  private static Optional<String> disk(String name, List<HolderNote> notes) {
    return notes.stream()
        .filter(note -> DiskLeaseNames.isNamedAfter(name, note))
        .map(HolderNote::diskPath)
        .findFirst();
  }
}
