// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fault;

/**
 * What keeps this host out of its lease directory, so that no guest can be started.
 *
 * @param words for people, with what to do
 * @param hangs whether it is the storage, which does not answer
 */
public record Obstacle(String words, boolean hangs) {}
