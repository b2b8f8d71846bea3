// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;

/**
 * What a host publishes for people, as a part of its offer: the things that only this host can see.
 * With the bulletins of all hosts, each host shows the same state of the cluster. A bulletin can be
 * outdated, so no decision to start or to stop a guest may read it. Immutable.
 *
 * @param alarms the problems of the host, and the notifications that it has delivered
 * @param guests the guests of the host's libvirt
 */
public record Bulletin(PublishedAlarms alarms, PublishedGuests guests) {
  /** The bulletin of a host that has published none. */
  public static final Bulletin EMPTY = new Bulletin(PublishedAlarms.NONE, PublishedGuests.NONE);

  static Bulletin in(Fields offer) throws DamagedRecordException {
    return new Bulletin(PublishedAlarms.in(offer), PublishedGuests.in(offer));
  }

  void putInto(Fields offer) {
    alarms.putInto(offer);
    guests.putInto(offer);
  }
}
