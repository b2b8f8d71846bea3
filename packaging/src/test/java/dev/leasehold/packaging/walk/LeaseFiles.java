// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.ondisk.BallotArea;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.ModeBlock;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/** Reads from the lease directory who holds the lease of an image, without asking any daemon. */
final class LeaseFiles {
  /** How a host holds a lease, from the weakest to the strongest. */
  enum Hold {
    NONE,
    SHARED,
    EXCLUSIVE
  }

  private static final int MAX_SECTOR = 4096;

  private final Path directory;

  LeaseFiles(Path directory) {
    this.directory = directory;
  }

  Hold hold(Host host, String image) {
    Path file = directory.resolve(LeaseName.ofPath(image));
    return Files.exists(file) ? hold(host.id(), file) : Hold.NONE;
  }

  private Hold hold(int hostId, Path file) {
    Optional<Geometry> geometry = geometry(file);
    if (geometry.isEmpty()) {
      return Hold.NONE;
    }
    int hosts = 3;
    BallotArea area =
        new BallotArea(read(file, 0, (hosts + 2) * MAX_SECTOR), geometry.get(), hosts);
    // What a host held before its power cut is still in the file, under an earlier generation.
    long generation = generation(hostId);
    ModeBlock mode = area.hostSector(hostId).mode();
    if (mode.isShared() && mode.generation() == generation) {
      return Hold.SHARED;
    }
    LeaderRecord leader = area.leader();
    boolean owns = leader.ownerId() == hostId && leader.ownerGeneration() == generation;
    return owns && !leader.isFree() && !area.isGivenBack() ? Hold.EXCLUSIVE : Hold.NONE;
  }

  private long generation(int hostId) {
    Path lockspace = directory.resolve("__LIBVIRT__DISKS__");
    long offset = geometry(lockspace).orElseThrow().deltaOffset(hostId);
    return LeaderRecord.decode(read(lockspace, offset, MAX_SECTOR), 0).ownerGeneration();
  }

  private static Optional<Geometry> geometry(Path file) {
    LeaderRecord leader = LeaderRecord.decode(read(file, 0, MAX_SECTOR), 0);
    return leader.magic() == 0 ? Optional.empty() : leader.geometry();
  }

  /** Reads a part of a file; bytes beyond its end are zero. */
  private static MemorySegment read(Path file, long offset, int length) {
    byte[] bytes = new byte[length];
    try (RandomAccessFile in = new RandomAccessFile(file.toFile(), "r")) {
      in.seek(offset);
      in.read(bytes);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return MemorySegment.ofArray(bytes);
  }
}
