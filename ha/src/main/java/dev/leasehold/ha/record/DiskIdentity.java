// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import java.util.ArrayList;
import java.util.List;

/**
 * What a path of a guest's definition led to on one host. A path alone proves nothing: a host that
 * has not mounted the share may have an old local file there. The record of a guest has these
 * identities, and the host that starts the guest compares them with its own ({@link
 * DiskIdentities}).
 *
 * <p>A file or directory is known by its inode number, which all clients of a share and its server
 * see alike, and by its file system. Mount options and the name of the server do not count.
 *
 * @param type {@link #DEVICE}, {@link #MEDIUM}, or the type of the file system, such as {@code
 *     nfs4}
 * @param id for a device its WWN or LVM UUID; for a medium a digest; for a file system the id that
 *     its NFS server gives it, its UUID, or the source of its mount if Leasehold does not know the
 *     type. Empty if there is none
 * @param inode the inode number; 0 for a device, a medium, and a file that the file server does not
 *     show to root
 * @param withLeases whether this file lies on the same machine as the lease directory
 */
public record DiskIdentity(String path, String type, String id, long inode, boolean withLeases) {
  /** The type of a block device. */
  public static final String DEVICE = "device";

  /** The type of the image of a CD. Each host may have its own copy of that. */
  public static final String MEDIUM = "medium";

  /** The beginning of the id of a logical volume. */
  public static final String LOGICAL_VOLUME = "lvm:";

  /** Whether the path led to a logical volume of LVM. */
  public boolean isLogicalVolume() {
    return type.equals(DEVICE) && id.startsWith(LOGICAL_VOLUME);
  }

  /**
   * Whether this host has the very same data at the path.
   *
   * @param here what the path leads to on this host
   * @param isSameHost whether this identity was taken on this host, too
   */
  public boolean isSame(DiskIdentity here, boolean isSameHost) {
    if (!isFile() || !here.isFile()) {
      return type.equals(here.type)
          && ((id.isEmpty() || here.id.isEmpty())
              ? (isSameHost || type.equals(MEDIUM))
              : id.equals(here.id));
    }
    boolean isSameInode = inode == here.inode || inode == 0 || here.inode == 0;
    if (isLocal() || here.isLocal()) {
      // A file server sees its export as local. Cloned hosts have equal UUIDs and inode numbers.
      boolean isOneMachine =
          (withLeases && here.withLeases) || (isSameHost && type.equals(here.type));
      return isOneMachine && isSameInode && !hasOtherId(here);
    }
    if (Sharing.of(type) == Sharing.UNKNOWN && type.equals(here.type)) {
      // Some FUSE file systems make up new inode numbers at each mount.
      return isSameInode || id.equals(here.id);
    }
    return isSameInode && !hasOtherId(here);
  }

  /** Whether the path leads to any file on the same storage here, as seen from another host. */
  public boolean isOnSameStorage(DiskIdentity here) {
    return isFile() && new DiskIdentity(path, type, id, here.inode, withLeases).isSame(here, false);
  }

  /**
   * Whether the two file systems are known to have different ids. Ids are comparable only within a
   * type, because a server may have different ids for NFS 3 and NFS 4.
   */
  private boolean hasOtherId(DiskIdentity here) {
    return type.equals(here.type) && !id.isEmpty() && !here.id.isEmpty() && !id.equals(here.id);
  }

  private boolean isFile() {
    return !type.equals(DEVICE) && !type.equals(MEDIUM);
  }

  private boolean isLocal() {
    return Sharing.of(type) == Sharing.LOCAL;
  }

  /** Describes the identity for people, as in {@code a file on nfs4 (nfs:7c1f:0)}. */
  public String description() {
    String detail = id.isEmpty() ? "" : " (" + id + ")";
    if (!isFile()) {
      return "a " + type + detail;
    }
    return (isLocal() ? "a file on local " : "a file on ") + type + detail;
  }

  Fields fields() {
    return new Fields()
        .put("path", path)
        .put("type", type)
        .put("id", id)
        .put("inode", inode)
        .put("with_leases", withLeases);
  }

  /** Reads the identities in the head of a guest's record. */
  public static List<DiskIdentity> allIn(Fields head) throws DamagedRecordException {
    List<DiskIdentity> all = new ArrayList<>();
    for (Fields item : head.items("identity")) {
      all.add(
          new DiskIdentity(
              item.text("path"),
              item.text("type"),
              item.text("id"),
              item.get("inode", Long::parseLong),
              item.get("with_leases", Boolean::parseBoolean)));
    }
    return all;
  }
}
