// SPDX-License-Identifier: Apache-2.0
/**
 * Stores small state files in a uniform way. A {@link dev.leasehold.cluster.state.RecordKind} gives
 * a file's content a version and a checksum, and {@link dev.leasehold.cluster.state.Records}
 * replaces the file atomically. docs/reference/state.md lists all stored state, including the few
 * files that are not records.
 *
 * <p>This package must not know what a record means.
 */
@NullMarked
package dev.leasehold.cluster.state;

import org.jspecify.annotations.NullMarked;
