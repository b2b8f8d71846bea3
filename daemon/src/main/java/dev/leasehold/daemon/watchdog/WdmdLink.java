// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.engine.port.Watchdog.WatchdogException;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;

/**
 * The daemon's port to wdmd. A test of wdmd belongs to its connection, which systemd keeps open
 * between two daemons. Thread-safe.
 */
public interface WdmdLink {
  /** Whether wdmd runs. */
  boolean runs();

  /** Asks wdmd for its fire timeout in seconds; empty if it has none, or does not answer. */
  OptionalInt fireTimeout();

  /**
   * Asks wdmd for the earliest expiry of a test whose connection is closed, in seconds of
   * CLOCK_MONOTONIC. Nothing can clear such a test.
   */
  OptionalLong deadTestExpiry();

  /**
   * Returns wdmd's device if it may reset the host later than this timeout, in seconds, allows.
   * That is known once a test has been opened or inherited.
   */
  Optional<String> lateDevice(int fireTimeout);

  /** Takes the previous daemon's connection for a test, if systemd has kept it. */
  Optional<Watchdog.Test> inherit(String test, int fireTimeout);

  /**
   * Opens a connection for a test, which is not armed yet.
   *
   * @throws WatchdogException if wdmd cannot be reached, or has another timeout
   */
  Watchdog.Test open(String test, int fireTimeout) throws WatchdogException;
}
