// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.disk;

/** Which of its names a disk's lease goes by. */
public enum Identity {
  /** The absolute path as it is written, which is what libvirt's plugin and C hosts go by. */
  PATH,
  /** The path with every symbolic link resolved; that of a device as it is written. */
  CANONICAL,
  /** The path as it is written, and none but a disk's only name is accepted. */
  ONLY
}
