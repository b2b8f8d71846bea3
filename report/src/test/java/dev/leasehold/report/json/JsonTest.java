// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.json;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.testkit.JsonReader;
import java.io.IOException;
import java.math.BigInteger;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import org.junit.jupiter.api.Test;

class JsonTest {
  record Sample(
      String text,
      boolean yes,
      List<Long> none,
      Map<String, Long> empty,
      Optional<String> unknown,
      BigInteger huge,
      List<Long> list) {}

  @Test
  void layout() {
    Sample object =
        new Sample(
            "a", true, List.of(), Map.of(), Optional.empty(), Json.unsigned(-1), List.of(1L, 2L));
    assertThat(Json.indented(object))
        .isEqualTo(
            """
            {
              "text": "a",
              "yes": true,
              "none": [],
              "empty": {},
              "unknown": null,
              "huge": 18446744073709551615,
              "list": [
                1,
                2
              ]
            }
            """);
  }

  @Test
  void anyStringComesBackAsItWas() {
    long seed = System.nanoTime();
    Random random = new Random(seed);
    for (int i = 0; i < 2000; i++) {
      StringBuilder text = new StringBuilder();
      for (int j = random.nextInt(20); j > 0; j--) {
        text.append(
            switch (random.nextInt(4)) {
              case 0 -> (char) random.nextInt(0x80);
              case 1 -> (char) random.nextInt(0x10000);
              case 2 -> "\"\\/\b\n".charAt(random.nextInt(5));
              default -> (char) (0xD800 + random.nextInt(0x800));
            });
      }
      String written = Json.indented(Map.of(text.toString(), text.toString()));
      assertThat(JsonReader.read(written))
          .as("seed %d", seed)
          .isEqualTo(Map.of(characters(text), characters(text)));
    }
  }

  /** The text with U+FFFD in place of every lone surrogate. */
  private static String characters(CharSequence text) {
    return text.codePoints()
        .map(c -> Character.getType(c) == Character.SURROGATE ? 0xFFFD : c)
        .collect(StringBuilder::new, StringBuilder::appendCodePoint, StringBuilder::append)
        .toString();
  }

  @Test
  void aTextCannotEndTheScriptOfAPage() {
    assertThat(Json.line("</script>\033\177"))
        .isEqualToIgnoringCase("\"\\u003c/script>\\u001b\\u007f\"");
  }

  record Parsed(boolean isHeld, List<Duration> times, Optional<Instant> endsAt) {}

  @Test
  void onlyAnOptionalMemberMayBeMissing() throws IOException {
    assertThat(Json.parse("{\"is_held\":true,\"times\":[-1.5],\"new\":1}", Parsed.class))
        .isEqualTo(new Parsed(true, List.of(Duration.ofMillis(-1500)), Optional.empty()));
    for (String text :
        List.of(
            "{\"times\":[]}",
            "{\"is_held\":true}",
            "{\"is_held\":true,\"times\":[null]}",
            "null",
            "")) {
      assertThatThrownBy(() -> Json.parse(text, Parsed.class), text)
          .isInstanceOf(IOException.class);
    }
  }
}
