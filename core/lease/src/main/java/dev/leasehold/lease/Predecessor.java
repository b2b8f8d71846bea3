// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.util.OptionalLong;

/**
 * A former membership of this machine, of which no holder and no pending write is left (but see
 * {@code isProven}). Either the journal shows that the machine was rebooted since, or this process
 * had that host lease and has stopped its holders. This is never concluded from the disk.
 *
 * @param owner the owner name in the member's delta lease
 * @param generation the member's generation, which no other owner of the host id has
 * @param renewed the timestamp that it wrote last; empty if that is not known
 * @param isProven false if only its daemon is known to be gone. Such a member is waited for like
 *     any other host, but without the extra time of outage terms, because a daemon that is gone
 *     prolongs no lease
 */
public record Predecessor(Name owner, long generation, OptionalLong renewed, boolean isProven) {

  /** Creates a predecessor that is proven to be gone. */
  public Predecessor(Name owner, long generation, OptionalLong renewed) {
    this(owner, generation, renewed, true);
  }

  /** Creates a predecessor of which only the daemon is known to be gone. */
  public static Predecessor unproven(Name owner, long generation) {
    return new Predecessor(owner, generation, OptionalLong.empty(), false);
  }

  /** Creates a proven predecessor whose last renewal is not known. */
  public Predecessor(Name owner, long generation) {
    this(owner, generation, OptionalLong.empty());
  }

  /**
   * Whether this predecessor is proven, and the record is still its own. If its last renewal is
   * known, the record must have that timestamp. A record with another timestamp may be a late
   * write, which may have replaced the record of a host that had taken the id.
   */
  public boolean holds(LeaderRecord record) {
    return isProven && signed(record) && renewed.orElse(record.timestamp()) == record.timestamp();
  }

  /** Whether the record belongs to this predecessor and is not free, whichever renewal it is. */
  public boolean signed(LeaderRecord record) {
    return !record.isFree()
        && record.ownerGeneration() == generation
        && record.resourceName().sameName(owner);
  }

  /**
   * Whether the record is the last record that this predecessor wrote. If so, no clone of this
   * machine is renewing it, because a renewal would have changed the timestamp.
   */
  boolean wroteLast(LeaderRecord record) {
    return renewed.isPresent() && holds(record);
  }
}
