// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import dev.leasehold.console.report.Report;
import java.io.IOException;

/**
 * One protocol that the daemon serves. The daemon starts its services when the engine runs, in
 * order, and closes them in the reverse order.
 */
public interface Service extends AutoCloseable {

  /** For messages, e.g. {@code sanlock}. */
  String name();

  /**
   * Begins to serve; returns when clients can connect. Called once.
   *
   * @throws IOException if it cannot be served, with words for an administrator; the daemon does
   *     not start then if the service is needed
   */
  void start() throws IOException;

  /** Whether there is no use in a daemon without it. */
  default boolean isNeeded() {
    return true;
  }

  /**
   * The daemon was asked to end: gives up what this service has taken on its own account, if nobody
   * uses it. Whatever is left in use keeps the daemon running, and the service serves on. May block
   * on storage.
   */
  default void retire() {}

  /**
   * Adds what this service knows to the daemon's report, above all its problems. May be called at
   * any time and from any thread, and must not wait for shared storage.
   */
  default void report(Report.Builder report) {}

  /**
   * Serves no more. Gives up no lease: what becomes of those is the engine's business. Idempotent,
   * also called if {@link #start} failed.
   */
  @Override
  void close();

  /** Makes a service of a daemon that is being started. */
  @FunctionalInterface
  interface Maker {

    /** The service, not yet started. */
    Service make(DaemonContext context);
  }
}
