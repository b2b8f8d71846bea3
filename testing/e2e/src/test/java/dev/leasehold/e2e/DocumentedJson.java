// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import com.networknt.schema.SchemaRegistry;
import com.networknt.schema.SpecificationVersion;
import dev.leasehold.report.json.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Checks output against the published JSON Schema, and also refuses members that the schema does
 * not name.
 */
final class DocumentedJson {
  private static final Path SCHEMA =
      Path.of(System.getProperty("leasehold.root"), "docs/reference/leasehold.schema.json");

  private DocumentedJson() {}

  static List<?> violations(String command, String output) throws IOException {
    ObjectNode schema = Json.parse(Files.readString(SCHEMA), ObjectNode.class);
    schema.remove("anyOf");
    schema.put("$ref", "#/$defs/" + command);
    for (JsonNode definition : schema.get("$defs")) {
      if (definition.has("properties")) {
        ((ObjectNode) definition).put("additionalProperties", false);
      }
    }
    return SchemaRegistry.withDefaultDialect(SpecificationVersion.DRAFT_2020_12)
        .getSchema(schema)
        .validate(Json.parse(output, JsonNode.class));
  }

  static void check(String command, String output) throws IOException {
    assertThat(violations(command, output)).as(output).isEmpty();
  }
}
