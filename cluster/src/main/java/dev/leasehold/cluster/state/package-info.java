// SPDX-License-Identifier: Apache-2.0
/**
 * The one way to keep a small file: a {@link dev.leasehold.cluster.state.RecordKind} gives its
 * content a version and a checksum, and {@link dev.leasehold.cluster.state.Records} replaces it as
 * a whole. docs/reference/state.md lists all kept state, and the few files that are no records.
 *
 * <p>This package must not know what a record means.
 */
@NullMarked
package dev.leasehold.cluster.state;

import org.jspecify.annotations.NullMarked;
