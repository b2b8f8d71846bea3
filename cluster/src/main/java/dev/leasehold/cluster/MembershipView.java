// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.lease.Member;
import java.util.Map;
import java.util.Optional;

/**
 * The liveness of all hosts at one moment, as one member of the cluster sees it. Immutable.
 *
 * @param me this host, in the primary store
 * @param all the liveness of the last generation of each host id, in the primary store
 * @param additional the hosts in each additional store that this host can use, by its lockspace
 */
public record MembershipView(
    Member me, Map<Member, Liveness> all, Map<String, MembershipView> additional) {

  /** Returns the hosts of the store with this lockspace; empty if this host cannot use it. */
  public Optional<MembershipView> in(String lockspace) {
    return lockspace.equals(LeaseholdConfig.LOCKSPACE)
        ? Optional.of(this)
        : Optional.ofNullable(additional.get(lockspace));
  }

  /** Returns the liveness of one generation of a host in the primary store. */
  public Liveness liveness(Member member) {
    Liveness ofLastGeneration = all.get(member);
    if (ofLastGeneration != null) {
      return ofLastGeneration;
    }
    boolean isReplaced =
        all.keySet().stream()
            .anyMatch(
                it -> it.hostId() == member.hostId() && it.generation() > member.generation());
    return isReplaced ? Liveness.REPLACED : Liveness.UNKNOWN;
  }
}
