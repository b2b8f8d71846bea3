// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.console.args.UsageException;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.Iterator;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import picocli.CommandLine.Option;

/** The option {@code --accept}, with which an administrator accepts the findings of a topic. */
public final class AcceptedRisks {
  @Option(
      names = "--accept",
      paramLabel = "TOPIC",
      completionCandidates = Topics.class,
      description =
          "Accept a known risk, so that it counts only as a warning. The topics are:"
              + " ${COMPLETION-CANDIDATES}.")
  List<String> names = new ArrayList<>();

  /**
   * Returns the topics that a command line accepts.
   *
   * @throws UsageException if a word names no topic
   */
  public Set<Topic> topics() throws UsageException {
    Set<Topic> accepted = EnumSet.noneOf(Topic.class);
    for (String given : names) {
      String mistake = "--accept " + given + ": expected one of " + String.join(", ", new Topics());
      accepted.add(Topic.named(given).orElseThrow(() -> new UsageException(mistake)));
    }
    return accepted;
  }

  static final class Topics implements Iterable<String> {
    @Override
    public Iterator<String> iterator() {
      return Stream.of(Topic.values()).map(Topic::word).iterator();
    }
  }
}
