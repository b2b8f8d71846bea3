// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

import dev.leasehold.packaging.walk.Session.Result;
import java.time.LocalTime;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;

/** The steps and commands of the current guest, for the report of a finding. Thread-safe. */
final class History {
  private final List<String> lines = new ArrayList<>();
  private String lastCommand = "";

  synchronized void note(String text) {
    lines.add(LocalTime.now().truncatedTo(ChronoUnit.MILLIS) + " " + text);
  }

  /** Notes a command that has just ended. Of a command that is polled, only the first try stays. */
  synchronized void command(String command, long beginNanos, Result result) {
    String outcome = result.ok() ? "" : "\n" + result.out().indent(20).stripTrailing();
    if (!lastCommand.equals(command + outcome)) {
      lastCommand = command + outcome;
      note(
          "  %s (%d ms)%s"
              .formatted(command, (System.nanoTime() - beginNanos) / 1_000_000, outcome));
    }
  }

  synchronized void clear() {
    lines.clear();
  }

  synchronized String text() {
    return String.join("\n", lines);
  }
}
