// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

/**
 * What a join may conclude from a delta record that is not free but bears our own host name
 * (docs/spec/algorithms.md 2.2 and 8, item 0). Other hosts treat all leases of the old generation
 * as void the moment the new one appears, so the old instance and its holders must be gone by then.
 */
public enum ReacquirePolicy {
  /**
   * Conclude nothing, and wait as for another host's name. Use this for a name that two hosts may
   * have.
   */
  WAIT,
  /**
   * The caller vouches that the instance which wrote the record, and every process that it held
   * leases for, is gone: take it at once. No other machine may have our host name.
   */
  VOUCHED
}
