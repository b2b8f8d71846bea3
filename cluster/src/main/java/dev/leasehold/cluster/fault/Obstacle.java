// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fault;

/**
 * The reason why this host cannot join a lease store, so that no guest can be started.
 *
 * @param message the cause and the remedy
 * @param hangs whether the cause is storage that does not answer
 */
public record Obstacle(String message, boolean hangs) {}
