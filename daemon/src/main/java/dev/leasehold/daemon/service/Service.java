// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.service;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.report.Report;
import java.io.IOException;
import java.util.Optional;

/**
 * One protocol that the daemon serves. The daemon starts its services when the engine runs, in
 * order, and closes them in the reverse order.
 */
public interface Service extends AutoCloseable {

  /** Returns the service's name for messages, e.g. {@code sanlock}. */
  String name();

  /**
   * Begins to serve; returns when clients can connect. Called once.
   *
   * @throws IOException if the service cannot start, with a message for an administrator; the
   *     daemon does not start then if the service is needed
   */
  void start() throws IOException;

  /** Whether the daemon is useless without this service. */
  default boolean isNeeded() {
    return true;
  }

  /**
   * Releases the unused leases and lockspaces that this service has acquired by itself, because the
   * daemon was asked to end. Whatever stays in use keeps the daemon running, and the service keeps
   * serving. May block on storage.
   */
  default void retire() {}

  /**
   * Says what the daemon has to wait for before it restarts itself, as a clause such as "guest web1
   * is being migrated". May block on storage.
   */
  default Optional<String> restartObstacle() {
    return Optional.empty();
  }

  /**
   * Adds what this service knows to the daemon's report, above all its problems. May be called at
   * any time and from any thread, and must not wait for shared storage.
   */
  default void report(Report.Builder report) {}

  /**
   * Whether a problem that the report lacks may last all the same, because this service cannot know
   * at present. The end of such a problem is not recorded. Must not wait for shared storage.
   */
  default boolean mayPersist(Problem problem, Report report) {
    return false;
  }

  /**
   * Stops serving, but releases no lease; that is up to the engine. Idempotent, and also called if
   * {@link #start} failed.
   */
  @Override
  void close();
}
