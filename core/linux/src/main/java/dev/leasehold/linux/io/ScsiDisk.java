// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.io;

import dev.leasehold.linux.SystemProgram;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A position on the whole disk, to which SCSI commands are sent: their block numbers know nothing
 * of partitions and logical volumes.
 *
 * @param device major and minor number of the disk, "8:0"
 * @param offset bytes from its start
 */
record ScsiDisk(String device, long offset) {
  private static final int SYSFS_SECTOR = 512;
  private static final Pattern SEGMENT = Pattern.compile("(\\d+) (\\d+) linear (\\d+:\\d+) (\\d+)");

  /**
   * Maps an offset in a device to the underlying disk; may hang. Nothing is cached, because a
   * volume can grow and move while it is in use.
   *
   * @param sys /sys/dev/block
   * @param dmsetup runs dmsetup, for logical volumes
   * @param device the device's {@code major:minor}
   * @param offset bytes from the start of that device
   * @throws IOException if the offset cannot be mapped
   */
  static ScsiDisk of(Path sys, SystemProgram dmsetup, String device, long offset)
      throws IOException {
    Path known = sys.resolve(device);
    if (Files.exists(known.resolve("partition"))) {
      long start = SYSFS_SECTOR * Long.parseLong(Files.readString(known.resolve("start")).strip());
      String disk = Files.readString(known.toRealPath().resolveSibling("dev")).strip();
      return new ScsiDisk(disk, start + offset);
    }
    Path mapped = known.resolve("dm/uuid");
    // A multipath device counts as the disk itself.
    if (!Files.exists(mapped) || Files.readString(mapped).startsWith("mpath-")) {
      return new ScsiDisk(device, offset);
    }
    String table = table(dmsetup, device);
    Matcher segment = SEGMENT.matcher(table);
    while (segment.find()) {
      long from = offset - SYSFS_SECTOR * Long.parseLong(segment.group(1));
      if (from >= 0 && from < SYSFS_SECTOR * Long.parseLong(segment.group(2))) {
        long start = SYSFS_SECTOR * Long.parseLong(segment.group(4));
        return of(sys, dmsetup, segment.group(3), start + from);
      }
    }
    throw new IOException("byte " + offset + " is not on one disk: " + table);
  }

  /** How a logical volume is put together (dmsetup(8), "table"). */
  private static String table(SystemProgram dmsetup, String device) throws IOException {
    int colon = device.indexOf(':');
    String major = device.substring(0, colon);
    String minor = device.substring(colon + 1);
    return dmsetup
        .run("dmsetup", "table", "--major", major, "--minor", minor)
        .map(lines -> String.join("\n", lines))
        .orElseThrow(() -> new IOException("dmsetup does not tell what " + device + " is made of"));
  }
}
