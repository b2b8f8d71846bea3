// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.dump;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.report.json.Json;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

class TextWriterTest {
  @Test
  void layout() {
    JsonNode object =
        Json.tree(
            Json.object()
                .put("text", "a")
                .put("yes", true)
                .putPOJO("none", List.of())
                .putPOJO("empty", Json.object())
                .putPOJO("unknown", Optional.empty())
                .put("huge", Json.unsigned(-1))
                .putPOJO("list", List.of(1L, 2L)));
    assertThat(TextWriter.render(object))
        .isEqualTo(
            """
            text: a
            yes: yes
            none: none
            empty:
            huge: 18446744073709551615
            list: 1 2
            """);
  }
}
