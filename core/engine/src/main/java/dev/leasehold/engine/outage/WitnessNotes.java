// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.outage;

import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.OutageTerms;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/**
 * What a host keeps on its own disk about its part in one lockspace, so that the next daemon knows
 * it without the shared storage.
 *
 * @param member the membership for which the notes were written
 * @param terms the strictest terms that its delta lease may state; empty if it may state none
 * @param doubted the host ids whose short time this host must not use, because they may rely on a
 *     farewell
 * @param isReconnecting whether this host has recently lost the storage, so that other hosts may
 *     not have it back yet
 * @param answered the other members that have answered a question of this host at least once
 */
public record WitnessNotes(
    Member member,
    Optional<OutageTerms> terms,
    Set<Long> doubted,
    boolean isReconnecting,
    List<Member> answered) {
  /** Copies the collections. */
  public WitnessNotes {
    doubted = Collections.unmodifiableSet(new TreeSet<>(doubted));
    answered = List.copyOf(answered);
  }
}
