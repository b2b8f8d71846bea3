// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * The changes that a setup is going to make, in their order, and its notes for the administrator.
 */
final class Plan {
  /** The work of one step. */
  @FunctionalInterface
  interface Work {
    /** Changes the host or the store, and may report its progress. */
    void run(Terminal terminal) throws Failure, LeaseFailure, LeaseException, IOException;
  }

  /**
   * One change.
   *
   * @param description the line of the plan; empty if the step only completes an earlier one
   */
  private record Step(String description, Work work) {}

  private final List<Step> steps = new ArrayList<>();
  private final List<Step> stepsAfterJoin = new ArrayList<>();
  private final List<String> notes = new ArrayList<>();
  private final List<String> toDo = new ArrayList<>();
  private boolean restartsDaemon;
  private boolean isAbandoned;

  void step(String description, Work work) {
    steps.add(new Step(description, work));
  }

  /** Adds the line for a change that another step or the daemon makes. */
  void announce(String description) {
    step(description, _ -> {});
  }

  /** Adds a step that needs a daemon which has joined the store. */
  void stepAfterJoin(String description, Work work) {
    stepsAfterJoin.add(new Step(description, work));
  }

  /** Adds a remark that is shown before the changes. */
  void note(String description) {
    notes.add(description);
  }

  /**
   * Names something that the host needs, and that only the administrator can do. A step may call
   * this, too.
   */
  void addManualStep(String description) {
    toDo.add(description);
  }

  List<String> toDo() {
    return List.copyOf(toDo);
  }

  /** Returns {@code usual}, but never success while something is {@linkplain #toDo left to do}. */
  int exitCode(int usual) {
    return usual == ExitCode.OK.number() && !toDo.isEmpty() ? ExitCode.NO.number() : usual;
  }

  /** Returns the line that follows the steps, once it is known whether the host works. */
  String conclusion(boolean works) {
    if (!works || !toDo.isEmpty()) {
      return "The setup of this host is NOT finished.\n";
    }
    return isEmpty() ? "" : "Done.\n";
  }

  /** Says that the steps change what the daemon reads only at its start. */
  void restartDaemon() {
    restartsDaemon = true;
  }

  boolean restartsDaemon() {
    return restartsDaemon;
  }

  /** Skips the remaining steps. A step calls this if another host has created the cluster. */
  void abandon() {
    isAbandoned = true;
  }

  boolean isAbandoned() {
    return isAbandoned;
  }

  boolean isEmpty() {
    return steps.isEmpty() && stepsAfterJoin.isEmpty();
  }

  /** Returns the plan as the administrator reads it: one line for each note and each change. */
  String text() {
    StringBuilder text = new StringBuilder();
    notes.forEach(note -> text.append("Note: ").append(Printable.line(note)).append("\n"));
    text.append(
        isEmpty() ? "Nothing is to be changed on this host.\n" : "To be changed on this host:\n");
    Stream.concat(steps.stream(), stepsAfterJoin.stream())
        .map(Step::description)
        .filter(description -> !description.isEmpty())
        .forEach(
            description -> text.append("  * ").append(Printable.line(description)).append("\n"));
    return text.toString();
  }

  /**
   * Runs the steps.
   *
   * @param awaitJoin waits until the daemon has joined, or has failed to
   */
  void execute(Terminal terminal, Runnable awaitJoin) throws Failure {
    run(steps, terminal);
    if (!isAbandoned && !stepsAfterJoin.isEmpty()) {
      awaitJoin.run();
      run(stepsAfterJoin, terminal);
    }
    terminal.endProgress();
  }

  private void run(List<Step> some, Terminal terminal) throws Failure {
    for (Step step : some) {
      if (isAbandoned) {
        return;
      }
      if (!step.description().isEmpty()) {
        terminal.progress(step.description());
      }
      try {
        step.work().run(terminal);
      } catch (LeaseFailure e) {
        throw new Failure(ExitCode.BAD_CONFIGURATION, e.message(), e);
      } catch (IOException | LeaseException e) {
        throw new Failure(
            ExitCode.IO_ERROR,
            "the setup is not finished: %s\nFix that, and run this command again; it continues where it has stopped."
                .formatted(Reason.of(e)),
            e);
      }
    }
  }
}
