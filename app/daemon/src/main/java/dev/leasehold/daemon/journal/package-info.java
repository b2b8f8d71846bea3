// SPDX-License-Identifier: Apache-2.0
/**
 * What this daemon holds, and for which processes, written down locally; and what a daemon does
 * that finds such a note of one that was killed: its holders may run still, and the engine goes on
 * with them (docs/design.md, "Going on after a crash").
 */
@NullMarked
package dev.leasehold.daemon.journal;

import org.jspecify.annotations.NullMarked;
