// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import static java.util.stream.Collectors.joining;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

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

  private static final String STRING = "\"((?:[^\"\\\\]++|\\\\.)*+)\"";

  /** A token of QEMU's JSON: a brace, a string, or a key whose value is a string or true. */
  private static final Pattern TOKEN =
      Pattern.compile("[{}]|" + STRING + "(?:\\s*+:\\s*+(?:" + STRING + "|(true)))?");

  /** Returns the bitmaps of each node in the answer to {@link #QUERY}, by the node's name. */
  static Map<String, List<Bitmap>> byNode(String json) {
    Map<String, List<Bitmap>> nodes = new HashMap<>();
    Deque<Map<String, String>> open = new ArrayDeque<>();
    List<Map<String, String>> ofNode = new ArrayList<>();
    for (Matcher token = TOKEN.matcher(json); token.find(); ) {
      if (token.group().equals("{")) {
        open.push(new HashMap<>());
      } else if (open.isEmpty()) {
        break;
      } else if (token.group().equals("}")) {
        Map<String, String> object = open.pop();
        if (open.size() == 2 && object.containsKey("persistent")) {
          ofNode.add(object);
        } else if (open.size() == 1) {
          String node = object.getOrDefault("node-name", "");
          nodes.put(node, ofNode.stream().map(it -> of(node, it)).toList());
          ofNode.clear();
        }
      } else if (token.group(2) != null || token.group(3) != null) {
        String value = token.group(2) != null ? token.group(2) : "true";
        open.element().put(token.group(1), value.replaceAll("\\\\([\"\\\\/])", "$1"));
      }
    }
    return nodes;
  }

  private static Bitmap of(String node, Map<String, String> object) {
    return new Bitmap(node, object.getOrDefault("name", ""), object.containsKey("inconsistent"));
  }

  /** Returns the QMP command that removes these bitmaps in one transaction. */
  static String removalOf(List<Bitmap> bitmaps) {
    return bitmaps.stream()
        .map(it ->
            "{\"type\":\"block-dirty-bitmap-remove\",\"data\":{\"node\":\"%s\",\"name\":\"%s\"}}"
                .formatted(escaped(it.node), escaped(it.name)))
        .collect(joining(",", "{\"execute\":\"transaction\",\"arguments\":{\"actions\":[", "]}}"));
  }

  private static String escaped(String text) {
    return text.replaceAll("[\"\\\\]", "\\\\$0");
  }
}
