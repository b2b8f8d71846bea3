// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.LeaderRecord;

/**
 * Tells a renewal the terms of a delta lease that may be valid for a time other than 8 io timeouts.
 */
public interface RenewalTerms {
  /** When the delta lease runs out, in boot-time nanoseconds. The time may grow at any moment. */
  long runsOut();

  /**
   * Gives a renewal its format and its {@link OutageTerms}. The record that is returned may be on
   * the disk from now on.
   *
   * @param bootNanos when its write begins
   */
  LeaderRecord state(LeaderRecord renewal, long bootNanos);
}
