// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.disk;

import java.util.Arrays;

/**
 * Memory for large reads that remembers which sectors it holds. Hosts read the same MiB again and
 * again, and only the few sectors that have changed need to be copied. Only this class may write to
 * the memory.
 */
final class Mirror {
  private final byte[] memory;
  private final int unit;

  /**
   * The sector content at each position. {@link SimFile} never changes a content array, so
   * comparing references is enough.
   */
  private final byte[][] held;

  Mirror(int length, int unit) {
    this.memory = new byte[length];
    this.unit = unit;
    this.held = new byte[length / unit][];
    Arrays.fill(held, SimFile.HOLE);
  }

  byte[] memory() {
    return memory;
  }

  /** Reads the positions {@code from} up to {@code end}; position 0 is the sector {@code first}. */
  void read(SimFile file, int first, int from, int end) {
    for (int i = from; i < end; i++) {
      hold(i, file.content(first + i));
    }
  }

  /** Fills all positions from {@code position} on with zeros. */
  void clearFrom(int position) {
    for (int i = position; i < held.length; i++) {
      hold(i, SimFile.HOLE);
    }
  }

  @SuppressWarnings("ReferenceEquality") // content arrays never change
  private void hold(int position, byte[] content) {
    if (held[position] != content) {
      held[position] = content;
      SimFile.expand(content, memory, position * unit, unit);
    }
  }
}
