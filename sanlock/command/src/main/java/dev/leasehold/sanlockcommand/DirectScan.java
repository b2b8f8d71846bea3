// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlockcommand;

import dev.leasehold.ondisk.Dblock;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HostBitmap;
import dev.leasehold.ondisk.HostSector;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ModeBlock;
import dev.leasehold.ondisk.RequestRecord;
import dev.leasehold.ondisk.RindexEntry;
import dev.leasehold.ondisk.RindexHeader;
import dev.leasehold.sanlock.wire.CNumbers;
import dev.leasehold.sanlock.wire.Escapes;
import java.io.PrintStream;
import java.lang.foreign.MemorySegment;
import java.util.Optional;

/** {@code sanlock direct dump} and {@code next_free}, which scan a file or device area by area. */
final class DirectScan {
  private static final long MIB = 1 << 20;
  private static final int AREAS = 1024;
  private static final int SHARER_COLUMN = 106;
  private static final String NO_SIZES =
      "Cannot find sector_size and align_size, set with -A and -Z.";

  private final Line line;
  private final PrintStream out;
  private final String path;
  private final long offset;
  private final long size;
  private final int detail;

  /**
   * @param target {@code PATH[:OFFSET[:SIZE]]}, colons of the path escaped
   */
  DirectScan(Line line, String target, PrintStream out) {
    this.line = line;
    this.out = out;
    this.detail = line.number('f', 0);
    String[] parts = target.split("(?<!\\\\):", -1);
    this.path = Escapes.imported(parts[0]);
    this.offset = parts.length > 1 ? Math.max(0, CNumbers.bytes(parts[1])) : 0;
    this.size = parts.length > 2 ? Math.max(0, CNumbers.bytes(parts[2])) : 0;
  }

  int dump() {
    if (offset % MIB != 0) {
      out.println("WARNING: dump offset should be a multiple of " + MIB + " bytes.");
    }
    try (DirectDisk disk = DirectDisk.open(path, line, false)) {
      Optional<Geometry> sizes = line.sizes().or(() -> recorded(disk));
      if (sizes.isEmpty()) {
        out.println(NO_SIZES);
        return 1;
      }
      dump(disk, sizes.get());
      return 0;
    } catch (LeaseException e) {
      boolean missing = e.code() == ErrorCode.ENOENT || e.code() == ErrorCode.EPERM;
      out.println("Device " + path + (missing ? " not found." : ": " + e.detail()));
      return 1;
    }
  }

  /** Returns the sector and align size of the first lease that is found. */
  private Optional<Geometry> recorded(DirectDisk disk) {
    for (int k = 0; k < AREAS && (size == 0 || k * MIB < size); k++) {
      Optional<LeaderRecord> leader = disk.leaderAt(offset + k * MIB);
      if (leader.isEmpty()) {
        return Optional.empty();
      }
      Optional<Geometry> sizes = leader.filter(DirectScan::isLease).flatMap(LeaderRecord::geometry);
      if (sizes.isPresent()) {
        return sizes;
      }
    }
    return Optional.empty();
  }

  static boolean isLease(LeaderRecord leader) {
    return leader.magic() == LeaderRecord.DELTA_MAGIC || leader.magic() == LeaderRecord.PAXOS_MAGIC;
  }

  private void dump(DirectDisk disk, Geometry sizes) {
    String more = detail > 0 ? "/req/mode" : "";
    out.println(
        "%8s %36s %48s %10s %4s %4s lver%s"
            .formatted("offset", "lockspace", "resource", "timestamp", "own", "gen", more));
    // A size below one area means no limit. The dump then ends at the first area without
    // a known magic.
    long length = size / sizes.alignSize() * sizes.alignSize();
    try {
      for (long at = offset; length == 0 || at - offset < length; at += sizes.alignSize()) {
        MemorySegment area = disk.read(at, sizes.alignSize());
        switch (LeaderRecord.decode(area, 0).magic()) {
          case LeaderRecord.DELTA_MAGIC -> lockspace(area, sizes, at);
          case LeaderRecord.PAXOS_MAGIC -> resource(area, sizes, at);
          case RindexHeader.MAGIC -> index(area, sizes, at);
          default -> {
            if (length == 0) {
              return;
            }
          }
        }
      }
    } catch (LeaseException e) {
      // The dump ends where the device ends or cannot be read.
    }
  }

  private void lockspace(MemorySegment area, Geometry geometry, long start) {
    for (long host = 1; host <= geometry.maxHosts(); host++) {
      long at = geometry.deltaOffset(host);
      LeaderRecord record = LeaderRecord.decode(area, at);
      if (record.ownerId() == 0 && record.ownerGeneration() == 0) {
        continue;
      }
      StringBuilder text = new StringBuilder(head(record, start + at));
      if (detail > 0) {
        HostBitmap.decode(area, at).hostIds().forEach(id -> text.append(' ').append(id));
      }
      out.println(text);
    }
  }

  private static String head(LeaderRecord record, long start) {
    return "%s %36s %48s %s %s %s"
        .formatted(
            digits(start, 8),
            record.spaceName(),
            record.resourceName(),
            digits(record.timestamp(), 10),
            digits(record.ownerId(), 4),
            digits(record.ownerGeneration(), 4));
  }

  private void resource(MemorySegment area, Geometry geometry, long start) {
    LeaderRecord leader = LeaderRecord.decode(area, 0);
    String lver = " " + Long.toUnsignedString(leader.lver());
    out.println(head(leader, start) + lver + request(area, geometry));
    long hosts = Math.clamp(leader.numHosts(), 0, geometry.maxHosts());
    for (long host = 1; host <= hosts; host++) {
      HostSector sector = HostSector.decode(area, geometry.hostSectorOffset(host));
      if (detail > 1 && !sector.dblock().isUnused()) {
        out.println(dblock(host, sector.dblock()));
      }
      if (sector.mode().isShared()) {
        out.println(sharer(host, sector.mode()));
      }
    }
  }

  private String request(MemorySegment area, Geometry geometry) {
    if (detail == 0) {
      return "";
    }
    RequestRecord request = RequestRecord.decode(area, geometry.requestOffset());
    return CNumbers.print("/%s/%s", request.lver(), Integer.toUnsignedLong(request.forceMode()));
  }

  private static String dblock(long host, Dblock block) {
    String form =
        "dblock[" + digits(host - 1, 4) + "] mbal %s bal %s inp %s inp2 %s inp3 %s lver %s sum ";
    return CNumbers.print(
            form, block.mbal(), block.bal(), block.inp(), block.inp2(), block.inp3(), block.lver())
        + Integer.toHexString(block.checksum());
  }

  private static String sharer(long host, ModeBlock mode) {
    return " ".repeat(SHARER_COLUMN) + digits(host, 4) + " " + digits(mode.generation(), 4) + " SH";
  }

  private void index(MemorySegment area, Geometry geometry, long start) {
    RindexHeader header = RindexHeader.decode(area, 0);
    String space = "%36s".formatted(header.lockspaceName());
    long entries = Integer.toUnsignedLong(header.maxResources());
    long sector = Integer.toUnsignedLong(header.sectorSize());
    out.println(
        "%s %s rindex_header 0x%x".formatted(digits(start, 8), space, header.flags())
            + CNumbers.print(" %s %s %s", sector, entries, header.rxOffset()));
    if (detail == 0) {
      return;
    }
    // Print as many entries as the header states, but none beyond the end of the area.
    long end = Math.min(geometry.alignSize(), geometry.sectorSize() + entries * RindexEntry.SIZE);
    for (long at = geometry.sectorSize(); at + RindexEntry.SIZE <= end; at += RindexEntry.SIZE) {
      RindexEntry entry = RindexEntry.decode(area, at);
      if (!entry.isFree()) {
        String place = Long.toUnsignedString(entry.resOffset());
        out.println(digits(start + at, 8) + " " + space + " rentry " + entry.name() + " " + place);
      }
    }
  }

  private static String digits(long number, int width) {
    String text = Long.toUnsignedString(number);
    return "0".repeat(Math.max(0, width - text.length())) + text;
  }

  /** Prints the distance in bytes from the offset to the first area without a known magic. */
  int nextFree() {
    try (DirectDisk disk = DirectDisk.open(path, line, false)) {
      Optional<Geometry> sizes = line.sizes();
      if (sizes.isEmpty()) {
        out.println(NO_SIZES);
        return 1;
      }
      long at = offset;
      while (disk.leaderAt(at).filter(DirectScan::isUsed).isPresent()) {
        at += sizes.get().alignSize();
      }
      out.println(at - offset);
      return 0;
    } catch (LeaseException e) {
      return 1;
    }
  }

  private static boolean isUsed(LeaderRecord leader) {
    return isLease(leader) || leader.magic() == RindexHeader.MAGIC;
  }
}
