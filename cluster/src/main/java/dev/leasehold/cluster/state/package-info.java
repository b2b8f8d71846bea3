// SPDX-License-Identifier: Apache-2.0
/**
 * The one way to keep a small file: a {@link dev.leasehold.cluster.state.RecordKind} gives its
 * content a version and a checksum, and {@link dev.leasehold.cluster.state.Records} replaces it as
 * a whole. All state that is not in one of sanlock's formats is kept like this.
 *
 * <p>This package must not know what a record means.
 */
@NullMarked
package dev.leasehold.cluster.state;

import org.jspecify.annotations.NullMarked;
