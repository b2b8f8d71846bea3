// SPDX-License-Identifier: Apache-2.0
/**
 * What all commands share: their output, their exit codes, and the wording of errors. The
 * subpackages parse arguments, read lease areas and run configured commands. No command is
 * implemented here.
 */
@NullMarked
package dev.leasehold.console;

import org.jspecify.annotations.NullMarked;
