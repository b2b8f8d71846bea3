// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.process;

import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * A small process beside this one that knows what is to be done when this one dies, since its input
 * ends then. If somebody kills it, another is started, and told the same. Thread-safe.
 */
public final class GuardProcess {
  private static final int PATIENCE_SECONDS = 2;

  private final List<String> argv;
  private final Map<String, String> environment;
  private final List<Integer> inherited;
  private final Runnable onLoss;
  private final Map<String, String> told = new LinkedHashMap<>();
  private ChildProgram process;
  private boolean done;

  /**
   * Starts it.
   *
   * @param argv path of the program, and its arguments
   * @param inherited see {@link ChildProgram#start}
   * @param onLoss called when it was killed and another one took its place
   * @throws IOException if it cannot be started
   */
  public GuardProcess(
      List<String> argv, Map<String, String> environment, List<Integer> inherited, Runnable onLoss)
      throws IOException {
    this.argv = List.copyOf(argv);
    this.environment = Map.copyOf(environment);
    this.inherited = List.copyOf(inherited);
    this.onLoss = onLoss;
    synchronized (this) { // it may end before it is known here
      this.process = ChildProgram.start(argv, environment, inherited);
      replaceOnceEnded(process);
    }
  }

  /** At once, and on this very thread, if it has ended already: it must be {@link #process}. */
  private void replaceOnceEnded(ChildProgram started) {
    var _ = started.ended().thenAccept(code -> replace(started, code));
  }

  private void replace(ChildProgram ended, int code) {
    synchronized (this) {
      if (done || !ended.equals(process)) {
        return;
      }
      try {
        process = ChildProgram.start(argv, environment, inherited);
        replaceOnceEnded(process);
      } catch (IOException e) {
        return; // this process still does all that the guard would do while it lives
      }
      told.values().forEach(process::tell);
    }
    if (code != 0) {
      onLoss.run(); // else it has done its work: this process was frozen, and will say so
    }
  }

  /**
   * Tells it how something is now.
   *
   * @param what the first word of the line, which counts until the next one with that word
   */
  public synchronized void tell(String what, String how) {
    String line = what + " " + how;
    told.put(what, line);
    process.tell(line);
  }

  /** Lets it do what is left to do once this process has ended. */
  public synchronized void leaving() {
    done = true;
    process.tell("leaving");
  }

  /** Ends it: nothing is left to guard. */
  public void done() {
    ChildProgram last;
    synchronized (this) {
      done = true;
      process.tell("done");
      last = process;
    }
    try {
      var _ = last.ended().get(PATIENCE_SECONDS, TimeUnit.SECONDS);
    } catch (InterruptedException | ExecutionException | TimeoutException e) {
      last.kill();
    }
  }
}
