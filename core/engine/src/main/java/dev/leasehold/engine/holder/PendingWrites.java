// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.holder;

import dev.leasehold.engine.port.Processes;

/**
 * The writes that a holder's process gave to the kernel, and that may land after it has exited. The
 * holder's leases are not released before these writes have settled, whoever releases them:
 * otherwise they could overwrite the data of the next owner. Thread-safe.
 */
public final class PendingWrites {
  private final Processes.Handle process;
  private final String who;
  private boolean awaited;
  private boolean forgotten;
  private boolean settled;

  /**
   * @param who describes the process in log messages
   */
  PendingWrites(Processes.Handle process, String who) {
    this.process = process;
    this.who = who;
  }

  /**
   * The pending writes of a process that exited before this daemon started, and is not a holder.
   *
   * @param who describes the process in log messages
   */
  public static PendingWrites ofEnded(Processes.Handle process, String who) {
    PendingWrites left = new PendingWrites(process, who);
    left.await();
    left.forget();
    return left;
  }

  /** Whether no write of the process can land any more. Poll this until it is true. */
  public boolean settled() {
    synchronized (this) {
      if (settled) {
        return true;
      }
    }
    if (!process.settled()) {
      return false;
    }
    boolean close;
    synchronized (this) {
      close = forgotten && !settled;
      settled = true;
    }
    if (close) {
      process.close();
    }
    return true;
  }

  /** Describes the process for a log, e.g. {@code process 4242 (guest web1)}. */
  public String who() {
    return who;
  }

  /** The id of the process. */
  public int pid() {
    return process.id().pid();
  }

  /** Describes where writes of the process may still land; may be empty. */
  public String mayLandOn() {
    return process.mayLandOn();
  }

  /** Tries to keep the writes from ever landing, because the leases are lost. Returns at once. */
  public void cutOff() {
    process.cutOff();
  }

  /**
   * Whether the process's leases must wait: it is exiting or has exited, and a write may still
   * land. A live process that releases a lease is responsible for its own writes.
   */
  boolean mustBeAwaited() {
    return process.ending() && !settled();
  }

  /**
   * Notes that a lease waits for these writes, so the process is watched until they have settled,
   * even after its registration is gone.
   */
  public synchronized void await() {
    awaited = true;
  }

  /**
   * Called when the registration is gone. The process is then watched only if leases wait for its
   * writes.
   */
  void forget() {
    boolean close;
    synchronized (this) {
      close = !forgotten && (settled || !awaited);
      forgotten = true;
    }
    if (close) {
      process.close();
    }
  }
}
