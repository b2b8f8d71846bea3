// SPDX-License-Identifier: Apache-2.0

/**
 * The messages of the sanlock socket as records, and their bytes, in both directions
 * (docs/spec/wire.md).
 *
 * <p>The package has no I/O or state of its own. Any bytes are safe to decode: the outcome is a
 * value, a {@link dev.leasehold.sanlock.wire.MalformedRequestException}, or an exception of the
 * stream that is read. The protocol's unsigned numbers are kept in ints and longs with the same
 * bits. The package does not decide what a message means.
 */
@NullMarked
package dev.leasehold.sanlock.wire;

import org.jspecify.annotations.NullMarked;
