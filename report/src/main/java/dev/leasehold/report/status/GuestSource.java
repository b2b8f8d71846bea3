// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.ha.placement.HostLoad;
import java.util.List;
import java.util.Optional;

/** The service that keeps the states of the cluster's guests. No method waits for the storage. */
public interface GuestSource {
  /** Asks the service to read the records of the guests again at once. */
  void readGuestsSoon();

  /**
   * Returns when the service read the records from which it derived the guests' states, in
   * nanoseconds of the boot-time clock. The result is empty without high availability, without the
   * cluster key, and before the first read.
   */
  Optional<Long> guestsReadAt();

  /** Returns the history of each guest that has a record. */
  List<GuestHistory> histories();

  /** Returns the hosts that take part in failover. */
  List<HostLoad> hostLoads();
}
