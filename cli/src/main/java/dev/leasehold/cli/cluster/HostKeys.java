// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import com.fasterxml.jackson.annotation.JsonProperty;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * The cluster keys that one host has.
 *
 * @param keys the ids of the keys, the newest first; none if the host has no key
 * @param lastOffer when the host has last published an offer; empty for a host that has made none
 */
record HostKeys(
    String host,
    List<String> keys,
    @JsonProperty("live") boolean isLive,
    @JsonProperty("last_seen") Optional<Instant> lastOffer) {

  /**
   * Returns one entry for each host, sorted by name. A host that was reinstalled or reset leaves
   * records behind, so if several records have one name, the record of a live host counts.
   *
   * @param members the records of the hosts in the lease store, also of those that have left
   * @param offers the offers of the members, which remain when a host leaves
   */
  static List<HostKeys> of(
      List<HostRecord> members, Predicate<HostRecord> isLive, List<Offer> offers, Instant now) {
    Map<String, HostKeys> byName = new TreeMap<>();
    for (Offer offer : offers.stream().sorted(Comparator.comparing(Offer::at)).toList()) {
      byName.put(
          offer.host(),
          new HostKeys(offer.host(), offer.keys(), offer.isFresh(now), Optional.of(offer.at())));
    }
    for (HostRecord member : members) {
      byName.merge(
          member.name(),
          new HostKeys(member.name(), member.facts().keys(), isLive.test(member), Optional.empty()),
          HostKeys::with);
    }
    return List.copyOf(byName.values());
  }

  /** Merges a host record into this entry. The record of a live host is newer than its offer. */
  private HostKeys with(HostKeys member) {
    return member.isLive ? new HostKeys(host, member.keys, true, lastOffer) : this;
  }

  /**
   * Whether {@code key retire --force} may leave this host behind: it is off, or names no key that
   * it could lose.
   */
  boolean mayBeSkipped() {
    return !isLive || keys.isEmpty();
  }
}
