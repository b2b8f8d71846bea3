// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cluster.fault.Finding.Topic;
import dev.leasehold.console.args.Arguments;
import dev.leasehold.console.args.Option;
import dev.leasehold.console.args.UsageException;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The option {@code --accept}, with which an administrator accepts the findings of a topic. */
public final class AcceptedRisks {
  public static final Option OPTION =
      Option.repeated(
          "accept",
          "TOPIC",
          "Accept a known risk, so that it counts only as a warning. The topics are: "
              + topics()
              + ".");

  private AcceptedRisks() {}

  /**
   * Returns the topics that a command line accepts.
   *
   * @throws UsageException if a word names no topic
   */
  public static Set<Topic> of(Arguments arguments) throws UsageException {
    Set<Topic> accepted = EnumSet.noneOf(Topic.class);
    for (String given : arguments.values(OPTION.name())) {
      List<Topic> named = Stream.of(Topic.values()).filter(it -> word(it).equals(given)).toList();
      if (named.isEmpty()) {
        throw new UsageException("--accept " + given + ": expected one of " + topics());
      }
      accepted.addAll(named);
    }
    return accepted;
  }

  /** Returns the word by which the option and the output of {@code check} name a topic. */
  public static String word(Topic topic) {
    return topic.name().toLowerCase(Locale.ROOT).replace('_', '-');
  }

  private static String topics() {
    return Stream.of(Topic.values()).map(AcceptedRisks::word).collect(Collectors.joining(", "));
  }
}
