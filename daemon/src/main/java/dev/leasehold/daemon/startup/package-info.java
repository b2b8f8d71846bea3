// SPDX-License-Identifier: Apache-2.0
/**
 * What a daemon needs before it has an engine: its settings, or their last valid copy, and the lock
 * on its run directory. Nothing here may touch a lease or the watchdog.
 */
@NullMarked
package dev.leasehold.daemon.startup;

import org.jspecify.annotations.NullMarked;
