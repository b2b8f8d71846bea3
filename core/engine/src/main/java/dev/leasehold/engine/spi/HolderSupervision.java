// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.spi;

import java.util.List;

/**
 * The operations on holders that the recovery of a lockspace needs. No call blocks or does I/O;
 * signals are sent and releases are started in the background. The methods are called mainly by the
 * lockspace's monitor task, and never with a lock held.
 */
public interface HolderSupervision {

  /**
   * Whether the lockspace is in use. It is in use if a live holder has a lease in it, if a write of
   * an exited holder may still land, or if an acquire command in it may still be granted or may
   * have left something on the disk. While it is in use, the watchdog stays armed and the lockspace
   * is not left.
   */
  boolean inUse(MemberLockspace lockspace);

  /**
   * Whether a write to a lease of the lockspace has missed its deadline and may still land. Our
   * host id is then not released, so that other hosts wait until this host is provably dead.
   * Otherwise the write could land on a lease that another host has taken.
   */
  boolean writesInFlight(MemberLockspace lockspace);

  /** Whether any orphan of the lockspace is known. */
  boolean hasOrphans(MemberLockspace lockspace);

  /**
   * Whether a resource of the lockspace is known in any state: held, acquiring, releasing, orphan.
   */
  boolean namesUsed(MemberLockspace lockspace);

  /**
   * Runs one step of stopping the live holders that have a lease in the lockspace. It is called
   * every 200 ms, and signals each holder at most once a second, and at most 100 times in each
   * phase (docs/spec/algorithms.md 4.6). It tells the listeners what it does, and tells them once
   * about each holder that is stuck.
   */
  void killStep(MemberLockspace lockspace, KillPhase phase);

  /**
   * Keeps the pending writes of exited and killed holders from landing, because other hosts may
   * take the lockspace's leases soon. May be repeated.
   */
  void cutOff(MemberLockspace lockspace);

  /** Holders that have ended or were killed, and whose writes may still land. */
  List<LateWriter> lateWriters(MemberLockspace lockspace);

  /**
   * Called when the lockspace has become dead ({@link MemberLockspace#dead()} is already true).
   * Cancels the waiting acquisitions in it. From now on its releases skip the disk.
   */
  void lockspaceDead(MemberLockspace lockspace);

  /** Called when the lockspace was left. Forgets its orphans and its remembered resources. */
  void lockspaceGone(MemberLockspace lockspace);

  /**
   * Reads the request records of all leases held in the lockspace, because another host has a
   * request.
   */
  void examineAll(MemberLockspace lockspace);
}
