// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.node;

/**
 * A lease that somebody wants.
 *
 * @param resource its name
 * @param shared how
 * @param create make the lease file if it is missing
 * @param numHosts room for host ids to set with the acquisition; 0 leaves it as it is
 */
public record Want(String resource, boolean shared, boolean create, int numHosts) {

  /** Without more room. */
  public Want(String resource, boolean shared, boolean create) {
    this(resource, shared, create, 0);
  }
}
