// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.spi.LateWriter;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.Report;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.stream.Stream;

/**
 * Keeps the problems of the daemon that belong to no {@code Service}, from their beginning until
 * they are over. Thread-safe.
 */
public final class ProblemRegistry implements LeaseListener {

  private final EventLog events;
  private final Map<String, List<Problem>> open = new ConcurrentSkipListMap<>();

  /** Creates an empty set of problems. */
  public ProblemRegistry(EventLog events) {
    this.events = events;
  }

  /**
   * Reports a problem from now on, and records its beginning at once.
   *
   * @param about the key under which the problem is replaced or ended
   */
  public void begin(String about, Problem problem) {
    open.put(about, List.of(problem));
    events.problems().begin(problem);
  }

  /** Reports these problems instead of the previous problems with the key {@code about}. */
  public void note(String about, List<Problem> problems) {
    open.put(about, List.copyOf(problems));
  }

  /** Returns a problem which says that a setting still has its former value. */
  public static Problem notApplied(Key key, Object inEffect) {
    return ProblemKind.SETTING_NOT_APPLIED
        .problem()
        .with(Field.SETTINGS, key.text())
        .with(Field.VALUE, inEffect);
  }

  /** Stops reporting the problems with the key {@code about}. */
  public void over(String about) {
    open.remove(about);
  }

  @Override
  public void lost(Name lockspace, LossReason reason, String message) {
    if (reason == LossReason.CORRUPT) {
      afterLoss(lockspace, ProblemKind.HOST_ID_CONFLICT.problem());
    }
  }

  @Override
  public void holderStuck(Name lockspace, int pid) {
    Problem stuck = ProblemKind.HOLDER_STUCK.problem().with(Field.PID, pid);
    afterLoss(lockspace, stuck.with(Field.HOLDER, events.processName(lockspace, pid)));
  }

  @Override
  public void writesMayLand(Name lockspace, LateWriter writer, Optional<Duration> untilReset) {
    Problem late =
        ProblemKind.LATE_WRITES
            .problem()
            .with(Field.HOLDER, writer.who())
            .with(Field.PID, writer.pid())
            .with(Field.STORAGE, writer.where());
    afterLoss(
        lockspace, untilReset.map(it -> late.with(Field.UNTIL, events.timeAfter(it))).orElse(late));
  }

  /** Reports a problem that follows from lost leases, until their lockspace is gone. */
  private void afterLoss(Name lockspace, Problem problem) {
    begin(lossIn(lockspace) + ProblemRules.key(problem), Facts.in(lockspace, problem));
  }

  private static String lossIn(Name lockspace) {
    return "loss in " + lockspace + ": ";
  }

  @Override
  public void gone(Name lockspace) {
    open.keySet().removeIf(about -> about.startsWith(lossIn(lockspace)));
  }

  /** Adds the problems that are not over to a report, and the incidents that have ended lately. */
  public void report(Report.Builder report) {
    problems().forEach(report::addProblem);
    events.incidents().report(report);
  }

  /** The problems that are not over. */
  public List<Problem> problems() {
    List<Problem> delivery = events.notifier().flatMap(Notifier::problem).stream().toList();
    return Stream.concat(open.values().stream(), Stream.of(events.hosts().problems(), delivery))
        .flatMap(List::stream)
        .toList();
  }
}
