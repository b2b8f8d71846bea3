// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

/** The rule that decides when two paths are the same disk. */
public enum LeaseIdentity {
  /** The path as it is written, which is what libvirt's sanlock plugin uses. */
  PATH,
  /** The path, and also the path with every symbolic link resolved. */
  CANONICAL,
  /** The path, and also the device's WWN or LVM UUID, or the file's file system and inode. */
  DEVICE
}
