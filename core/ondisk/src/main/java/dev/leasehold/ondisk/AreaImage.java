// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

import java.lang.foreign.MemorySegment;
import java.util.SortedMap;
import java.util.function.Consumer;

/**
 * The content of a whole area, represented by the few sectors that are not zero. A caller may write
 * the whole area, or allocate its space and write only the pieces.
 *
 * @param pieces bytes by offset from the start of the area, without overlap; the map and its arrays
 *     are not copied
 */
public record AreaImage(Geometry geometry, SortedMap<Long, byte[]> pieces) {

  /** Writes the whole area at {@code offset}, with zeros between the pieces. */
  public void writeTo(MemorySegment segment, long offset) {
    Bytes.zero(segment, offset, geometry.alignSize());
    pieces.forEach((at, piece) ->
        MemorySegment.copy(MemorySegment.ofArray(piece), 0, segment, offset + at, piece.length));
  }

  /** Adds one sector to this image, and returns the image. */
  AreaImage with(long offset, Consumer<MemorySegment> content) {
    byte[] sector = new byte[geometry.sectorSize()];
    content.accept(MemorySegment.ofArray(sector));
    pieces.put(offset, sector);
    return this;
  }
}
