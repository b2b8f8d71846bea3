// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.util.OptionalLong;

/**
 * A member that this very machine was, and of which nothing is left: neither a process that it held
 * leases for, nor a write. It was booted since, which its journal tells; or this very program had
 * that host lease, and has seen to it. Never known from the disk.
 *
 * @param owner how it signed its delta lease
 * @param generation of its host id: one has one user only
 * @param renewed the timestamp that it wrote last; empty if that is not known
 * @param isProven false if only its daemon is known to be gone. Such a member is waited for like
 *     any other host, but by the usual time: a daemon that is gone prolongs no lease
 */
public record Predecessor(Name owner, long generation, OptionalLong renewed, boolean isProven) {

  /** One that is proven to be gone. */
  public Predecessor(Name owner, long generation, OptionalLong renewed) {
    this(owner, generation, renewed, true);
  }

  /** One that is not proven to be gone. */
  public static Predecessor unproven(Name owner, long generation) {
    return new Predecessor(owner, generation, OptionalLong.empty(), false);
  }

  /** One of which it is not known how long it lived. */
  public Predecessor(Name owner, long generation) {
    this(owner, generation, OptionalLong.empty());
  }

  /**
   * Whether this is its record, not given back. Where it is known what it wrote last, no other one
   * counts: what landed later may have wiped out the record of a host that had taken the id.
   */
  public boolean holds(LeaderRecord record) {
    return isProven && signed(record) && renewed.orElse(record.timestamp()) == record.timestamp();
  }

  /** Whether this record is of its membership and not given back, whichever renewal it may be. */
  public boolean signed(LeaderRecord record) {
    return !record.isFree()
        && record.ownerGeneration() == generation
        && record.resourceName().sameName(owner);
  }

  /**
   * Whether it is the very record that it wrote last. Nobody has renewed that since, as a clone of
   * this machine would have.
   */
  boolean wroteLast(LeaderRecord record) {
    return renewed.isPresent() && holds(record);
  }
}
