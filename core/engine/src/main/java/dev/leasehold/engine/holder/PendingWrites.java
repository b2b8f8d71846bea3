// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.holder;

import dev.leasehold.engine.port.Processes;

/**
 * What the process of a holder leaves behind: writes that it gave to the kernel, and that may land
 * after its end. Its leases wait for them, whoever gives them up: another host that had the lease
 * meanwhile would have its data overwritten. Thread-safe.
 */
public final class PendingWrites {
  private final Processes.Handle process;
  private final String who;
  private boolean awaited;
  private boolean forgotten;
  private boolean settled;

  /**
   * @param who for a log
   */
  PendingWrites(Processes.Handle process, String who) {
    this.process = process;
    this.who = who;
  }

  /**
   * Of a process that ended before this program began, and that is no holder.
   *
   * @param who for a log
   */
  public static PendingWrites ofEnded(Processes.Handle process, String who) {
    PendingWrites left = new PendingWrites(process, who);
    left.await();
    left.forget();
    return left;
  }

  /** Whether nothing of it can land any more; to be asked again and again until it is true. */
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

  /** For a log, e.g. {@code process 4242 (guest web1)}. */
  public String who() {
    return who;
  }

  /** Its process id. */
  public int pid() {
    return process.id().pid();
  }

  /** Where writes of it may still land, in words; may be empty. */
  public String mayLandOn() {
    return process.mayLandOn();
  }

  /** Its leases are lost: what it wrote is never to land. Returns at once. */
  public void cutOff() {
    process.cutOff();
  }

  /**
   * Whether leases that are taken from it must wait: it is ending or has ended, and something may
   * still land. A process that lives and gives a lease up knows what it does.
   */
  boolean mustBeAwaited() {
    return process.ending() && !settled();
  }

  /** A lease waits for it: its process is watched until it is settled, also without a holder. */
  public synchronized void await() {
    awaited = true;
  }

  /** The registration is gone; the process is watched only if leases wait for it. */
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
