// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

/**
 * What statx tells about a file.
 *
 * @param mode type and permission bits
 * @param links number of names
 * @param device device that holds the file, major and minor in one number
 * @param inode number of the file on that device
 * @param size bytes
 * @param directAlign what direct I/O must be a multiple of, in bytes; 0 where the file does none;
 *     {@link #UNKNOWN} where kernel or file system do not tell
 */
public record FileStatus(
    int mode, long links, long device, long inode, long size, long directAlign) {

  /** The value of {@link #directAlign} if the kernel or the file system does not report it. */
  public static final long UNKNOWN = -1;

  /** S_ISGID, among the permission bits. */
  public static final int SET_GROUP_ID = 02000;

  private static final int TYPE = 0xF000;
  private static final int PERMISSIONS = 07777;
  private static final int EXECUTE = 0111;

  /** S_ISREG. */
  public boolean isRegularFile() {
    return (mode & TYPE) == 0x8000;
  }

  /** S_ISBLK. */
  public boolean isBlockDevice() {
    return (mode & TYPE) == 0x6000;
  }

  /** S_ISDIR. */
  public boolean isDirectory() {
    return (mode & TYPE) == 0x4000;
  }

  /** S_ISGID. */
  public boolean setsGroupId() {
    return (mode & SET_GROUP_ID) != 0;
  }

  /** Whether any execute bit is set. */
  public boolean isExecutable() {
    return (mode & EXECUTE) != 0;
  }

  /** The mode without the type. */
  public int permissions() {
    return mode & PERMISSIONS;
  }

  /**
   * An id that stays the same for a file until this host reboots. Network file systems get a new
   * device number with each mount, so their device is left out.
   */
  public String id() {
    return (device >>> 32 == 0 ? "" : device + ".") + inode;
  }

  /** Whether both statuses describe the same file. */
  public boolean sameFile(FileStatus other) {
    return device == other.device && inode == other.inode;
  }
}
