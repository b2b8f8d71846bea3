// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import java.util.HexFormat;

/**
 * The lock value block of a lease as it is in memory.
 *
 * @param hex one sector of bytes, in hexadecimal
 * @param changed whether it is still to be written to the disk
 */
public record LockValue(String hex, boolean changed) {

  static LockValue of(byte[] bytes, boolean changed) {
    return new LockValue(HexFormat.of().formatHex(bytes), changed);
  }

  byte[] bytes() {
    return HexFormat.of().parseHex(hex);
  }
}
