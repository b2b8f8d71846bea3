// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import dev.leasehold.cluster.config.WatchdogChoice;

/**
 * What is configured for the watchdog.
 *
 * @param device the setting {@code watchdog_device}
 * @param fireTimeout the timeout in seconds, with the cluster's settings
 * @param filesFireTimeout the timeout in seconds of this host's own files
 */
public record WatchdogSettings(
    WatchdogChoice choice, String device, int fireTimeout, int filesFireTimeout) {}
