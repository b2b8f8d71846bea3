// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * A persistent dirty bitmap, in which QEMU notes the changes of an image for incremental backups.
 * libvirt has no calls for bitmaps, so this class has QEMU's commands (docs/spec/libvirt-api.md).
 *
 * @param node the name of the image in QEMU
 * @param isInconsistent whether a QEMU has ended without saving the bitmap, which is then useless
 */
public record Bitmap(String node, String name, boolean isInconsistent) {
  static final String QUERY =
      "{\"execute\":\"query-named-block-nodes\",\"arguments\":{\"flat\":true}}";

  private static final JsonMapper JSON = new JsonMapper();

  /**
   * Returns the bitmaps of each node in the answer to {@link #QUERY}, by the node's name.
   *
   * @throws LibvirtException if the answer is no JSON
   */
  static Map<String, List<Bitmap>> byNode(String answer) throws LibvirtException {
    Map<String, List<Bitmap>> nodes = new HashMap<>();
    try {
      for (JsonNode node : JSON.readTree(answer).path("return")) {
        String name = node.path("node-name").asString("");
        nodes.put(
            name,
            node.path("dirty-bitmaps")
                .valueStream()
                .filter(it -> it.path("persistent").asBoolean(false))
                .map(it ->
                    new Bitmap(
                        name,
                        it.path("name").asString(""),
                        it.path("inconsistent").asBoolean(false)))
                .toList());
      }
    } catch (JacksonException e) {
      throw LibvirtException.refused("QEMU's list of bitmaps is no valid JSON");
    }
    return nodes;
  }

  /** Returns the QMP command that removes these bitmaps in one transaction. */
  static String removalOf(List<Bitmap> bitmaps) {
    ObjectNode command = JSON.createObjectNode().put("execute", "transaction");
    ArrayNode actions = command.putObject("arguments").putArray("actions");
    for (Bitmap bitmap : bitmaps) {
      actions
          .addObject()
          .put("type", "block-dirty-bitmap-remove")
          .putObject("data")
          .put("node", bitmap.node)
          .put("name", bitmap.name);
    }
    return command.toString();
  }
}
