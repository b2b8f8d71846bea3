// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import java.util.List;
import java.util.Optional;

/** The service that keeps the states of the cluster's guests. No method waits for the storage. */
public interface GuestSource {
  /** Has the records of the guests read again at once. */
  void readGuestsSoon();

  /**
   * Returns when the records were read on which the guests' states rest, in nanoseconds of the
   * boot-time clock. The result is empty without high availability, without the cluster key, and
   * before the first read.
   */
  Optional<Long> guestsReadAt();

  /** Returns the history of each guest that has a record. */
  List<GuestHistory> histories();
}
