// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.port;

import java.util.Optional;
import java.util.OptionalLong;

/**
 * What resets this host when a lease was lost and its holders could not be stopped (algorithms.md
 * 6). Thread-safe.
 */
public interface Watchdog {

  /** Whether a reset is really armed by {@link Test#live}; if not, that is said loudly. */
  boolean protects();

  /**
   * In words, for status, e.g. "wdmd, fires after 60 s" or "none: leases are guarded by killing
   * only".
   */
  String description();

  /** For how many lockspaces a reset is armed now. */
  default int armed() {
    return 0;
  }

  /**
   * This process ends in order, with no lockspace joined: stops what it has started.
   *
   * @return what an administrator must know; empty if nothing happens to the host
   */
  default Optional<String> end() {
    return Optional.empty();
  }

  /**
   * When this host is reset whatever is done: a program before this one armed it, and nobody can
   * disarm it any more.
   *
   * @return CLOCK_MONOTONIC seconds, at the latest; empty if no such reset is coming
   */
  default OptionalLong resetComing() {
    return OptionalLong.empty();
  }

  /**
   * Connects before a lockspace is joined.
   *
   * @param name e.g. {@code sanlock_LS:1}, at most 127 bytes
   * @throws WatchdogException if it cannot be reached or has another fire timeout
   */
  Test open(String name) throws WatchdogException;

  /**
   * As {@link #open}, for a lockspace that the program before this one had joined, and that is gone
   * on with: its test goes on, too, if it can.
   */
  default Test goOn(String name) throws WatchdogException {
    return open(name);
  }

  /** One lockspace's test. */
  interface Test extends AutoCloseable {
    /**
     * Registers and arms, or renews: the host is reset unless renewed or cleared before expiry.
     *
     * @param renewalSeconds CLOCK_MONOTONIC seconds that were written to disk
     * @param expireSeconds CLOCK_MONOTONIC seconds
     * @throws WatchdogException if the watchdog did not take it
     */
    void live(long renewalSeconds, long expireSeconds) throws WatchdogException;

    /** Disarms: nobody uses the lockspace any more. */
    void clear() throws WatchdogException;

    @Override
    void close();
  }

  /** Where nothing resets the host. */
  enum Unarmed implements Test {
    /** All are alike. */
    INSTANCE;

    @Override
    public void live(long renewalSeconds, long expireSeconds) {
      // Nothing to arm.
    }

    @Override
    public void clear() {
      // Nothing was armed.
    }

    @Override
    public void close() {
      // Nothing is connected.
    }
  }

  /** The watchdog did not do as asked. */
  final class WatchdogException extends Exception {
    private static final long serialVersionUID = 1L;

    /**
     * @param message what is wrong and what to do
     */
    public WatchdogException(String message) {
      super(message);
    }
  }
}
