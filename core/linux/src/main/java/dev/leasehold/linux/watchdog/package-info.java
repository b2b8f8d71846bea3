// SPDX-License-Identifier: Apache-2.0
/**
 * The watchdogs that reset this host: wdmd through its socket, or the watchdog device itself
 * (docs/spec/algorithms.md 6). This package decides nothing about leases.
 */
@NullMarked
package dev.leasehold.linux.watchdog;

import org.jspecify.annotations.NullMarked;
