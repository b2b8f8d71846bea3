// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import dev.leasehold.linux.SystemProgram;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The settings that are in effect for one resource of DRBD 8.4 or 9 (docs/spec/block-storage.md).
 *
 * @param settings the resource's part of the output of {@code drbdsetup show}, which leaves out
 *     every setting that has its default value
 */
record DrbdResource(String name, String settings) {
  private static final Pattern RESOURCE = Pattern.compile("(?m)^resource \"?([^\\s\"]+)\"? \\{");
  private static final String FREEZES = "fencing resource-and-stonith";

  /** Parses the output of {@code drbdsetup show all}. */
  static List<DrbdResource> parse(List<String> lines) {
    return Stream.of(String.join("\n", lines).split("(?m)(?=^resource )", -1))
        .flatMap(text ->
            RESOURCE
                .matcher(text)
                .results()
                .map(head -> new DrbdResource(head.group(1), text.replaceAll("[ \t]+", " "))))
        .toList();
  }

  /** Whether {@code /dev/drbdMINOR} is a volume of this resource. */
  boolean hasMinor(long minor) {
    return has("device minor " + minor);
  }

  /**
   * Says why two nodes would both write to their copies once the replication link fails; empty if
   * they would not. A resource that only an administrator or a cluster manager can promote on a
   * second node counts as safe.
   */
  Optional<String> splitRisk(SystemProgram programs) {
    if (hasQuorum() || isSetEverywhere(FREEZES)) {
      return Optional.empty();
    }
    if (allowsTwoPrimaries(programs)) {
      // "fencing resource-only" does not help here, because it lets both primaries keep writing.
      return Optional.of(
          "allows two primaries, and has neither quorum nor \"fencing resource-and-stonith\"");
    }
    boolean promotesItself = isVersion9() && !has("auto-promote no");
    return promotesItself && !isSetEverywhere("fencing resource-(only|and-stonith)")
        ? Optional.of("is promoted by whoever opens it, and has neither quorum nor fencing")
        : Optional.empty();
  }

  private boolean allowsTwoPrimaries(SystemProgram programs) {
    if (isVersion9() || settings.contains("_remote_host")) {
      return has("allow-two-primaries yes");
    }
    // DRBD 8.4 forgets its network settings when it stands alone, as it does after a split brain.
    // A dry run of "drbdadm connect" prints the network settings of the configuration file instead.
    return programs
        .run("drbdadm", "--dry-run", "connect", name)
        .map(lines -> String.join(" ", lines).matches(".*--allow-two-primaries(=yes)?( .*)?"))
        .orElse(true);
  }

  /** Whether a node needs the votes of more than half of all nodes in order to write. */
  private boolean hasQuorum() {
    return has("quorum (majority|all)")
        || statement("quorum ([0-9]{1,2})")
            .matcher(settings)
            .results()
            .anyMatch(votes -> 2L * Integer.parseInt(votes.group(1)) > connections() + 1);
  }

  /** Whether each connection (DRBD 9) or each volume (DRBD 8.4) has a setting. */
  private boolean isSetEverywhere(String setting) {
    return count(setting) >= (isVersion9() ? connections() : count("device minor [0-9]+"));
  }

  private boolean isVersion9() {
    return has("node-id [0-9]+");
  }

  private long connections() {
    return count("_peer_node_id [0-9]+");
  }

  private boolean has(String setting) {
    return count(setting) > 0;
  }

  private long count(String setting) {
    return statement(setting).matcher(settings).results().count();
  }

  private static Pattern statement(String setting) {
    return Pattern.compile("(?m)^ ?" + setting + ";");
  }
}
