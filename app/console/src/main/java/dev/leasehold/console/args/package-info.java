// SPDX-License-Identifier: Apache-2.0

/**
 * Commands described as data, and the parser and help texts made from that description.
 *
 * <p>This package knows nothing of leases. The parser is our own, because a fast start matters more
 * here than features (docs/decisions/0006-own-option-parser.md).
 */
@NullMarked
package dev.leasehold.console.args;

import org.jspecify.annotations.NullMarked;
