// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.port;

import java.util.Optional;
import java.util.OptionalLong;

/**
 * The watchdog, which resets this host when a lease was lost and its holders could not be stopped
 * (docs/spec/algorithms.md 6). Thread-safe.
 */
public interface Watchdog {

  /** Whether a reset is really armed by {@link Test#live}; if not, the administrator is warned. */
  boolean protects();

  /**
   * Describes the watchdog for the status, e.g. "wdmd, fires after 60 s" or "none: leases are
   * guarded by killing only".
   */
  String description();

  /** For how many lockspaces a reset is armed now. */
  default int armed() {
    return 0;
  }

  /**
   * Stops what this object has started. Called at a clean exit, when no lockspace is joined.
   *
   * @return what an administrator must know; empty if nothing happens to the host
   */
  default Optional<String> end() {
    return Optional.empty();
  }

  /**
   * The time of an unavoidable reset: a previous process armed the watchdog, and nobody can disarm
   * it any more.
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
   * Like {@link #open}, for a lockspace that is resumed from the previous process. The lockspace's
   * existing test is continued if possible.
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

    /** Disarms the test, because nobody uses the lockspace any more. */
    void clear() throws WatchdogException;

    @Override
    void close();
  }

  /** A test that does nothing, for hosts without a watchdog. */
  enum Unarmed implements Test {
    /** The only instance. */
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

  /** The watchdog could not be reached, or has refused a request. */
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
