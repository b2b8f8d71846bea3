// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.port;

import java.util.OptionalLong;

/**
 * The watchdog, which resets this host when a lease was lost and its holders could not be stopped
 * (docs/spec/algorithms.md 6). Thread-safe.
 */
public interface Watchdog {

  /** Whether {@link Test#live} really arms a reset. If it does not, the administrator is warned. */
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
  default Test resume(String name) throws WatchdogException {
    return open(name);
  }

  /**
   * The watchdog's timer for one lockspace, which wdmd calls a test. If an armed test expires, the
   * host is reset after the fire timeout.
   */
  interface Test extends AutoCloseable {
    /**
     * Arms the test, or sets a new expiry time for it.
     *
     * @param renewalSeconds the timestamp that was written to the disk, in CLOCK_MONOTONIC seconds
     * @param expireSeconds when the test expires, in CLOCK_MONOTONIC seconds
     * @throws WatchdogException if the watchdog could not be told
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
