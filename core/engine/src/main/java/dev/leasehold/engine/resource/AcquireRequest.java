// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import java.util.List;

/**
 * An acquire command, which gets all of these leases or none (docs/spec/algorithms.md 5.4). The
 * number of leases is not limited; only the sanlock socket has a limit of 8.
 */
public record AcquireRequest(List<LeaseRequest> leases, AcquireOptions options) {
  /** Copies the list. */
  public AcquireRequest {
    leases = List.copyOf(leases);
  }
}
