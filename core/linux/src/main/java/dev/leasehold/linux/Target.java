// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;

/** The file that a path leads to. */
public sealed interface Target {
  record Block(Device device) implements Target {}

  record Regular(Device fileSystem, long inode) implements Target {}

  /** A file that is neither a regular file nor a block device, such as a directory. */
  record Other(Device fileSystem, long inode) implements Target {}

  /**
   * A device number.
   *
   * @param major as in {@code major:minor}
   * @param minor as in {@code major:minor}
   */
  record Device(long major, long minor) {
    /** Decodes a device number as stat(2) gives it. */
    public static Device of(long encoded) {
      return new Device(
          ((encoded >>> 8) & 0xfff) | ((encoded >>> 32) & ~0xfffL),
          (encoded & 0xff) | ((encoded >>> 12) & ~0xffL));
    }

    /** Parses {@code major:minor}. */
    public static Device parse(String text) {
      String[] numbers = text.split(":", -1);
      return new Device(Long.parseLong(numbers[0]), Long.parseLong(numbers[1]));
    }

    @Override
    public String toString() {
      return major + ":" + minor;
    }
  }

  /** Finds what a path leads to, following symbolic links. */
  static Target of(Path path) throws IOException {
    Map<String, Object> status = Files.readAttributes(path, "unix:mode,dev,rdev,ino");
    Device fileSystem = Device.of(number(status, "dev"));
    long inode = number(status, "ino");
    return switch ((int) number(status, "mode") & 0170000) {
      case 0060000 -> new Block(Device.of(number(status, "rdev")));
      case 0100000 -> new Regular(fileSystem, inode);
      default -> new Other(fileSystem, inode);
    };
  }

  private static long number(Map<String, Object> status, String name) {
    return status.get(name) instanceof Number number ? number.longValue() : 0;
  }
}
