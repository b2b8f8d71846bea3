// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.host;

import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.simulator.kernel.Scheduler;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/** The processes of one machine. Pids are few, so that they are soon used again. */
public final class ProcessTable {

  private static final int FIRST_PID = 100;
  private static final int PIDS = 24;

  private final Scheduler scheduler;
  private final TreeMap<Integer, SimProcess> byPid = new TreeMap<>();
  private final Map<ProcessId, SimProcess> ended = new HashMap<>();
  private int next = FIRST_PID;
  private long starts;

  /** Creates an empty table. */
  public ProcessTable(Scheduler scheduler) {
    this.scheduler = scheduler;
    // Pids repeat after a boot, but hardly ever together with their start times.
    this.starts = scheduler.now() / 1_000_000;
  }

  /** Starts a process. */
  public SimProcess start(String name, SimProcess.SignalBehavior signalBehavior) {
    while (byPid.containsKey(next)) {
      advance();
    }
    ProcessId id = new ProcessId(next, ++starts * 10);
    SimProcess process = new SimProcess(scheduler, id, name, signalBehavior);
    byPid.put(next, process);
    advance();
    process.onEnd(() -> {
      byPid.remove(id.pid(), process);
      ended.put(id, process);
    });
    return process;
  }

  /** The live process with this pid. */
  public Optional<SimProcess> find(int pid) {
    return Optional.ofNullable(byPid.get(pid));
  }

  /** Returns the process with this id, even if it has ended. */
  SimProcess known(ProcessId id) {
    return find(id.pid())
        .filter(process -> process.id().equals(id))
        .or(() -> Optional.ofNullable(ended.get(id)))
        .orElseThrow();
  }

  /** All live processes. */
  public List<SimProcess> all() {
    return new ArrayList<>(byPid.values());
  }

  /** Ends every process, as a reset of the machine does. */
  public void endAll() {
    all().forEach(SimProcess::end);
  }

  private void advance() {
    next++;
    if (next >= FIRST_PID + PIDS && byPid.size() < PIDS) {
      next = FIRST_PID;
    }
  }
}
