// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.lease.Member;
import java.util.LinkedHashMap;
import java.util.Optional;
import java.util.SequencedMap;

/**
 * A value for each of the members that were noted last. Whoever can write to the lockspace can show
 * new generations without end, so older members are forgotten. Thread-safe.
 */
final class RecentMembers<T> {
  /** The most members that are kept, which is two generations for each host id of a lockspace. */
  static final int MAX_MEMBERS = 4000;

  private final SequencedMap<Member, T> values = new LinkedHashMap<>();

  synchronized void put(Member member, T value) {
    values.putLast(member, value);
    if (values.size() > MAX_MEMBERS) {
      values.pollFirstEntry();
    }
  }

  synchronized void remove(Member member) {
    values.remove(member);
  }

  synchronized Optional<T> find(Member member) {
    return Optional.ofNullable(values.get(member));
  }
}
