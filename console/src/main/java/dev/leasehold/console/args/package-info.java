// SPDX-License-Identifier: Apache-2.0

/**
 * How commands use picocli: its settings, the format of times, and usage errors.
 *
 * <p>This package knows nothing of leases. Code that the library reaches may use only {@link
 * UsageException}, because the library's jar has no picocli.
 */
@NullMarked
package dev.leasehold.console.args;

import org.jspecify.annotations.NullMarked;
