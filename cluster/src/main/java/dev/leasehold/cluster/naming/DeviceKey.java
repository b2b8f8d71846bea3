// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import dev.leasehold.linux.Target;
import dev.leasehold.linux.Target.Device;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Finds a key that identifies a device or file alike on every host. If hosts could come to
 * different answers there is no key, because two names for one disk would mean two leases.
 */
record DeviceKey(DiskFacts facts) {
  private static final Pattern LVM = Pattern.compile("LVM-([0-9A-Za-z]{32})([0-9A-Za-z]{32})");
  private static final Pattern MULTIPATH =
      Pattern.compile("(?:part([0-9]+)-)?mpath-([23])(\\p{XDigit}+)");
  private static final Pattern WORLD_WIDE = Pattern.compile("(naa|eui|uuid)\\.([0-9A-Fa-f-]+)");

  /** The types of file system that have the same UUID wherever they are mounted. */
  private static final Set<String> WITH_UUID =
      Set.of("ext2", "ext3", "ext4", "xfs", "gfs2", "ocfs2");

  /**
   * Returns the key of a device or file.
   *
   * @throws UnsafeIdentityException if there is none; the message is only the reason
   */
  String of(Target target) throws UnsafeIdentityException {
    return switch (target) {
      case Target.Block(Device device) -> block(device);
      case Target.Regular file -> file(file);
      case Target.Other _ ->
          throw new UnsafeIdentityException("it is neither a block device nor a regular file");
    };
  }

  private String block(Device device) throws UnsafeIdentityException {
    Optional<String> mapped = facts.ofBlock(device, "dm/uuid");
    if (mapped.isPresent()) {
      return deviceMapper(mapped.get());
    }
    Optional<String> partition = facts.ofBlock(device, "partition");
    // In sysfs, the directory of a partition lies below that of its disk.
    String disk = partition.isPresent() ? "../" : "";
    Optional<String> name =
        facts.ofBlock(device, disk + "wwid").or(() -> facts.ofBlock(device, disk + "device/wwid"));
    if (name.isEmpty()) {
      throw new UnsafeIdentityException("the kernel knows no world-wide name of the device");
    }
    Matcher matcher = WORLD_WIDE.matcher(name.get());
    if (!matcher.matches()) {
      throw new UnsafeIdentityException(
          "its name \"" + name.get() + "\" is not of a kind that is unique (naa, eui, uuid)");
    }
    return wwn(matcher.group(1), matcher.group(2), partition);
  }

  private static String wwn(String kind, String digits, Optional<String> partition) {
    return "wwn:"
        + kind
        + "."
        + digits.toLowerCase(Locale.ROOT)
        + partition.map(number -> ":" + number).orElse("");
  }

  /**
   * The key of an LVM volume or a multipath device. The latter gets the same key as each of its
   * paths, once the type digit that scsi_id prepends is removed.
   */
  private static String deviceMapper(String uuid) throws UnsafeIdentityException {
    Matcher lvm = LVM.matcher(uuid);
    if (lvm.matches()) {
      return "lvm:" + lvm.group(1) + ":" + lvm.group(2);
    }
    Matcher multipath = MULTIPATH.matcher(uuid);
    if (multipath.matches()) {
      return wwn(
          multipath.group(2).equals("3") ? "naa" : "eui",
          multipath.group(3),
          Optional.ofNullable(multipath.group(1)));
    }
    throw new UnsafeIdentityException(
        "the device mapper's \"" + uuid + "\" is neither an LVM volume nor a multipath disk");
  }

  private String file(Target.Regular file) throws UnsafeIdentityException {
    Optional<String> type = facts.fileSystemType(file.fileSystem());
    if (type.isEmpty()) {
      throw new UnsafeIdentityException("its file system is not in /proc/self/mountinfo");
    }
    Optional<String> id = fileSystem(type.get(), file.fileSystem());
    if (id.isEmpty()) {
      throw new UnsafeIdentityException(
          "its file system (" + type.get() + ") has no identifier that is the same on all hosts");
    }
    return "file:" + id.get() + ":" + Long.toUnsignedString(file.inode());
  }

  /** The identifier that all hosts have for a mounted file system, if its type has one. */
  Optional<String> fileSystem(String type, Device device) {
    if (type.equals("nfs") || type.equals("nfs4")) {
      // The server makes this id. Its address is left out, because a server may have several. The
      // id may differ between NFS versions (docs/reference/configuration.md).
      return facts.nfsExport(device).map(id -> "nfs:" + id);
    }
    return WITH_UUID.contains(type)
        ? facts.fileSystemUuid(device).map(id -> "uuid:" + id.toLowerCase(Locale.ROOT))
        : Optional.empty();
  }
}
