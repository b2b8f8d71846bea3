// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import java.util.Optional;

/**
 * A location on shared storage: 1040 bytes (docs/spec/wire.md 2).
 *
 * @param path file or device: the bytes before the NUL of its field, all of them if there is none
 * @param offset bytes from its start
 * @param sectorSize in STATUS replies the sector size of the opened disk; else 0
 * @param descriptor in STATUS replies of the C daemon the number of a descriptor, else 0
 */
public record WireDisk(Octets path, long offset, int sectorSize, int descriptor)
    implements WirePart {

  /** Bytes of the structure. */
  public static final int SIZE = 1040;

  /** Bytes of the field for the path. */
  public static final int PATH_SIZE = 1024;

  /** An empty path at offset 0. */
  public static final WireDisk NONE = new WireDisk(Octets.NONE, 0, 0, 0);

  /**
   * Creates a location from a path and an offset in bytes.
   *
   * @throws IllegalArgumentException if the path is longer than 1023 bytes of UTF-8 or holds a NUL
   */
  public static WireDisk of(String path, long offset) {
    Octets content = Octets.of(path);
    if (content.length() >= PATH_SIZE || path.indexOf('\0') >= 0) {
      throw new IllegalArgumentException("a path has at most 1023 bytes and no NUL");
    }
    return new WireDisk(content, offset, 0, 0);
  }

  static WireDisk read(Layout in) {
    return new WireDisk(in.text(PATH_SIZE), in.u64(), in.u32(), in.u32());
  }

  @Override
  public void write(Layout out) {
    out.octets(path, PATH_SIZE).u64(offset).u32(sectorSize).u32(descriptor);
  }

  /** The path as text; empty if it has no terminator or is not UTF-8. */
  public Optional<String> usablePath() {
    return path.length() == PATH_SIZE ? Optional.empty() : path.text();
  }
}
