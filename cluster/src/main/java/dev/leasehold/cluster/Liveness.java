// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

/** What the {@link Heartbeat} of a host proves. The states are in the order of a host's failure. */
public enum Liveness {
  /** The host was seen to renew its delta lease, and the next renewal is not overdue. */
  ALIVE,
  /** The host has not been watched long enough to see a renewal. */
  UNKNOWN,
  /** A renewal is overdue. On slow storage that also happens to a healthy host. */
  LATE,
  /**
   * The host has not renewed in the time that a slow renewal and its repetition take. It still
   * keeps its leases.
   */
  UNRESPONSIVE,
  /** The host's watchdog has reset it by now, so other hosts may take its leases. */
  DEAD,
  /** The host is confirmed as fenced, so other hosts may take its leases. */
  FENCED,
  /** The host has released its host id. */
  LEFT,

  /** The host id has a later generation, of the same host or of another one. */
  REPLACED;

  /** Whether the host renews its lease in time, as far as is known. */
  public boolean isLive() {
    return this == ALIVE || this == UNKNOWN;
  }

  /** Whether the host has missed a renewal, but still keeps its leases and may still write. */
  public boolean isOverdue() {
    return this == LATE || this == UNRESPONSIVE;
  }

  /** Whether the host provably holds no lease any more. */
  public boolean isGone() {
    return this == DEAD || this == FENCED || this == LEFT || this == REPLACED;
  }

  /** Whether the host has missed a renewal, and has not left cleanly. */
  public boolean hasMissedRenewal() {
    return isOverdue() || this == DEAD || this == FENCED;
  }
}
