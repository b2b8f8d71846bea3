// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.engine.port.Watchdog.WatchdogException;
import java.util.Optional;

/**
 * All that the daemon knows of the watchdog for one lockspace: its deadline, and its connection to
 * wdmd. Thread-safe; the queries never wait for wdmd.
 */
final class LockspaceDeadline {
  private final String test;
  private long renewal;
  private boolean isClosed;

  /** The deadline in seconds of CLOCK_MONOTONIC; 0 while the test is not armed. */
  private volatile long expiry;

  private volatile Optional<Watchdog.Test> connection;

  /** Why wdmd may not have the present deadline; empty if it has. */
  private volatile Optional<String> wdmdFault = Optional.of("wdmd has not been told yet");

  LockspaceDeadline(String test, long expiry, Optional<Watchdog.Test> connection) {
    this.test = test;
    this.expiry = expiry;
    this.connection = connection;
  }

  String test() {
    return test;
  }

  long expiry() {
    return expiry;
  }

  boolean isArmed() {
    return expiry != 0;
  }

  boolean isConnected() {
    return connection.isPresent();
  }

  Optional<String> wdmdFault() {
    return wdmdFault;
  }

  /**
   * Sets the deadline, and tells wdmd if there is a connection. An expiry of 0 disarms the test.
   */
  synchronized void set(long renewalSeconds, long expirySeconds) throws WatchdogException {
    if (isClosed) {
      return;
    }
    renewal = renewalSeconds;
    expiry = expirySeconds;
    if (connection.isPresent()) {
      updateWdmd(connection.get());
    }
  }

  /**
   * Sends the deadline to wdmd, unless wdmd has it already. A failure is kept as {@link
   * #wdmdFault}. Only one task calls this.
   */
  void repairAt(WdmdLink wdmd, int fireTimeout) {
    try {
      if (wdmdFault.isPresent()) {
        use(connection.isPresent() ? connection.get() : wdmd.open(test, fireTimeout));
      }
    } catch (WatchdogException e) {
      wdmdFault = Optional.of(String.valueOf(e.getMessage()));
    }
  }

  private synchronized void use(Watchdog.Test opened) throws WatchdogException {
    if (isClosed) {
      opened.close();
      wdmdFault = Optional.empty();
    } else {
      connection = Optional.of(opened);
      updateWdmd(opened);
    }
  }

  private void updateWdmd(Watchdog.Test wdmd) throws WatchdogException {
    try {
      if (isArmed()) {
        wdmd.live(renewal, expiry);
      } else {
        wdmd.clear();
      }
      wdmdFault = Optional.empty();
    } catch (WatchdogException e) {
      wdmdFault = Optional.of(String.valueOf(e.getMessage()));
      throw e;
    }
  }

  /**
   * Moves the deadline to {@code latest}, unless the deadline is earlier already. No renewal can
   * change the deadline afterwards.
   */
  synchronized void expire(long latest) {
    try {
      set(renewal, Math.min(expiry, latest));
    } catch (WatchdogException e) {
      // wdmd keeps the former deadline, which is not renewed any more.
    }
    close();
  }

  /** Closes the connection. The deadline cannot be changed afterwards. */
  synchronized void close() {
    isClosed = true;
    connection.ifPresent(Watchdog.Test::close);
  }
}
