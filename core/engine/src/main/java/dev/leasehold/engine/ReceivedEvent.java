// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

/**
 * An event that another host sent to this one. The same event comes again with every renewal of the
 * sender until its bit expires, so a receiver must be idempotent (docs/spec/algorithms.md 4.5).
 *
 * @param hostId our own host id
 * @param generation of this host, as the sender knows it; not checked
 * @param event the event code
 * @param data a value that goes with the event
 * @param fromHostId the sender's host id
 * @param fromGeneration the sender's generation
 */
public record ReceivedEvent(
    long hostId, long generation, long event, long data, long fromHostId, long fromGeneration) {}
