// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Processes.Handle;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Lists the processes of a run by following the kernel's lists of children down from the run's
 * keeper (keeper.sh). No other process is examined, so other users cannot slow the search down
 * (docs/decisions/0084-a-subreaper-keeps-the-processes-of-a-run.md). guard.sh searches in the same
 * way.
 *
 * <p>A list may miss a process that is just being started or orphaned. Only the end of the keeper
 * proves that none is left.
 */
public record RunProcesses(Processes processes) {
  /** The name that keeper.sh gives itself. */
  private static final String KEEPER = "lease-keeper";

  /** The name that guard.sh gives itself. The guard of a nested run must outlive that run. */
  private static final String GUARD = "lease-guard";

  /** The line that keeper.sh adds to the file of the run when the last process has ended. */
  private static final String ALL_ENDED = "all-ended";

  /**
   * The result of a search. It must be closed, which closes the handles.
   *
   * @param alive the live processes of the run
   * @param doubt why there may be more
   */
  public record Found(List<Handle> alive, Optional<String> doubt) implements AutoCloseable {
    /** Whether it is certain that nothing of the run lives. */
    public boolean nobody() {
      return alive.isEmpty() && doubt.isEmpty();
    }

    @Override
    public void close() {
      alive.forEach(Handle::close);
    }
  }

  /**
   * Whether the keeper has noted that all processes of its run have ended. If the keeper is gone
   * without that note, {@link MarkedProcesses} must search for them.
   *
   * @param record the file of a run of this user
   */
  public static boolean haveAllEnded(Path record) {
    try {
      return Files.readAllLines(record, StandardCharsets.ISO_8859_1).contains(ALL_ENDED);
    } catch (IOException e) {
      return false;
    }
  }

  /**
   * Finds the command, its descendants, and the descendants of {@code ancestor}. Keepers and guards
   * are left out, and so is what they run for themselves.
   *
   * @param ancestor the keeper, or the supervisor if the keeper was killed; it may have ended
   * @param spared pids that are left out; their descendants are not
   */
  public Found find(ProcessId ancestor, ProcessId command, Set<Integer> spared) {
    Walk walk = new Walk(spared);
    walk.attempt(() -> processes.find(ancestor).ifPresent(walk::descend));
    walk.attempt(() -> processes.find(command).ifPresent(walk::visit));
    return walk.finish();
  }

  /** One walk through a tree of processes. */
  private final class Walk {
    private final Set<Integer> spared;
    private final Set<Integer> seen = new HashSet<>();
    private final Set<Integer> parents = new HashSet<>();
    private final Deque<Integer> waiting = new ArrayDeque<>();
    private final List<Handle> alive = new ArrayList<>();
    private Optional<String> doubt = Optional.empty();

    Walk(Set<Integer> spared) {
      this.spared = spared;
    }

    /**
     * Runs one step. A failure does not end the walk, so that every process that can be found can
     * be ended.
     */
    void attempt(Runnable step) {
      try {
        step.run();
      } catch (RuntimeException e) {
        doubt = Optional.of(Reason.of(e));
      }
    }

    /** Queues the children of a process that is not listed itself, and closes its handle. */
    void descend(Handle process) {
      queueChildren(process.id().pid());
      process.close();
    }

    void visit(Handle process) {
      int pid = process.id().pid();
      String name = ProcFile.name(pid);
      if (!seen.add(pid) || name.equals(GUARD)) {
        process.close();
      } else if (name.equals(KEEPER) || spared.contains(pid)) {
        descend(process);
      } else {
        alive.add(process);
        queueChildren(pid);
      }
    }

    private void queueChildren(int pid) {
      try {
        // A keeper leads a session, in which there are only the programs that it runs for itself.
        boolean isKeeper = ProcFile.name(pid).equals(KEEPER);
        ProcFile.children(pid).stream()
            .filter(child -> !isKeeper || !ProcFile.isInSession(child, pid))
            .forEach(waiting::add);
        parents.add(pid);
      } catch (IOException e) {
        doubt = Optional.of(Reason.of(e));
      }
    }

    Found finish() {
      while (!waiting.isEmpty()) {
        int pid = waiting.remove();
        attempt(() -> processes.find(pid).ifPresent(this::visitIfChild));
      }
      return new Found(alive, doubt);
    }

    /**
     * Visits a process if its parent belongs to the run. Its pid may have been reused by an
     * unrelated process before the handle was opened.
     */
    private void visitIfChild(Handle process) {
      if (parents.contains(ProcFile.parent(process.id().pid()))) {
        visit(process);
      } else {
        process.close();
      }
    }
  }
}
