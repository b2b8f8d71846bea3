// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

/**
 * All that {@code status --monitor} gives to a monitoring system, in the format of a Nagios plugin.
 *
 * @param text one line without its line break, which is safe to print
 */
public record MonitorLine(String text, int exitCode) {
  /** Returns the headline of a status, with the action for its most urgent incident. */
  public static MonitorLine of(StatusDocument status) {
    Headline headline = status.verdict();
    String action =
        status.incidents().stream()
            .filter(it -> it.ended().isEmpty())
            .limit(1)
            .flatMap(it -> it.action().stream())
            .filter(it -> !headline.line().contains(it))
            .map("; "::concat)
            .findFirst()
            .orElse("");
    return of(headline.level(), headline.line() + action);
  }

  /** Returns the line for a state that no status describes, such as an error of the command. */
  public static MonitorLine of(Headline.Level level, String state) {
    return new MonitorLine("LEASEHOLD " + level.forMonitor() + " - " + state, level.number());
  }
}
