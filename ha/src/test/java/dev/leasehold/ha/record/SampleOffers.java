// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.Verdicts.StartVerdict;
import dev.leasehold.lease.Member;
import java.time.Instant;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Offers of the hosts kvmN, whose machine id is mN. */
public final class SampleOffers {
  /** The cause of the only obstacle in these offers that is a doubt. */
  public static final String NO_BRIDGE = "br7 is missing";

  private SampleOffers() {}

  /** The offer of a host that has checked no guest. */
  public static Offer of(String machine, Member member, Instant at, List<String> keys) {
    return new Offer(
        machine,
        "kvm" + machine.substring(1),
        member,
        at,
        new MemoryCapacity(0, List.of()),
        false,
        Verdicts.NONE,
        keys,
        Optional.empty(),
        List.of(),
        Bulletin.EMPTY);
  }

  /**
   * The offer of a host that has checked these guests.
   *
   * @param obstacles the cause of each obstacle, by the name of the guest
   */
  public static Offer of(
      int host, long room, Collection<GuestRecord> checked, Map<String, String> obstacles) {
    List<StartVerdict> verdicts =
        checked.stream()
            .map(guest ->
                StartVerdict.on(
                    guest,
                    Optional.ofNullable(obstacles.get(guest.guest().name()))
                        .map(cause -> new FailoverObstacle(cause, "", cause.equals(NO_BRIDGE)))))
            .toList();
    return of(host, new MemoryCapacity(room, List.of()), false, Verdicts.of(verdicts));
  }

  public static Offer of(int host, MemoryCapacity room, boolean fences, Verdicts verdicts) {
    return new Offer(
        "m" + host,
        "kvm" + host,
        new Member(host, 1),
        SampleRecords.THEN,
        room,
        fences,
        verdicts,
        List.of(),
        Optional.empty(),
        List.of(),
        Bulletin.EMPTY);
  }
}
