// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the commands that the configuration names, for the daemon and for {@code leasehold check}.
 * This package does not decide when a command runs.
 */
@NullMarked
package dev.leasehold.console.command;

import org.jspecify.annotations.NullMarked;
