// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.dump;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.area.AreaReader;
import dev.leasehold.ondisk.Dblock;
import dev.leasehold.ondisk.DeltaSector;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.HostSector;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.RequestRecord;
import dev.leasehold.ondisk.ResourceIndex;
import dev.leasehold.ondisk.RindexEntry;
import dev.leasehold.ondisk.RindexHeader;
import dev.leasehold.report.json.Json;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import tools.jackson.databind.node.ObjectNode;

/**
 * Finds out what kind of lease area lies at an offset, and describes every record of it. The
 * section numbers in this file refer to docs/spec/ondisk.md.
 */
record AreaDump(AreaReader reader, long offset) {
  private static final int MIN_SECTOR_SIZE = 512;
  private static final int SECTOR_4K = 4096;

  ObjectNode make() throws Failure {
    MemorySegment head = head();
    LeaderRecord leader = LeaderRecord.decode(head, 0);
    ObjectNode dump = Json.object().put("file", reader.name()).put("offset", offset);
    try {
      switch (leader.magic()) {
        case LeaderRecord.DELTA_MAGIC -> lockspace(dump, geometry(leader));
        case LeaderRecord.PAXOS_MAGIC, LeaderRecord.CLEARED_MAGIC -> lease(dump, geometry(leader));
        case RindexHeader.MAGIC -> index(dump, RindexHeader.decode(head, 0).geometry());
        default ->
            throw new Failure(
                ExitCode.BAD_DATA,
                place()
                    + " holds no lease area: it starts with "
                    + hex(leader.magic())
                    + ", not with the magic number of a lockspace, a lease or a resource index\n"
                    + "Check the path, and give --offset if the area does not start the file.");
      }
    } catch (LeaseException e) {
      throw new Failure(ExitCode.BAD_DATA, place() + ": " + e.detail() + " (" + e.code() + ")", e);
    }
    return dump;
  }

  private String place() {
    return reader.name() + (offset == 0 ? "" : " at " + offset);
  }

  private static Geometry geometry(LeaderRecord leader) throws LeaseException {
    return Geometry.ofLeader(leader.flags(), leader.sectorSize());
  }

  /** Reads the first 4096 bytes, or only 512 if the file is shorter and has such small sectors. */
  private MemorySegment head() throws Failure {
    var head = reader.read(offset, SECTOR_4K);
    if (head.isEmpty() && reader.store().ioUnit() == MIN_SECTOR_SIZE) {
      head = reader.read(offset, MIN_SECTOR_SIZE);
    }
    return head.orElseThrow(() -> truncated("has no whole sector"));
  }

  private MemorySegment area(Geometry geometry) throws Failure {
    return reader
        .read(offset, geometry.alignSize())
        .orElseThrow(
            () -> truncated("ends before the " + geometry.alignSize() + " bytes of its area"));
  }

  private Failure truncated(String how) {
    return new Failure(
        ExitCode.BAD_DATA,
        "%s %s: it is empty, was cut off, or is not a lease file\nCheck the path."
            .formatted(place(), how));
  }

  // ---- what all records share ----

  private static String hex(int value) {
    return "0x" + HexFormat.of().toHexDigits(value);
  }

  /** A check of a record. */
  @FunctionalInterface
  private interface Check {
    void run() throws LeaseException;
  }

  /** Runs a check of a record, and returns the fault that it finds. */
  private static Optional<String> fault(Check check) {
    try {
      check.run();
      return Optional.empty();
    } catch (LeaseException e) {
      return Optional.of(e.code() + ": " + e.detail());
    }
  }

  /** The fields that mean the same in every leader record (docs/spec/ondisk.md 4). */
  private static ObjectNode leader(ObjectNode into, LeaderRecord leader, Optional<String> fault) {
    return into.putPOJO("fault", fault)
        .put("magic", hex(leader.magic()))
        .put("version", hex(leader.version()))
        .put("flags", hex(leader.flags()))
        .put("sector_size", Integer.toUnsignedLong(leader.sectorSize()))
        .put("num_hosts", Json.unsigned(leader.numHosts()))
        .put("max_hosts", Json.unsigned(leader.maxHosts()))
        .put("owner_id", Json.unsigned(leader.ownerId()));
  }

  private static ObjectNode checksum(ObjectNode record, LeaderRecord leader) {
    return record
        .put("checksum", hex(leader.checksum()))
        .put("checksum_ok", leader.checksum() == leader.computeChecksum());
  }

  // ---- a lockspace: the host leases that are or were in use (docs/spec/ondisk.md 5) ----

  private void lockspace(ObjectNode dump, Geometry geometry) throws Failure {
    MemorySegment area = area(geometry);
    Name space = LeaderRecord.decode(area, 0).spaceName();
    List<ObjectNode> hosts = new ArrayList<>();
    for (long id = 1; id <= geometry.maxHosts(); id++) {
      DeltaSector sector = DeltaSector.decode(area, geometry.deltaOffset(id));
      LeaderRecord record = sector.leader();
      Optional<String> fault = fault(() -> record.verifyDelta(space));
      boolean wasUsed =
          record.ownerId() != 0 || record.ownerGeneration() != 0 || record.timestamp() != 0;
      if (wasUsed || fault.isPresent()) {
        hosts.add(host(id, sector, fault));
      }
    }
    dump.put("kind", "lockspace")
        .put("lockspace", space.toString())
        .put("sector_size", geometry.sectorSize())
        .put("align_size", geometry.alignSize())
        .put("max_hosts", geometry.maxHosts())
        .putPOJO("hosts", hosts);
  }

  private static ObjectNode host(long id, DeltaSector sector, Optional<String> fault) {
    LeaderRecord record = sector.leader();
    ObjectNode host =
        leader(Json.object().put("host_id", id), record, fault)
            .put("generation", Json.unsigned(record.ownerGeneration()))
            .put("lockspace", record.spaceName().toString())
            .put("host_name", record.resourceName().toString())
            .put("timestamp", Json.unsigned(record.timestamp()))
            .put("free", record.isFree())
            .put("io_timeout", record.ioTimeout());
    checksum(host, record);
    if (!record.event().isNone()) {
      host.putPOJO(
          "event",
          Json.object()
              .put("generation", Json.unsigned(record.event().generation()))
              .putPOJO("event", Json.unsigned(record.event().event()))
              .put("data", Json.unsigned(record.event().data())));
    }
    if (!sector.bitmap().isEmpty()) {
      host.putPOJO("tells_hosts", sector.bitmap().hostIds().boxed().toList());
    }
    return host;
  }

  // ---- a resource's lease (docs/spec/ondisk.md 6, docs/internals/holder-note.md) ----

  private void lease(ObjectNode dump, Geometry geometry) throws Failure {
    MemorySegment area = area(geometry);
    LeaderRecord leader = LeaderRecord.decode(area, 0);
    List<ObjectNode> hosts = new ArrayList<>();
    for (long id = 1; id <= geometry.maxHosts(); id++) {
      HostSector sector = HostSector.decode(area, geometry.hostSectorOffset(id));
      if (!sector.equals(HostSector.EMPTY)) {
        hosts.add(host(id, sector));
      }
    }
    List<ObjectNode> notes = new ArrayList<>();
    for (int slot = 0; slot < geometry.noteSlots(); slot++) {
      long at = geometry.noteOffset() + (long) slot * geometry.sectorSize();
      Optional<HolderNote> note = HolderNote.decode(area, at);
      if (note.isPresent()) {
        notes.add(note(slot, isCurrent(note.get(), leader, area, geometry), note.get()));
      }
    }
    dump.put("kind", leader.isCleared() ? "cleared lease" : "lease")
        .put("lockspace", leader.spaceName().toString())
        .put("resource", leader.resourceName().toString())
        .put("sector_size", geometry.sectorSize())
        .put("align_size", geometry.alignSize())
        .putPOJO("leader", leader(leader))
        .putPOJO("request", request(RequestRecord.decode(area, geometry.requestOffset())))
        .putPOJO("hosts", hosts)
        .putPOJO("notes", notes)
        .putPOJO("lvb", lvb(area, geometry));
  }

  private static ObjectNode leader(LeaderRecord leader) {
    Optional<String> fault =
        leader.isCleared()
            ? Optional.empty()
            : fault(() -> leader.verifyPaxos(Name.EMPTY, Name.EMPTY, 0));
    return checksum(
        leader(Json.object(), leader, fault)
            .put("owner_generation", Json.unsigned(leader.ownerGeneration()))
            .put("lver", Json.unsigned(leader.lver()))
            .put("lockspace", leader.spaceName().toString())
            .put("resource", leader.resourceName().toString())
            .put("timestamp", Json.unsigned(leader.timestamp()))
            .put("free", leader.isFree())
            .put("short_hold", leader.hasFlag(LeaderRecord.SHORT_HOLD))
            .put("write_id", Json.unsigned(leader.writeId()))
            .put("write_generation", Json.unsigned(leader.writeGeneration()))
            .put("write_timestamp", Json.unsigned(leader.writeTimestamp())),
        leader);
  }

  private static ObjectNode request(RequestRecord request) {
    return Json.object()
        .putPOJO("fault", fault(request::verify))
        .put("magic", hex(request.magic()))
        .put("version", hex(request.version()))
        .put("lver", Json.unsigned(request.lver()))
        .put("force_mode", Integer.toUnsignedLong(request.forceMode()));
  }

  private static ObjectNode host(long id, HostSector sector) {
    Dblock dblock = sector.dblock();
    return Json.object()
        .put("host_id", id)
        .put("mbal", Json.unsigned(dblock.mbal()))
        .put("bal", Json.unsigned(dblock.bal()))
        .put("inp", Json.unsigned(dblock.inp()))
        .put("inp2", Json.unsigned(dblock.inp2()))
        .put("inp3", Json.unsigned(dblock.inp3()))
        .put("lver", Json.unsigned(dblock.lver()))
        .put("checksum", hex(dblock.checksum()))
        .put("checksum_ok", dblock.isValid())
        .put("flags", hex(dblock.flags()))
        .put("released", dblock.isReleased())
        .put("mode_flags", hex(sector.mode().flags()))
        .put("shared", sector.mode().isShared())
        .put("shared_generation", Json.unsigned(sector.mode().generation()));
  }

  private static ObjectNode note(int slot, boolean isCurrent, HolderNote note) {
    return Json.object()
        .put("slot", slot)
        .put("current", isCurrent)
        .put("shared", note.shared())
        .put("host_id", note.hostId())
        .put("generation", Json.unsigned(note.generation()))
        .put("lver", Json.unsigned(note.lver()))
        .put("acquired_at", Instant.ofEpochSecond(note.acquiredAt()).toString())
        .put("pid", note.pid())
        .put("pid_start", Json.unsigned(note.pidStart()))
        .put("guest", note.guest())
        .put("holder", note.holderName())
        .putPOJO("guest_uuid", note.guestUuid())
        .put("host_name", note.hostName())
        .put("disk", note.diskPath());
  }

  private static boolean isCurrent(
      HolderNote note, LeaderRecord leader, MemorySegment area, Geometry geometry) {
    long id = note.hostId();
    return note.shared()
        ? geometry.isHostId(id)
            && note.describes(id, HostSector.decode(area, geometry.hostSectorOffset(id)))
        : note.describes(leader);
  }

  /** The lock value block in hexadecimal up to its last byte that is not zero, if it has any. */
  private static Optional<String> lvb(MemorySegment area, Geometry geometry) {
    if (!geometry.lvbFits()) {
      return Optional.empty();
    }
    byte[] value =
        area.asSlice(geometry.lvbOffset(), geometry.sectorSize()).toArray(ValueLayout.JAVA_BYTE);
    String used = HexFormat.of().formatHex(value).replaceFirst("(00)+$", "");
    return Optional.of(used).filter(text -> !text.isEmpty());
  }

  // ---- a resource index (docs/spec/ondisk.md 7) ----

  private void index(ObjectNode dump, Geometry geometry) throws Failure {
    MemorySegment area = area(geometry);
    RindexHeader header = RindexHeader.decode(area, 0);
    dump.put("kind", "resource index")
        .putPOJO("fault", fault(() -> header.verify(header.lockspaceName(), offset)))
        .put("lockspace", header.lockspaceName().toString())
        .put("magic", hex(header.magic()))
        .put("version", hex(header.version()))
        .put("flags", hex(header.flags()))
        .put("sector_size", Integer.toUnsignedLong(header.sectorSize()))
        .put("max_resources", Integer.toUnsignedLong(header.maxResources()))
        .put("index_offset", Json.unsigned(header.rxOffset()));
    try {
      ResourceIndex index = new ResourceIndex(area, header.lockspaceName(), header.rxOffset());
      List<ObjectNode> entries = new ArrayList<>();
      for (int i = 0; i < index.capacity(); i++) {
        RindexEntry entry = index.entry(i);
        if (!entry.isFree()) {
          entries.add(
              Json.object()
                  .put("entry", i)
                  .put("resource", entry.name().toString())
                  .put("offset", Json.unsigned(entry.resOffset()))
                  .put("flags", hex(entry.flags())));
        }
      }
      dump.put("lease_offset", Json.unsigned(index.leaseOffset())).putPOJO("entries", entries);
    } catch (LeaseException e) {
      dump.put("entries_fault", e.code() + ": " + e.detail());
    }
  }
}
