// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.Target.Device;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;

/**
 * What the kernel says about disks.
 *
 * @param root the directory that contains {@code /sys} and {@code /proc}: {@code /} outside of
 *     tests
 */
public record DiskFacts(Path root) {
  /**
   * The prefix in the device mapper's uuid of a multipath disk. A partition's number precedes it.
   */
  private static final String MULTIPATH = "mpath-";

  /** The types of file system that have the same UUID wherever they are mounted. */
  private static final Set<String> WITH_UUID =
      Set.of("ext2", "ext3", "ext4", "xfs", "gfs2", "ocfs2");

  /** Reads the facts of the real host. */
  public DiskFacts() {
    this(Path.of("/"));
  }

  /** The path without symbolic links; the last name need not exist yet. */
  public String canonical(String path) throws IOException {
    Path given = Path.of(path);
    try {
      return given.toRealPath().toString();
    } catch (NoSuchFileException e) {
      Path parent = given.getParent();
      Path name = given.getFileName();
      if (parent == null || name == null || Files.isSymbolicLink(given)) {
        throw e;
      }
      return parent.toRealPath().resolve(name).toString();
    }
  }

  /**
   * Resolves the symbolic links in a path as far as this user can. A part that is missing or
   * forbidden stays as it is written.
   *
   * @throws IOException if the storage does not answer
   */
  static Path resolve(Path path) throws IOException {
    try {
      return path.toRealPath();
    } catch (IOException e) {
      requireAnswer(e);
      Path parent = path.getParent();
      if (parent == null) {
        return path;
      }
      return path.endsWith(".") ? resolve(parent) : resolve(parent).resolve(path.getFileName());
    }
  }

  /** Throws a failure unless it is an answer of the storage, such as that a file is missing. */
  static void requireAnswer(IOException failure) throws IOException {
    if (Reason.isNoAnswer(failure)) {
      throw failure;
    }
  }

  /** Returns the WWN or the LVM UUID of the block device at a path; empty if there is none. */
  public Optional<String> key(String path) {
    return Exposure.blockDevice(Path.of(path)).flatMap(new DeviceKey(this)::of);
  }

  /** The identifier that all hosts have for a mounted file system, if its type has one. */
  public Optional<String> fileSystemKey(String type, Device device) {
    if (type.equals("nfs") || type.equals("nfs4")) {
      // The server makes this id, which may differ between NFS versions.
      return nfsExport(device).map(id -> "nfs:" + id);
    }
    return WITH_UUID.contains(type)
        ? fileSystemUuid(device).map(id -> "uuid:" + id.toLowerCase(Locale.ROOT))
        : Optional.empty();
  }

  /** A file below {@code /sys/dev/block/MAJOR:MINOR}, without white space at its ends. */
  Optional<String> ofBlock(Device device, String name) {
    String text = ProcFile.textOrEmpty(root.resolve("sys/dev/block/" + device + "/" + name));
    return Optional.of(text).filter(value -> !value.isEmpty());
  }

  /**
   * Returns the WWID of a multipath disk, which is the same on all hosts; empty for other disks.
   */
  public Optional<String> multipathId(Device device) {
    return ofBlock(device, "dm/uuid")
        .filter(uuid -> uuid.contains(MULTIPATH))
        .map(uuid -> uuid.substring(uuid.indexOf(MULTIPATH) + MULTIPATH.length()));
  }

  /** Reads the mount table. The result has no mounts if the table cannot be read. */
  Mounts mounts() {
    return Mounts.below(root);
  }

  /** The type of a mounted file system, e.g. {@code nfs4}. */
  Optional<String> fileSystemType(Device device) {
    return mounts().ofDevice(device.toString()).map(Mounts.Mount::type);
  }

  /** The server's identifier of a mounted NFS export, the same on all clients. */
  private Optional<String> nfsExport(Device device) {
    return ProcFile.linesOrEmpty(root.resolve("proc/fs/nfsfs/volumes")).stream()
        .map(line -> List.of(line.strip().split(" +", -1)))
        .filter(fields -> fields.size() > 4 && fields.get(3).equals(device.toString()))
        .map(fields -> fields.get(4))
        .findFirst();
  }

  /** The UUID of the file system on a block device. */
  private Optional<String> fileSystemUuid(Device device) {
    return ProcFile.entries(root.resolve("dev/disk/by-uuid"), "*").stream()
        .filter(link -> Exposure.blockDevice(link).equals(Optional.of(device)))
        .map(link -> String.valueOf(link.getFileName()))
        .findFirst();
  }
}
