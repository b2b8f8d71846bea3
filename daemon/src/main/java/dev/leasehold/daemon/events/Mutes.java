// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.cluster.fault.Mute;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;

/** Marks the problems that root has muted. It does no I/O, and is thread-safe. */
public final class Mutes {
  private Supplier<List<Mute>> source = List::of;

  /**
   * The mutes whose problem has become worse. They stay in the store, because a daemon that rewrote
   * the cluster's settings could undo a simultaneous change by root.
   */
  private final Set<Mute> ended = new HashSet<>();

  /** Takes the mutes from this source from now on. The source must not block. */
  public synchronized void follow(Supplier<List<Mute>> mutes) {
    source = mutes;
  }

  /** Returns the problems, with {@link Field#MUTED} in those that are muted. */
  public synchronized List<Problem> apply(List<Problem> problems) {
    List<Mute> mutes = source.get();
    mutes.stream().filter(it -> problems.stream().anyMatch(it::isExceededBy)).forEach(ended::add);
    return problems.stream().map(problem -> marked(problem, mutes)).toList();
  }

  private Problem marked(Problem problem, List<Mute> mutes) {
    return mutes.stream()
        .filter(mute -> mute.isOf(problem) && !ended.contains(mute))
        .findFirst()
        .map(mute -> problem.with(Field.MUTED, mute.at()))
        .orElse(problem);
  }
}
