// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;

/** A part of a {@link Bulletin}. */
public record PublishedGuests() {
  /** The part of a host that has published nothing. */
  public static final PublishedGuests NONE = new PublishedGuests();

  static PublishedGuests in(Fields offer) throws DamagedRecordException {
    return NONE;
  }

  void putInto(Fields offer) {}
}
