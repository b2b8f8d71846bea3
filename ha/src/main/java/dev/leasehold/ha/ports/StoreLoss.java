// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.ports;

import dev.leasehold.lease.Member;
import java.util.Optional;
import java.util.Set;

/**
 * This host has lost its delta lease in a lockspace, and has stopped the processes with leases
 * there.
 *
 * @param member this host's id and generation in that lockspace at the time, if they are known
 * @param pids the processes that were told to stop
 * @param isOver whether this host has joined the lockspace again
 */
public record StoreLoss(
    String lockspace, Optional<Member> member, Set<Integer> pids, boolean isOver) {}
