// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.spi.LateWriter;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.ProblemText;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentSkipListMap;

/**
 * Keeps the problems of the daemon that belong to no {@code Service}, from their beginning until
 * they are over. Thread-safe.
 */
public final class ProblemRegistry implements LeaseListener {
  private static final String LATE_WRITES = "late writes ";

  private final EventLog events;
  private final Map<String, List<Problem>> open = new ConcurrentSkipListMap<>();

  /** Creates an empty set of problems. */
  public ProblemRegistry(EventLog events) {
    this.events = events;
  }

  /**
   * Reports a problem from now on, and records its beginning as an event.
   *
   * @param about the key under which the problem is replaced or ended
   */
  public void begin(String about, Problem problem) {
    open.put(about, List.of(problem));
    events.configuration(about, true, ProblemText.sentence(problem));
  }

  /**
   * Reports these problems instead of the previous problems with the key {@code about}, without an
   * event.
   */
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

  /**
   * Ends the problem with the key {@code about}, and records an event with the message {@code
   * message}.
   */
  public void over(String about, String message) {
    open.remove(about);
    events.configuration(about, false, message);
  }

  /**
   * Reports late writes if there is no watchdog, because only an administrator can stop them then.
   */
  @Override
  public void writesMayLand(Name lockspace, LateWriter writer, Optional<Duration> untilReset) {
    if (untilReset.isEmpty()) {
      note(LATE_WRITES + lockspace, List.of(Facts.problem(writer)));
    }
  }

  @Override
  public void gone(Name lockspace) {
    open.remove(LATE_WRITES + lockspace);
  }

  /** The problems that are not over. */
  public List<Problem> problems() {
    return open.values().stream().flatMap(List::stream).toList();
  }
}
