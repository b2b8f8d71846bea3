// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.console.report.Problem;
import dev.leasehold.daemon.config.DaemonOption;
import dev.leasehold.daemon.config.DaemonOptions;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.events.Troubles;
import dev.leasehold.daemon.journal.Restart;
import dev.leasehold.daemon.log.DaemonLog;
import dev.leasehold.daemon.systemd.KeptSockets;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.engine.port.Watchdog.WatchdogException;
import dev.leasehold.guests.check.WatchdogCheck;
import dev.leasehold.lease.Clock;
import dev.leasehold.linux.NoWatchdog;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.linux.watchdog.DirectWatchdog;
import dev.leasehold.linux.watchdog.KernelWatchdog;
import dev.leasehold.linux.watchdog.WatchdogDevice;
import dev.leasehold.linux.watchdog.WatchdogFacts;
import dev.leasehold.linux.watchdog.Wdmd;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * The configured watchdog of this host, and the watchdog tests that the previous daemon has left in
 * it. A test, in wdmd's terms, is one deadline after which the watchdog resets the host.
 */
public final class Watchdogs implements Restart.FormerTests {
  private static final Duration PATIENCE = Duration.ofSeconds(5);

  private final DaemonOptions options;
  private final DaemonLog log;
  private final KeptSockets kept;
  private final Wdmd wdmd;
  private final Optional<DirectWatchdog> device;
  private final Watchdog chosen;

  public Watchdogs(
      DaemonOptions options, KeptSockets kept, Clock clock, DaemonLog log, EventLog events) {
    this.options = options;
    this.log = log;
    this.kept = kept;
    int fire = options.watchdogFireTimeout();
    this.wdmd = new Wdmd(kept.sockets(), Wdmd.SOCKET, fire, Wdmd.PATIENCE, kept);
    this.device =
        options
            .text(DaemonOption.WATCHDOG_DEVICE)
            .map(
                path ->
                    new DirectWatchdog(
                        () -> KernelWatchdog.open(path),
                        clock,
                        fire,
                        log::error,
                        events::watchdog));
    this.chosen = choose(events);
  }

  private Watchdog choose(EventLog events) {
    if (!options.useWatchdog()) {
      log.warn(
          "NO WATCHDOG ("
              + options.watchdogOff().orElse("")
              + "): this host is not reset when it loses its leases and"
              + " their holders cannot be killed; then two hosts may write to one disk");
      return new NoWatchdog();
    }
    if (device.isEmpty()) {
      return wdmd;
    }
    String path = options.text(DaemonOption.WATCHDOG_DEVICE).orElseThrow();
    if (options.is(DaemonOption.AUTO_WATCHDOG)) {
      return new AutoWatchdog(
          wdmd,
          () -> wdmdListens(kept),
          device.get(),
          () -> Files.exists(Path.of(path)),
          events::watchdog);
    }
    log.info("the watchdog device " + path + " is used directly, without wdmd");
    return device.get();
  }

  /** The watchdog that the configuration selects. */
  public Watchdog chosen() {
    return chosen;
  }

  @Override
  public ResetKind guard() {
    Watchdog now = chosen instanceof AutoWatchdog auto ? auto.current() : chosen;
    if (now.equals(wdmd)) {
      return ResetKind.WDMD;
    }
    return device.filter(now::equals).isPresent() ? ResetKind.DEVICE : ResetKind.NONE;
  }

  @Override
  public Optional<Watchdog.Test> ofWdmd(String name) {
    return kept.takeTest(name).map(found -> wdmd.inherited(found.connection(), name, found.name()));
  }

  @Override
  public Optional<Watchdog.Test> ofDevice(String name, long expireSeconds) {
    return device.map(direct -> direct.resume(name, expireSeconds));
  }

  /** Whether wdmd guards a lockspace of this host, or would guard the next one. */
  public boolean usesWdmd() {
    return guard() == ResetKind.WDMD || wdmd.armed() > 0;
  }

  /** See {@link ArmedWatchdog.Timer#arm}. wdmd cannot change its timeout while it has clients. */
  public boolean arm(int seconds) throws WatchdogException {
    return !usesWdmd() && (device.isEmpty() || device.get().changeFireTimeout(seconds));
  }

  /**
   * Makes the options name the device that the previous daemon has left running, whatever is
   * configured by now. That device resets the host unless this daemon feeds it. The daemon does not
   * stop it either, because other hosts count on it for the guests that run.
   *
   * @param noted the path of that device; empty if the previous daemon has not noted it
   * @return a problem if the configuration is not in effect
   */
  public static Optional<Problem> keepDevice(DaemonOptions options, Optional<String> noted) {
    Optional<String> configured = options.text(DaemonOption.WATCHDOG_DEVICE);
    String running = formerDevice(options, noted);
    boolean choosesDevice = options.useWatchdog() && configured.isPresent();
    options.put(DaemonOption.WATCHDOG_OFF, "");
    options.put(DaemonOption.WATCHDOG_DEVICE, running);
    return choosesDevice
        ? configured
            .filter(path -> !path.equals(running))
            .map(_ -> Troubles.notApplied(Key.WATCHDOG_DEVICE, running))
        : Optional.of(Troubles.notApplied(Key.WATCHDOG, running));
  }

  private static String formerDevice(DaemonOptions options, Optional<String> noted) {
    return noted
        .or(() -> options.text(DaemonOption.WATCHDOG_DEVICE))
        .orElse(LeaseholdConfig.USUAL_WATCHDOG_DEVICE);
  }

  /**
   * Whether wdmd has opened the previous daemon's device. A newly installed wdmd can do so when
   * systemd starts it between two daemons.
   *
   * @param noted as for {@link #keepDevice}
   */
  public static boolean hasWdmdTakenDevice(
      DaemonOptions options, Optional<String> noted, KeptSockets kept) {
    return wdmdListens(kept)
        && WatchdogCheck.otherUser(Path.of("/"), formerDevice(options, noted)).isPresent();
  }

  /**
   * Returns the fire timeout in seconds for a daemon that has no lockspace to resume. If the
   * watchdog refuses a shorter timeout of the cluster, the result is the timeout of the host's own
   * files, because the host could otherwise join no store at all.
   */
  public static int usableFireTimeout(DaemonOptions options, KeptSockets kept) {
    int configured = options.watchdogFireTimeout();
    int ofFiles = options.filesFireTimeout();
    return configured < ofFiles && options.useWatchdog() && refuses(options, kept, configured)
        ? ofFiles
        : configured;
  }

  /**
   * Returns the fire timeout in seconds for a daemon that resumes lockspaces without the note of
   * its predecessor. The running watchdog is asked, because it may have kept a longer timeout than
   * the configured one, and the daemon publishes the timeout that it obeys.
   *
   * @param wdmdSocket usually {@link Wdmd#SOCKET}
   * @param sysfs usually {@link WatchdogFacts#WATCHDOGS}
   */
  public static int runningFireTimeout(
      DaemonOptions options, UnixSockets sockets, Path wdmdSocket, Path sysfs) {
    int configured = options.watchdogFireTimeout();
    if (!options.useWatchdog()) {
      return configured;
    }
    if (mayUseWdmd(options)) {
      try {
        return Wdmd.fireTimeout(sockets, wdmdSocket).orElse(configured);
      } catch (SocketTimeoutException e) {
        return Math.max(configured, options.filesFireTimeout());
      } catch (IOException e) {
        // wdmd does not run.
      }
    }
    return options
        .text(DaemonOption.WATCHDOG_DEVICE)
        .map(path -> WatchdogFacts.runningTimeout(sysfs, path))
        .orElse(OptionalInt.empty())
        .orElse(configured);
  }

  private static boolean mayUseWdmd(DaemonOptions options) {
    return options.text(DaemonOption.WATCHDOG_DEVICE).isEmpty()
        || options.is(DaemonOption.AUTO_WATCHDOG);
  }

  private static boolean refuses(DaemonOptions options, KeptSockets kept, int seconds) {
    Optional<String> path = options.text(DaemonOption.WATCHDOG_DEVICE);
    if (mayUseWdmd(options) && wdmdListens(kept)) {
      try {
        new Wdmd(kept.sockets(), Wdmd.SOCKET, seconds).open("sanlock_:0").close();
        return false;
      } catch (WatchdogException e) {
        return true;
      }
    }
    try {
      return path.isPresent() && refuses(KernelWatchdog.open(path.get()), seconds);
    } catch (IOException e) {
      return false; // The join reports a device that cannot be opened.
    }
  }

  /** Tries a timeout. A device that cannot be stopped keeps running until {@link #takeOver}. */
  private static boolean refuses(WatchdogDevice device, int seconds) {
    try {
      return device.fireTimeout(seconds) != seconds;
    } catch (IOException e) {
      return true;
    } finally {
      device.disarm();
    }
  }

  private static boolean wdmdListens(KeptSockets kept) {
    if (!Files.exists(Wdmd.SOCKET)) {
      return false;
    }
    try {
      kept.sockets().connect(Wdmd.SOCKET, PATIENCE).close();
      return true;
    } catch (SocketTimeoutException e) {
      return true; // wdmd is overloaded, but it runs
    } catch (IOException e) {
      return false;
    }
  }

  /**
   * Takes over a running watchdog device. Nobody has fed the device since the previous daemon
   * exited, and it must have this daemon's timeout before that timeout is published.
   *
   * @param watchdog the watchdog with the previous daemon's tests, which keep running
   */
  public void takeOver(Watchdog watchdog, Tasks tasks) {
    device.ifPresent(DirectWatchdog::takeOver);
    if (guard() != ResetKind.DEVICE) {
      return;
    }
    String path = options.text(DaemonOption.WATCHDOG_DEVICE).orElseThrow();
    WatchdogFacts facts = WatchdogFacts.of(WatchdogFacts.WATCHDOGS, path);
    if (!facts.running() || facts.stoppable()) {
      return;
    }
    tasks.startVital(
        "watchdog",
        () -> {
          try {
            watchdog.open("sanlock_:0").close();
          } catch (WatchdogException e) {
            log.error("the watchdog runs, and this host may be reset: " + e.getMessage());
          }
        });
  }
}
