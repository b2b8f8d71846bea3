// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import dev.leasehold.console.HolderNames;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.LossReport.Stopped;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;

/**
 * Finds out what became of the holders that were told to stop.
 *
 * @param isAlive whether a process is alive
 * @param holds whether a live process may have leases
 */
public record StopOutcomes(Predicate<ProcessId> isAlive, Predicate<ProcessId> holds) {

  /** Returns the outcome of one holder, which is ENDED only if that is certain. */
  public StopOutcome of(Stopped holder) {
    if (holder.ended().isPresent() || !isAlive.test(holder.process())) {
      return StopOutcome.ENDED;
    }
    return holds.test(holder.process()) ? StopOutcome.RUNS : StopOutcome.PAUSED;
  }

  /** Whether a holder of this loss has not stopped yet. */
  public boolean stillRuns(LossReport loss) {
    return loss.holders().stream().anyMatch(holder -> of(holder) == StopOutcome.RUNS);
  }

  /** Groups holders by their outcomes, the most dangerous first. */
  public Map<StopOutcome, HolderNames> of(List<Stopped> holders) {
    Map<StopOutcome, HolderNames> outcomes = new EnumMap<>(StopOutcome.class);
    for (Stopped holder : holders) {
      outcomes
          .computeIfAbsent(of(holder), _ -> new HolderNames())
          .add(holder.process().pid(), holder.label());
    }
    return outcomes;
  }
}
