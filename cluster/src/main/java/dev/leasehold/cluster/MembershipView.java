// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.ShellWord;
import java.util.List;
import java.util.Map;

/**
 * The liveness of all hosts at one moment, as one member of the cluster sees it. Immutable.
 *
 * @param me this host
 * @param all the liveness of the last generation of each host id
 * @param ownerNames the owner names in the delta leases that are not released
 */
public record MembershipView(Member me, Map<Member, Liveness> all, List<Name> ownerNames) {

  /** Returns the operand that names a member's host in {@code leasehold fenced}. */
  public String hostOperand(String host, Member member) {
    return ShellWord.ofHost(host, member.hostId(), ownerNames.stream().map(HostNames::displayName));
  }

  /** Returns the liveness of one generation of a host. */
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
