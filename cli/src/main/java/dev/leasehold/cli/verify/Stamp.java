// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteOrder;
import java.util.Arrays;

/**
 * What a participant writes into one sector. Every word of the sector depends on the others, so
 * that a torn write is detected.
 *
 * @param kind ALIVE, BEGIN or END
 * @param number a rising sequence number
 * @param owner the writer's host id
 * @param version the lver for BEGIN and END, and the count of sections for ALIVE
 * @param nanos the writer's CLOCK_MONOTONIC
 */
record Stamp(long kind, long number, long owner, long version, long nanos) {
  static final long ALIVE = 1;
  static final long BEGIN = 2;
  static final long END = 3;

  /** A sector that nobody has written to. */
  static final Stamp NONE = new Stamp(0, 0, 0, 0, 0);

  /** A sector with parts of several stamps, or with other contents. */
  static final Stamp TORN = new Stamp(-1, 0, 0, 0, 0);

  private static final long MAGIC = 0x7665_7269_6679_2122L;
  private static final ValueLayout.OfLong WORD =
      ValueLayout.JAVA_LONG_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);

  private long[] words(int count) {
    long[] fields = {MAGIC, kind, number, owner, version, nanos};
    long[] words = Arrays.copyOf(fields, count);
    Arrays.fill(words, fields.length, count, Arrays.hashCode(fields));
    return words;
  }

  /** Fills a sector with this stamp. */
  void write(MemorySegment sector) {
    long[] words = words((int) (sector.byteSize() / Long.BYTES));
    MemorySegment.copy(words, 0, sector, WORD, 0, words.length);
  }

  /** Reads a sector. */
  static Stamp read(MemorySegment sector) {
    long[] words = sector.toArray(WORD);
    Stamp stamp = new Stamp(words[1], words[2], words[3], words[4], words[5]);
    if (Arrays.equals(words, stamp.words(words.length))) {
      return stamp;
    }
    return Arrays.stream(words).allMatch(word -> word == 0) ? NONE : TORN;
  }
}
