// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.foreign.MemorySegment;
import java.time.Instant;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class LastWriterTest {
  private static final LastWriter WRITER =
      new LastWriter(
          new UUID(1, 2),
          "wéb",
          "kvm1",
          42,
          7,
          Instant.ofEpochMilli(1_798_294_033_727L),
          "/srv/top");

  private static byte[] encoded(LastWriter writer) {
    byte[] sector = new byte[512];
    writer.encode(MemorySegment.ofArray(sector), 0, sector.length);
    return sector;
  }

  @Test
  void whatIsEncodedIsDecoded() {
    assertThat(LastWriter.decode(MemorySegment.ofArray(encoded(WRITER)), 0)).hasValue(WRITER);
    LastWriter saved = WRITER.withSaved(true);
    assertThat(LastWriter.decode(MemorySegment.ofArray(encoded(saved)), 0)).hasValue(saved);
  }

  /** A path that was cut would name another file. */
  @Test
  void anOverlayThatDoesNotFitIsLeftOut() {
    LastWriter writer = WRITER.withOverlay("/x".repeat(300));
    assertThat(writer.overlay()).isEmpty();
    assertThat(LastWriter.decode(MemorySegment.ofArray(encoded(writer)), 0)).hasValue(writer);
  }

  @Test
  void aDamagedRecordIsNone() {
    for (int at = 0; at < 512; at++) {
      byte[] sector = encoded(WRITER);
      sector[at] ^= 1;
      assertThat(LastWriter.decode(MemorySegment.ofArray(sector), 0)).as("byte %d", at).isEmpty();
    }
  }

  @Test
  void itsSectorIsTheFirstBehindTheNotes() {
    assertThat(Geometry.SECTOR_512.lastWriterOffset()).isEqualTo(2036 * 512);
  }
}
