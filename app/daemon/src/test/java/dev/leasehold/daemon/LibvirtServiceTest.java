// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import org.junit.jupiter.api.Test;

class LibvirtServiceTest {
  /** Clients in C take 4096 bytes for all that the daemon tells of itself. */
  @Test
  void aLongTextIsCutAsItIsSentAndBetweenCharacters() {
    assertThat(LibvirtService.cut("a b")).isEqualTo("a+b");
    String words = "\u65e5\ud83d\ude00".repeat(400);
    String sent = LibvirtService.cut(words);
    assertThat(sent).hasSizeBetween(1180, 1200);
    assertThat(words).startsWith(URLDecoder.decode(sent, StandardCharsets.UTF_8));
  }
}
