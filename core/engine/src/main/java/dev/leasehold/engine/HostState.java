// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

/** What is known of a host (docs/spec/algorithms.md 4.4). */
public enum HostState {
  /** The host was watched for less than 8 of its io timeouts, and was not seen renewing yet. */
  UNKNOWN(1),
  /** The host's record says that it has left. */
  FREE(2),
  /** The host has renewed within 8 of its io timeouts, or is this host. */
  LIVE(3),
  /**
   * The host has not renewed for more than 8 of its io timeouts; its leases may not be taken yet.
   */
  FAIL(4),
  /** The host is provably gone, so its leases may be taken. */
  DEAD(5);

  private final int number;

  HostState(int number) {
    this.number = number;
  }

  /** The number of this state in the flags of sanlock's get_hosts. */
  public int number() {
    return number;
  }
}
