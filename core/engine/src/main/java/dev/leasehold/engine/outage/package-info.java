// SPDX-License-Identifier: Apache-2.0
/**
 * The types by which a program lets the leases of a lockspace outlive an outage of its storage
 * (docs/internals/outage-design.md): the port that the program implements, the messages between
 * hosts, and what the engine tells of an outage.
 *
 * <p>This package decides nothing. The rules are in {@code engine.lockspace}.
 */
@NullMarked
package dev.leasehold.engine.outage;

import org.jspecify.annotations.NullMarked;
