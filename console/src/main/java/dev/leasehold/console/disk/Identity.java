// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.disk;

/** Which of a disk's names its lease is derived from. */
public enum Identity {
  /** The absolute path as it is written, which is what libvirt's sanlock plugin uses. */
  PATH,
  /** The path with every symbolic link resolved. The path of a device is used as it is written. */
  CANONICAL,
  /** The path as it is written. A disk that has other names too is refused. */
  ONLY
}
