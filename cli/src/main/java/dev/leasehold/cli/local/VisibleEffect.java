// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import dev.leasehold.report.status.Detail;
import dev.leasehold.report.status.LeaseQuery;
import dev.leasehold.report.status.StatusDocument;
import dev.leasehold.report.status.StatusSocket;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * Makes a command wait until this host's daemon reports the change that the command has written to
 * the cluster's records, so that the next {@code status} shows that change. The change is already
 * stored, so a daemon that is absent, hangs or cannot read the storage is not waited for.
 */
public final class VisibleEffect {
  private static final Duration PAUSE = Duration.ofMillis(250);

  /** This covers two of the daemon's longest pauses between reads of the records. */
  private static final Duration TIMEOUT = Duration.ofSeconds(10);

  private VisibleEffect() {}

  /** Waits until the daemon has read the records and the policies of guests and hosts again. */
  public static void await(String store, Terminal terminal) {
    await(store, _ -> true, terminal);
  }

  /**
   * Like {@link #await(String, Terminal)}, for a change that the daemon reads only at its own pace.
   *
   * @param store the path of a store of the cluster
   * @param isVisible whether a report shows the change
   */
  public static void await(String store, Predicate<Report> isVisible, Terminal terminal) {
    await(store, isVisible, Duration.ZERO, terminal);
  }

  /**
   * Like {@link #await(String, Predicate, Terminal)}, for a change that takes longer to show.
   *
   * @param delay how much longer than usual to wait at most
   */
  public static void await(
      String store, Predicate<Report> isVisible, Duration delay, Terminal terminal) {
    Runnable pause =
        () -> {
          terminal.progress("waiting until this host's daemon reports the change");
          HostPorts.pause().sleep(PAUSE);
        };
    boolean isShown = await(() -> freshReport(store), isVisible, TIMEOUT.plus(delay), pause);
    terminal.endProgress();
    if (!isShown) {
      terminal.printError("the change is made, but \"leasehold status\" does not show it yet");
    }
  }

  /** Returns false if the daemon keeps giving reports without the change. */
  static boolean await(
      Supplier<Optional<Report>> daemon,
      Predicate<Report> isVisible,
      Duration timeout,
      Runnable pause) {
    for (long asked = 0; asked < timeout.dividedBy(PAUSE); asked++) {
      if (daemon.get().map(isVisible::test).orElse(true)) {
        return true;
      }
      pause.run();
    }
    return false;
  }

  /** Returns the daemon's report from records that it reads now; empty if it cannot read them. */
  public static Optional<Report> freshReport(String store) {
    StatusSocket.Question question =
        new StatusSocket.Question(store, Detail.GUESTS, LeaseQuery.NOTHING);
    return StatusSocket.ask(DaemonSocket.of(System.getenv()), question)
        .filter(full -> full.fault().isEmpty())
        .flatMap(StatusDocument::report);
  }
}
