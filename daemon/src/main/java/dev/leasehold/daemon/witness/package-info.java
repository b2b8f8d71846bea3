// SPDX-License-Identifier: Apache-2.0
/**
 * The UDP socket at which a daemon talks to its witnesses (the other hosts, which promise to wait
 * during a storage outage), and the bytes of their messages (docs/internals/outage-design.md).
 *
 * <p>This package decides nothing about promises, and keeps nothing of what arrives. It hands on
 * only messages that were made with the cluster key.
 */
@NullMarked
package dev.leasehold.daemon.witness;

import org.jspecify.annotations.NullMarked;
