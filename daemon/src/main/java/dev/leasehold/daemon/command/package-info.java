// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the commands that the configuration names, outside of the daemon's process. This package
 * does not decide when a command runs.
 */
@NullMarked
package dev.leasehold.daemon.command;

import org.jspecify.annotations.NullMarked;
