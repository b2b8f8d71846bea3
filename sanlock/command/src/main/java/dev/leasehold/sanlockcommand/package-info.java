// SPDX-License-Identifier: Apache-2.0
/**
 * The {@code sanlock} command: the options, output and exit codes of the original command, which
 * scripts parse (docs/spec/wire.md 7). Everything goes to standard output, including errors.
 */
@NullMarked
package dev.leasehold.sanlockcommand;

import org.jspecify.annotations.NullMarked;
