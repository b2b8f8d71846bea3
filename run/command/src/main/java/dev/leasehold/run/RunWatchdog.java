// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.Failure;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.linux.NoWatchdog;
import dev.leasehold.linux.OwnName;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.linux.watchdog.KernelWatchdogs;
import dev.leasehold.linux.watchdog.Wdmd;
import dev.leasehold.run.local.RunRecord.Peer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/**
 * The watchdog that resets this host when a run has lost its leases and its command could still
 * write. It is one wdmd test for the whole run. The connection is opened first, so that the guard
 * can inherit it and disarm the test if this process is killed. Thread-safe.
 *
 * @param fireTimeout the watchdog timeout in seconds for which other hosts must wait
 * @param remark one line that tells the user at the start whether there is a watchdog
 */
record RunWatchdog(Watchdog watchdog, Optional<Wdmd.Connected> test, int fireTimeout, String remark)
    implements Watchdog, KeptConnection, AutoCloseable {
  /** The environment variable with which tests name another socket of wdmd. */
  private static final String OTHER_SOCKET = "LEASEHOLD_WDMD_SOCKET";

  /**
   * The shortest io timeout, in seconds, with which wdmd is used. wdmd polls every 10 s, so a host
   * lease that is valid for hardly longer would count as lost at once.
   */
  private static final int MIN_IO_TIMEOUT = 3;

  /** The longest timeout, in seconds, that the engine takes and a host record can publish. */
  private static final int MAX_FIRE_TIMEOUT = 3600;

  static final String WHAT_MAY_HAPPEN =
      ": if this host loses its storage, a write that is already on its way may land after another"
          + " host took the disk over";

  /** Connects to wdmd, or returns an instance without a watchdog if wdmd cannot be used. */
  static RunWatchdog of(RunOptions options) throws Failure {
    Optional<String> against = against(options);
    if (against.isPresent()) {
      return without(options, against.get());
    }
    Wdmd wdmd = new Wdmd(new UnixSockets(), socket(), options.watchdogFire());
    try {
      return with(wdmd, wdmd.open("leasehold_" + OwnName.ofRun()), options.watchdogFire());
    } catch (WatchdogException e) {
      return without(options, String.valueOf(e.getMessage()));
    }
  }

  /**
   * A run cannot publish that it has no watchdog, as a daemon does for a device that may fire late.
   * It publishes the time that the device may take instead.
   */
  private static RunWatchdog with(Wdmd wdmd, Wdmd.Connected test, int fireTimeout) {
    String remark =
        "wdmd resets this host if the leases are lost and the command could still write";
    Optional<String> late = KernelWatchdogs.HOST.lateDeviceOfWdmd(fireTimeout);
    if (late.isEmpty()) {
      return new RunWatchdog(wdmd, Optional.of(test), fireTimeout, remark);
    }
    int doubled = Math.min(2 * fireTimeout, MAX_FIRE_TIMEOUT);
    return new RunWatchdog(
        wdmd,
        Optional.of(test),
        doubled,
        "%s. %s may take %d s for that, and other hosts wait that long, unless they run sanlock"
            .formatted(remark, late.get(), doubled));
  }

  private static Optional<String> against(RunOptions options) throws Failure {
    if (!options.watchdog()) {
      return Optional.of("--no-watchdog");
    }
    if (options.ioTimeout() < MIN_IO_TIMEOUT) {
      return Optional.of("wdmd needs an --io-timeout of " + MIN_IO_TIMEOUT + " or more");
    }
    Optional<String> key = WatchdogFire.keyAgainstWdmd();
    if (key.isPresent()) {
      return key;
    }
    if (!Files.exists(socket())) {
      return Optional.of("wdmd does not run; systemctl start wdmd");
    }
    return Files.isWritable(socket())
        ? Optional.empty()
        : Optional.of("this user may not use wdmd; root and the group sanlock may");
  }

  private static Path socket() {
    return Optional.ofNullable(System.getenv(OTHER_SOCKET)).map(Path::of).orElse(Wdmd.SOCKET);
  }

  private static RunWatchdog without(RunOptions options, String why) {
    return new RunWatchdog(
        new NoWatchdog(),
        Optional.empty(),
        options.watchdogFire(),
        "no watchdog (" + why + ")" + WHAT_MAY_HAPPEN);
  }

  @Override
  public Peer peer() {
    return test.isPresent() ? Peer.WDMD : Peer.NOTHING;
  }

  @Override
  public int descriptor() {
    return test.orElseThrow().descriptor();
  }

  @Override
  public boolean isNeeded() {
    return armed() != 0;
  }

  @Override
  public boolean protects() {
    return watchdog.protects();
  }

  @Override
  public String description() {
    return watchdog.description();
  }

  @Override
  public int armed() {
    return watchdog.armed();
  }

  /** Returns the run's only test, which is enough because a run is in one lockspace at a time. */
  @Override
  public Test open(String name) throws WatchdogException {
    return test.isPresent() ? new Borrowed(test.get()) : watchdog.open(name);
  }

  /** A test whose connection stays open after {@code close}, for the next attempt to join. */
  private record Borrowed(Test test) implements Test {
    @Override
    public void live(long renewalSeconds, long expireSeconds) throws WatchdogException {
      test.live(renewalSeconds, expireSeconds);
    }

    @Override
    public void clear() throws WatchdogException {
      test.clear();
    }

    @Override
    public void close() {
      // RunWatchdog.close() closes the connection.
    }
  }

  /**
   * Closes the connection, and must be called last: once the guard has gone too, a test that is
   * still armed expires.
   */
  @Override
  public void close() {
    test.ifPresent(Test::close);
  }
}
