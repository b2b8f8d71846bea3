// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.service;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.linux.Threads;
import dev.leasehold.report.Report;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;

/**
 * One protocol that the daemon serves. The daemon starts its services when the engine runs, in
 * order, and closes them in the reverse order.
 */
public abstract class Service implements AutoCloseable {
  /** What the daemon provides to this service. */
  protected final DaemonContext context;

  private final String name;
  private volatile boolean isClosed;

  /** Creates a service that does nothing before {@link #start}. */
  protected Service(DaemonContext context, String name) {
    this.context = context;
    this.name = name;
  }

  /** Returns the service's name for messages, e.g. {@code sanlock}. */
  public final String name() {
    return name;
  }

  /**
   * Begins to serve; returns when clients can connect. Called once.
   *
   * @throws IOException if the service cannot start, with a message for an administrator; the
   *     daemon does not start then if the service is needed
   */
  public abstract void start() throws IOException;

  /** Whether the daemon is useless without this service. */
  public boolean isNeeded() {
    return true;
  }

  /**
   * Releases the unused leases and lockspaces that this service has acquired by itself, because the
   * daemon was asked to end. Whatever stays in use keeps the daemon running, and the service keeps
   * serving. May block on storage.
   */
  public void retire() {}

  /**
   * Says what the daemon has to wait for before it restarts itself, as a clause such as "guest web1
   * is being migrated". May block on storage.
   */
  public Optional<String> restartObstacle() {
    return Optional.empty();
  }

  /**
   * Adds what this service knows to the daemon's report, above all its problems. May be called at
   * any time and from any thread, and must not wait for shared storage.
   */
  public void report(Report.Builder report) {}

  /**
   * Whether a problem that the report lacks may last all the same, because this service cannot know
   * at present. The end of such a problem is not recorded. Must not wait for shared storage.
   */
  public boolean mayPersist(Problem problem, Report report) {
    return false;
  }

  /**
   * Stops serving, but releases no lease; that is up to the engine. Idempotent, and also called if
   * {@link #start} failed. A subclass that overrides this method must call it.
   */
  @Override
  public void close() {
    isClosed = true;
  }

  /** Whether {@link #close} was called, so that the threads of this service are to end. */
  protected final boolean isClosed() {
    return isClosed;
  }

  /**
   * Runs a step again and again, with a pause after each run, until this service is closed. The
   * step gets a platform thread, because the JDK's file calls block the carrier of a virtual
   * thread, and all requests share those carriers.
   */
  protected final void repeat(String thread, Duration pause, Runnable step) {
    Threads.start(
        thread,
        () -> {
          while (!isClosed) {
            step.run();
            context.tasks().sleep(pause);
          }
        });
  }
}
