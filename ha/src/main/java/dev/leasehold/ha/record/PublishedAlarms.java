// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;

/** A part of a {@link Bulletin}. */
public record PublishedAlarms() {
  /** The part of a host that has published nothing. */
  public static final PublishedAlarms NONE = new PublishedAlarms();

  static PublishedAlarms in(Fields offer) throws DamagedRecordException {
    return NONE;
  }

  void putInto(Fields offer) {}
}
