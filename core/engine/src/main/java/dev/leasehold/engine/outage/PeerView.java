// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.outage;

/**
 * Another host that this host asks for its last renewal, in order to detect split storage.
 *
 * @param answers whether it has answered in the last seconds
 * @param isSplit whether this host's storage lacks a renewal that it has confirmed
 */
public record PeerView(long hostId, boolean answers, boolean isSplit) {}
