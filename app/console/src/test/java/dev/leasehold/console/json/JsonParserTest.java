// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.json;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import java.math.BigDecimal;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class JsonParserTest {
  private static final String OBJECT =
      """
      {"a":"plain","b":"q\\"\\\\\\n\\u00e4","c":[true,false,null,0,12],"d":{"e":{},"f":[]},"g":""}\
      """;

  @Test
  void anObjectIsWrittenAgainAsItWasRead() {
    Json parsed = JsonParser.parse(OBJECT);
    assertThat(parsed.get("b", String.class)).isEqualTo("q\"\\\nä");
    assertThat(JsonWriter.line(JsonParser.parse(JsonWriter.render(parsed))).replace(" ", ""))
        .isEqualTo(OBJECT.replace("\\u00e4", "ä"));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "0",
        "7",
        "10",
        "-1",
        "1.5",
        "2e3",
        "999999999999999999",
        "9223372036854775807",
        "9999999999999999999",
        "18446744073709551615"
      })
  void aNumberKeepsItsValue(String number) {
    for (String text : new String[] {"{\"n\":" + number + "}", "{\"n\": " + number + " }"}) {
      assertThat(new BigDecimal(JsonParser.parse(text).get("n", Number.class).toString()))
          .isEqualByComparingTo(number);
    }
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"01", "1x", "-", "1.", "tru", "nul", "falsy", "[1,]", "[1 2]", "{1:2}", ""})
  void aMalformedValueIsRefused(String value) {
    assertThatIllegalArgumentException()
        .isThrownBy(() -> JsonParser.parse("{\"n\":" + value + "}"));
  }

  /** A daemon that is killed may have sent any part of its report. */
  @Test
  void everyIncompleteTextIsRefusedAndSoIsTextAfterTheObject() {
    for (int length = 0; length < OBJECT.length(); length++) {
      String part = OBJECT.substring(0, length);
      assertThatIllegalArgumentException().as(part).isThrownBy(() -> JsonParser.parse(part));
    }
    assertThatIllegalArgumentException().isThrownBy(() -> JsonParser.parse(OBJECT + "{}"));
  }
}
