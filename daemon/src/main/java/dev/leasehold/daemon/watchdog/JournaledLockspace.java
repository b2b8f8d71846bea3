// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import dev.leasehold.daemon.files.ResetKind;

/**
 * What the previous daemon's journal says about the watchdog test of one lockspace.
 *
 * @param test the name of the test
 * @param expiry when the leases expire by the last noted renewal, in seconds of CLOCK_MONOTONIC
 * @param isLost whether the lockspace was lost, or was being joined or left. Its last renewal may
 *     then have come too late to count
 * @param isUsed whether it has leases, or a client has declared that it is used
 * @param guardedBy the watchdog that guarded it
 */
public record JournaledLockspace(
    String test, long expiry, boolean isLost, boolean isUsed, ResetKind guardedBy) {}
