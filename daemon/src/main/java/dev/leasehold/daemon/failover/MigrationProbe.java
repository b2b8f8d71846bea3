// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.Predicate;

/**
 * Finds out that guests cannot migrate before somebody needs that. Each host logs in to the next
 * one in the order of their names, so each sshd is tried by one host, and each fault is told once.
 * One thread calls {@link #update}, which waits for ssh. The other methods never block.
 */
final class MigrationProbe {
  /**
   * How long a login waits for the exchange of keys. sshd punishes a login that comes too early.
   */
  private static final Duration EXCHANGE = Duration.ofMinutes(2);

  /** A host that has died or is rebooting is no longer ready when its failure is tried again. */
  private static final Duration CONFIRMATION = Duration.ofMinutes(1);

  /** More frequent failures would make programs such as fail2ban lock this host out. */
  private static final Duration AFTER_FAILURE = Duration.ofMinutes(5);

  private static final Duration AFTER_SUCCESS = Duration.ofMinutes(15);

  /** The state of the logins to a host since it became ready. */
  private sealed interface Trial {}

  private record Untried(long since) implements Trial {}

  private record Tried(long nextAt, boolean hasFailed) implements Trial {}

  private final String here;
  private final Function<String, Optional<Problem>> login;
  private final Predicate<String> hasExchangedKeys;
  private final LongSupplier nanos;
  private final long createdAt;
  private final Map<String, Trial> trials = new HashMap<>();
  private final Map<String, Problem> problems = new ConcurrentHashMap<>();
  private final Set<String> reached = ConcurrentHashMap.newKeySet();

  /**
   * Creates the probe of the host {@code here}.
   *
   * @param login tries the connection to a host, and returns its fault
   */
  MigrationProbe(
      String here,
      Function<String, Optional<Problem>> login,
      Predicate<String> hasExchangedKeys,
      LongSupplier nanos) {
    this.here = here;
    this.login = login;
    this.hasExchangedKeys = hasExchangedKeys;
    this.nanos = nanos;
    this.createdAt = nanos.getAsLong();
  }

  /**
   * Tries the logins that are due. A problem ends when a login succeeds, or its host is retired.
   *
   * @param members the sealed names of the cluster's hosts
   * @param ready those of them that are alive and can start guests
   */
  void update(Set<String> members, Set<String> ready) {
    problems.keySet().retainAll(members);
    Set<String> targets = new TreeSet<>(problems.keySet());
    next(ready).ifPresent(targets::add);
    targets.retainAll(ready);
    trials.keySet().retainAll(targets);
    for (String host : targets) {
      Trial trial = trials.computeIfAbsent(host, _ -> new Untried(nanos.getAsLong()));
      boolean isDue =
          switch (trial) {
            case Untried(long since) ->
                hasExchangedKeys.test(host) || nanos.getAsLong() - since >= EXCHANGE.toNanos();
            case Tried tried -> nanos.getAsLong() - tried.nextAt() >= 0;
          };
      if (isDue) {
        tryLogin(host, trial instanceof Tried tried && tried.hasFailed());
      }
    }
  }

  private Optional<String> next(Set<String> ready) {
    if (!ready.contains(here) || ready.size() < 2) {
      return Optional.empty();
    }
    NavigableSet<String> ring = new TreeSet<>(ready);
    return Optional.of(here.equals(ring.last()) ? ring.first() : ring.higher(here));
  }

  private void tryLogin(String host, boolean hasFailedBefore) {
    Optional<Problem> fault = login.apply(host);
    Duration pause = CONFIRMATION;
    if (fault.isEmpty()) {
      problems.remove(host);
      reached.add(host);
      pause = AFTER_SUCCESS;
    } else if (hasFailedBefore) {
      problems.put(host, fault.get());
      pause = AFTER_FAILURE;
    }
    trials.put(host, new Tried(nanos.getAsLong() + pause.toNanos(), fault.isPresent()));
  }

  /** Returns a problem for each host whose last two logins have failed. */
  List<Problem> problems() {
    return problems.values().stream().sorted(Comparator.comparing(Problem::subject)).toList();
  }

  /**
   * Whether the previous daemon may have found this problem, and this one has yet to confirm it.
   */
  boolean mayPersist(Problem problem) {
    return problem.kind() == ProblemKind.MIGRATION_FAILS
        && problem.reporter().isEmpty()
        && !reached.contains(problem.subject())
        && nanos.getAsLong() - createdAt < AFTER_SUCCESS.toNanos();
  }
}
