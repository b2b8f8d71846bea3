// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.systemd;

import dev.leasehold.linux.SystemProgram;
import dev.leasehold.linux.watchdog.KernelWatchdogs;
import dev.leasehold.linux.watchdog.WatchdogUsers;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongSupplier;

/**
 * Follows systemd's {@code RuntimeWatchdogSec}, which can be set at any time. systemd is asked in
 * the background, because it may hang, and the caller feeds the watchdog. Thread-safe.
 */
public final class RuntimeWatchdog {
  private static final int INTERVAL_SECONDS = 30;

  private final SystemProgram programs;
  private final KernelWatchdogs devices;
  private final LongSupplier seconds;
  private final Executor background;
  private long nextQuery = Long.MIN_VALUE;
  private volatile Optional<String> wanted = Optional.empty();

  /**
   * Creates an instance that asks systemd only when it is used.
   *
   * @param programs runs systemctl, with a timeout
   * @param seconds the time in seconds of CLOCK_MONOTONIC
   */
  public RuntimeWatchdog(
      SystemProgram programs, KernelWatchdogs devices, LongSupplier seconds, Executor background) {
    this.programs = programs;
    this.devices = devices;
    this.seconds = seconds;
    this.background = background;
  }

  /** Whether systemd opens this device as soon as it is free, by its last answer. Never blocks. */
  public synchronized boolean wants(String path) {
    long now = seconds.getAsLong();
    if (now >= nextQuery) {
      nextQuery = now + INTERVAL_SECONDS;
      background.execute(this::query);
    }
    return wanted.filter(device -> devices.isSameDevice(device, path)).isPresent();
  }

  /**
   * Asks systemd which watchdog device it wants. If systemd does not answer, for example while it
   * re-executes itself, the previous answer is kept.
   */
  private void query() {
    AtomicBoolean hasFailed = new AtomicBoolean();
    Optional<String> device =
        WatchdogUsers.deviceOfSystemd(argv -> {
          Optional<List<String>> lines = programs.run(argv);
          if (lines.isEmpty()) {
            hasFailed.set(true);
          }
          return lines;
        });
    if (!hasFailed.get()) {
      wanted = device;
    }
  }
}
