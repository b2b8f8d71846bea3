// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import java.util.List;

/** How an acquire command ended. */
public sealed interface AcquireResult {
  /**
   * All leases are held: their leader records (or shared mode blocks) are on the disk, and the
   * lockspaces were still good after that. The leases are in request order.
   */
  record Granted(List<GrantedLease> leases) implements AcquireResult {
    /** Copies the list. */
    public Granted {
      leases = List.copyOf(leases);
    }
  }

  /** The request was refused. The holder has no lease that it did not have before. */
  record Refused(Refusal refusal) implements AcquireResult {}
}
