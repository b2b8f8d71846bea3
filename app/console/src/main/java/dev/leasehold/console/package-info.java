// SPDX-License-Identifier: Apache-2.0
/**
 * What all commands share: where they write, what they exit with, in what words faults are told.
 * The packages below read arguments and lease areas and write JSON. No command lives here.
 */
@NullMarked
package dev.leasehold.console;

import org.jspecify.annotations.NullMarked;
