// SPDX-License-Identifier: Apache-2.0

/** Writes and parses JSON (RFC 8259). This package knows nothing of leases. */
@NullMarked
package dev.leasehold.console.json;

import org.jspecify.annotations.NullMarked;
