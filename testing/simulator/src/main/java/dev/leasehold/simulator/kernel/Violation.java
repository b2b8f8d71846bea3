// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.kernel;

/**
 * An invariant that did not hold.
 *
 * @param nanos the simulated time of the violation
 * @param invariant the invariant's name, one word
 * @param message a description of the violation
 */
public record Violation(long nanos, String invariant, String message) {}
