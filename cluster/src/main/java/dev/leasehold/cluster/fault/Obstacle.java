// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fault;

/**
 * What keeps this host out of its lease directory, so that no guest can be started.
 *
 * @param words the cause and the remedy, for people
 * @param hangs whether the cause is storage that does not answer
 */
public record Obstacle(String words, boolean hangs) {}
