// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Test;

class GuestArchiveTest {
  private static final int BLOCK = 4096;

  private final Random random = new Random(1);

  private byte[] randomBytes(int length) {
    byte[] bytes = new byte[length];
    random.nextBytes(bytes);
    return bytes;
  }

  private static byte[] padding(int length, int value) {
    byte[] bytes = new byte[length];
    Arrays.fill(bytes, (byte) value);
    return bytes;
  }

  private static byte[] joined(byte[]... pieces) {
    ByteArrayOutputStream all = new ByteArrayOutputStream();
    Arrays.stream(pieces).forEach(all::writeBytes);
    return all.toByteArray();
  }

  /** Packs the content twice, so that a part also follows the padding of another part. */
  private static int packedLength(byte[] content) throws IOException {
    GuestArchive archive =
        GuestArchive.of(
            Map.of("a", new ByteArrayInputStream(content), "b", new ByteArrayInputStream(content)));
    for (String part : List.of("a", "b")) {
      ByteArrayOutputStream unpacked = new ByteArrayOutputStream();
      assertThat(archive.unpack(part, unpacked, content.length)).isTrue();
      assertThat(Arrays.equals(unpacked.toByteArray(), content)).isTrue();
    }
    return archive.bytes().length;
  }

  @Test
  void theLengthDoesNotTellWhetherAGuessRepeatsASecret() throws IOException {
    byte[] secret = randomBytes(BLOCK / 2);
    byte[] padding = padding(3 * BLOCK, 0xff);
    List<byte[]> guesses =
        List.of(
            secret,
            randomBytes(secret.length),
            joined(Arrays.copyOf(secret, 20), randomBytes(secret.length - 20)),
            padding(secret.length, 0xff));
    Set<List<Integer>> lengths = new HashSet<>();
    for (byte[] guess : guesses) {
      lengths.add(
          List.of(
              packedLength(joined(secret, guess)),
              packedLength(joined(secret, guess, padding)),
              packedLength(joined(padding, secret, guess, padding, guess, secret, guess))));
    }
    assertThat(lengths).hasSize(1);
  }

  @Test
  void thePaddingOfUefiVariablesOnArmIsCompressed() throws IOException {
    byte[] used = joined(randomBytes(100 << 10), padding(668 << 10, 0xff));
    GuestArchive archive =
        GuestArchive.of(Map.of("a", new ByteArrayInputStream(Arrays.copyOf(used, 64 << 20))));

    assertThat(archive.bytes().length).isLessThan(1 << 20);
  }
}
