// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.ondisk.LeaseException;
import java.util.OptionalLong;
import java.util.Set;

/**
 * How a host id is to be found (docs/decisions/0032-which-host-id-is-taken.md).
 *
 * @param preferred the id that this host had last, if known: taken if it is free
 * @param highest the highest id to consider, if it is to be bounded
 * @param room so many host ids at least every lease has room for: a higher id that was never used
 *     is taken only if none below is left over
 * @param claims what keeps processes of one machine apart
 */
public record AutoHostId(OptionalLong preferred, OptionalLong highest, int room, Claims claims) {
  /** Leases have room for 2^k - 2 host ids, and the smallest for so many. */
  private static final int LEAST_ROOM = 14;

  /** Any free id. */
  public static final AutoHostId ANY =
      new AutoHostId(OptionalLong.empty(), OptionalLong.empty(), LEAST_ROOM, Claims.NONE);

  /** With the id this host had last, if it is known. */
  public AutoHostId preferring(OptionalLong hostId) {
    return new AutoHostId(hostId, highest, room, claims);
  }

  /** With no id above this one. */
  public AutoHostId upTo(long id) {
    return new AutoHostId(preferred, OptionalLong.of(id), room, claims);
  }

  /** Where every lease has room for so many host ids. */
  public AutoHostId withRoom(int hosts) {
    return new AutoHostId(preferred, highest, hosts, claims);
  }

  /** With what keeps processes of this machine apart. */
  public AutoHostId claimedBy(Claims by) {
    return new AutoHostId(preferred, highest, room, by);
  }

  /**
   * Keeps processes of one machine from trying one host id at the same moment, which costs the
   * losers two io timeouts. Who gets it in the end is decided on the disk in any case.
   */
  @FunctionalInterface
  public interface Claims {
    /** There is only one process. */
    Claims NONE = choice -> choice.without(Set.of());

    /**
     * Lets a host id be chosen while no other process of this machine chooses one, and notes it
     * down before it is tried.
     *
     * @return what was chosen
     * @throws LeaseException if it cannot be noted down
     */
    OptionalLong claim(Choice choice) throws LeaseException;
  }

  /** Chooses a host id. */
  @FunctionalInterface
  public interface Choice {
    /**
     * Chooses.
     *
     * @param claimed what other processes of this machine have, or are about to take
     * @return empty if there is none to be had
     */
    OptionalLong without(Set<Long> claimed);
  }
}
