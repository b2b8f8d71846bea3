// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * How to make a lease file that does not exist yet. The new file appears complete, already naming
 * this host as its owner (docs/internals/design.md, "A disk's first lease needs no ballot"), or not
 * at all.
 *
 * @param geometry sizes of the new lease; empty for those of its lockspace, which is what hosts
 *     that run sanlock want (docs/spec/ondisk.md 11.3)
 * @param minHosts the new lease has room for at least this many host ids
 * @param maxHosts the new lease has room for at most this many host ids; if a higher host id was
 *     ever used in the lockspace, the lease is not made: LEADER_NUMHOSTS, with a message that says
 *     what to change
 * @param permissions permission bits, e.g. 0600
 * @param uid owner to set, if any
 * @param gid group to set, if any
 */
public record CreatePolicy(
    Optional<Geometry> geometry,
    int minHosts,
    int maxHosts,
    int permissions,
    OptionalInt uid,
    OptionalInt gid) {
  /**
   * Room for 14 host ids. With the leader record and the request record, a ballot then reads 16
   * sectors.
   */
  public static final int SMALL = 14;

  private static final int HEADROOM = 4;
  private static final int LEADER_AND_REQUEST = 2;

  /** The most host ids that any lease has room for. */
  public static final int MAX_HOSTS = 2000;

  /**
   * The lockspace's sizes, room for as few host ids as necessary, but at least {@link #SMALL}, and
   * mode 0600.
   */
  public static final CreatePolicy DEFAULT =
      new CreatePolicy(
          Optional.empty(), SMALL, MAX_HOSTS, 0600, OptionalInt.empty(), OptionalInt.empty());

  /**
   * Checks the bounds.
   *
   * @throws IllegalArgumentException unless 1 <= minHosts <= maxHosts <= 2000
   */
  public CreatePolicy {
    if (minHosts < 1 || minHosts > maxHosts || maxHosts > MAX_HOSTS) {
      throw new IllegalArgumentException(
          "a lease has room for 1 to 2000 host ids, not for " + minHosts + " to " + maxHosts);
    }
  }

  /**
   * The number of host ids that a new lease gets room for. The number is small, because every
   * ballot reads all their sectors. But it must include every host that ever joined the lockspace,
   * and leave room for a few more (docs/internals/design.md, "Later acquisitions read less").
   *
   * @param highest the highest host id that was ever used in the lockspace
   * @throws LeaseException LEADER_NUMHOSTS if that is above {@link #maxHosts}
   */
  public int numHosts(Geometry sizes, int highest, Name lockspace) throws LeaseException {
    int max = Math.min(maxHosts, sizes.maxHosts());
    if (highest > max) {
      throw ErrorCode.LEADER_NUMHOSTS.fault(
          ("host id %s is in use in lockspace %s, but new leases are to have room for %s host ids"
                  + " only; raise --max-hosts to at least %s, or use lower host ids")
              .formatted(highest, lockspace, max, highest));
    }
    return Math.min(max, roundedUp(Math.max(highest + HEADROOM, minHosts)));
  }

  /**
   * Rounds a number of host ids up, so that the number of sectors that a ballot reads is a power of
   * two.
   */
  private static int roundedUp(int wanted) {
    int sectors = Integer.highestOneBit(wanted + LEADER_AND_REQUEST - 1) << 1;
    return sectors - LEADER_AND_REQUEST;
  }

  /** Returns a copy with at most this many host ids; {@link #minHosts} is lowered if necessary. */
  public CreatePolicy withMaxHosts(int hosts) {
    return new CreatePolicy(geometry, Math.min(minHosts, hosts), hosts, permissions, uid, gid);
  }

  /** Returns a copy with at least this many host ids. */
  public CreatePolicy withMinHosts(int hosts) {
    return new CreatePolicy(geometry, hosts, maxHosts, permissions, uid, gid);
  }

  /** Returns a copy with other permission bits, owner and group. */
  public CreatePolicy owned(int mode, OptionalInt owner, OptionalInt group) {
    return new CreatePolicy(geometry, minHosts, maxHosts, mode, owner, group);
  }
}
