// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.restart;

import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.console.FailureMessages;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Decides when the daemon restarts itself, to apply new settings of the cluster or a mended
 * configuration file. The daemon exits and keeps all leases, and systemd starts the next one
 * (docs/reference/daemon.md). One task calls {@link #poll}.
 */
final class SelfRestart {
  /** The advice for an administrator if the daemon does not restart itself. */
  static final String BY_HAND = "restart the daemon to apply that, and guests keep running";

  /**
   * The most restarts in a row. Whoever can write to the storage can change the settings at any
   * rate.
   */
  static final int MAX_CONSECUTIVE_RESTARTS = 10;

  /** A series of restarts ends when no further setting has changed for this long. */
  static final Duration QUIET = Duration.ofHours(1);

  private static final String FILE = "leasehold.restarts";
  private static final RecordKind KIND = new RecordKind("restarts", 1);
  private static final String COUNT = "count";

  /** The port to the rest of the daemon. */
  interface RestartPort {
    /** Returns the time of the boot-time clock, in nanoseconds. */
    long nanos();

    /** The settings of the cluster that the next daemon would apply. */
    Set<Key> changedSettings();

    /** Whether the daemon ignores its files because of a mistake that is gone by now. */
    boolean areFilesFixed();

    /** Says why only an administrator can restart the daemon, such as a missing systemd. */
    Optional<String> manualRestartReason();

    /**
     * Says what a restart has to wait for, as a clause such as "guest web1 is being migrated". May
     * block on storage.
     */
    Optional<String> obstacle();

    /**
     * Says why systemd might not start a successor at once, such as a shutdown of the host. Nobody
     * would renew the leases meanwhile.
     */
    Optional<String> whyStartWouldWait();

    /**
     * Suspends the fast failover while a restart is expected, so that each renewal makes the leases
     * valid for 8 io timeouts.
     */
    void expectRestart(boolean isExpected);

    /** Whether the leases are valid for long enough, so that the next daemon has time to start. */
    boolean hasTimeToRestart();

    /**
     * Gives the watchdog the cluster's timeout, if that has changed.
     *
     * @return why that has not happened, as a clause; the restart must then wait
     */
    Optional<String> prepareWatchdog();

    /**
     * Ends the daemon, which keeps its leases.
     *
     * @param cause what the restart applies, for the log
     */
    void exit(String cause);
  }

  private final RestartPort port;
  private final Records run;
  private int consecutiveRestarts;

  /** The settings that the last poll has found changed. */
  private Set<Key> pending = Set.of();

  /** When a poll last found a further changed setting, by the boot-time clock. */
  private long changedAt;

  /**
   * Takes over the number of restarts in a row. The note of that number is removed, so a restart by
   * an administrator begins a new series.
   *
   * @param run the records in the daemon's run directory
   */
  SelfRestart(RestartPort port, Records run) {
    this.port = port;
    this.run = run;
    this.changedAt = port.nanos();
    try {
      Optional<Fields> note = run.read(FILE, KIND);
      if (note.isPresent()) {
        run.remove(FILE);
        consecutiveRestarts = note.get().get(COUNT, Integer::parseInt);
      }
    } catch (IOException e) {
      consecutiveRestarts = MAX_CONSECUTIVE_RESTARTS - 1; // The next restart replaces the note.
    }
  }

  /**
   * Restarts the daemon if that is wanted and safe now, and returns a problem for each change that
   * waits for the restart.
   */
  List<Problem> poll() {
    Set<Key> keys = EnumSet.noneOf(Key.class);
    keys.addAll(port.changedSettings());
    boolean isRepaired = port.areFilesFixed();
    if (!pending.containsAll(keys)) {
      changedAt = port.nanos();
    } else if (port.nanos() - changedAt >= QUIET.toNanos()) {
      consecutiveRestarts = 0;
    }
    pending = keys;
    if (keys.isEmpty() && !isRepaired) {
      port.expectRestart(false);
      return List.of();
    }
    String names = keys.stream().map(Key::text).collect(Collectors.joining(" "));
    String outlook =
        restart(keys.isEmpty() ? "the mended configuration" : "the cluster's settings " + names);
    List<Problem> waiting = new ArrayList<>();
    if (isRepaired) {
      waiting.add(ProblemKind.CONFIGURATION_PENDING.problem().because(outlook));
    }
    if (!keys.isEmpty()) {
      waiting.add(
          ProblemKind.SETTINGS_PENDING.problem().with(Field.SETTINGS, names).because(outlook));
    }
    return List.copyOf(waiting);
  }

  /** Takes the next step towards a restart, and returns the outlook for the report. */
  private String restart(String cause) {
    Optional<String> byHand = port.manualRestartReason().or(this::tooOften);
    if (byHand.isPresent()) {
      port.expectRestart(false);
      return BY_HAND + "; it does not restart itself, because " + byHand.get();
    }
    Optional<String> obstacle = port.obstacle().or(port::whyStartWouldWait);
    if (obstacle.isEmpty()) {
      port.expectRestart(true);
      if (port.hasTimeToRestart()) {
        // These steps take seconds, in which a stop or a shutdown may have begun.
        obstacle =
            count()
                .or(port::prepareWatchdog)
                .or(port::whyStartWouldWait)
                .or(port::manualRestartReason);
        if (obstacle.isEmpty()) {
          port.exit(cause);
        }
      }
    }
    return "the daemon restarts itself to apply that, and guests keep running"
        + obstacle.map(it -> "; it waits, because " + it).orElse("");
  }

  private Optional<String> tooOften() {
    return consecutiveRestarts < MAX_CONSECUTIVE_RESTARTS
        ? Optional.empty()
        : Optional.of(
            ("it has done so %s times in a row. If no administrator has changed the settings that"
                    + " often, find out who can write to the lease store")
                .formatted(consecutiveRestarts));
  }

  /** Notes the number of the coming restart for the next daemon, and says why if that fails. */
  private Optional<String> count() {
    try {
      run.replace(FILE, KIND.encode(new Fields().put(COUNT, consecutiveRestarts + 1)));
      return Optional.empty();
    } catch (IOException e) {
      return Optional.of(run.describe(FILE) + " cannot be written: " + FailureMessages.describe(e));
    }
  }
}
