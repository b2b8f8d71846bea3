// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.outage;

import java.time.Duration;
import java.util.Optional;

/**
 * The administrator's outage settings for one lockspace.
 *
 * @param leaseholdFormat whether the lockspace is to have Leasehold's format, which sanlock's
 *     daemon refuses; empty if it is to keep the format that it has
 * @param tolerance the longest outage that is to be survived; zero for none
 * @param isAnnounced whether an outage is announced, so that this host names no witnesses
 * @param failsOverFast whether the witnesses may use a short time of 16 s instead of 8 io timeouts
 */
public record OutagePolicy(
    Optional<Boolean> leaseholdFormat,
    Duration tolerance,
    boolean isAnnounced,
    boolean failsOverFast) {}
