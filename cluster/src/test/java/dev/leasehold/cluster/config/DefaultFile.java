// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;

/** The commented default file as it is shipped: it says what each key means. */
final class DefaultFile {
  private static final Path SHIPPED =
      Path.of(System.getProperty("leasehold.root"), "cluster/src/main/conf/leasehold.conf");

  private static final Pattern ENTRY =
      Pattern.compile("\n\n((?:# .*\n)+)# Accepted: (.*)\\.\n#([a-z_]+) = (.*)");

  private DefaultFile() {}

  /**
   * One key.
   *
   * @param help what it means, in one line
   * @param example the default, or an example where there is none
   */
  record Entry(String key, String help, String accepted, String example) {
    /** The default as the documentation has it. */
    String defaultValue() {
      return switch (key) {
        case "require_lease_for_disks" -> "0 with auto_disk_leases = 1, else 1";
        case "user", "group", "host_name" -> "unset";
        default -> example;
      };
    }
  }

  static List<Entry> entries() throws IOException {
    return ENTRY
        .matcher(Files.readString(SHIPPED))
        .results()
        .map(found ->
            new Entry(
                found.group(3),
                found.group(1).substring(2).strip().replace("\n# ", " "),
                found.group(2),
                found.group(4)))
        .toList();
  }

  /** Every key with the value that is shown. */
  static String settings() throws IOException {
    StringBuilder text = new StringBuilder();
    entries().forEach(entry -> text.append(entry.key() + " = " + entry.example() + "\n"));
    return text.toString();
  }

  /** The rows of docs/reference/configuration.md. */
  static String markdown() throws IOException {
    StringBuilder rows =
        new StringBuilder("| key | accepted | default | meaning |\n| --- | --- | --- | --- |\n");
    for (Entry entry : entries()) {
      boolean ours = !Key.of(entry.key()).orElseThrow().ofTheOriginal();
      String help = entry.help().replace("<", "`<").replace(">", ">`");
      rows.append("| `" + entry.key() + "`" + (ours ? " *" : "") + " | " + entry.accepted());
      rows.append(" | " + entry.defaultValue() + " | " + help + " |\n");
    }
    return rows.toString();
  }
}
