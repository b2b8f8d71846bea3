// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.engine.outage.PeerView;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * The state of this host in one store with regard to an outage of its storage. It is known from
 * memory, even during an outage.
 *
 * @param peers the hosts that are asked for their renewals, to detect split storage
 * @param hostNames the names of the store's hosts by their host ids, as far as they are known
 * @param announced the announced outage that is in effect, if there is one
 */
public record OutageStanding(
    StoreAddress store,
    OutageView view,
    List<PeerView> peers,
    Map<Long, String> hostNames,
    Optional<AnnouncedOutage> announced) {

  /** Copies the collections. */
  public OutageStanding {
    peers = List.copyOf(peers);
    hostNames = Map.copyOf(hostNames);
  }

  /** The display names of the peers that pass a test. */
  public List<String> namesOf(Predicate<PeerView> test) {
    return peers.stream().filter(test).map(peer -> nameOf(peer.hostId())).toList();
  }

  /** The display name of a host, or its host id if the name is not known. */
  public String nameOf(long hostId) {
    return hostNames.getOrDefault(hostId, "host id " + hostId);
  }

  /**
   * Whether the only missing promises are those of hosts that may be dead. The events about
   * unresponsive hosts report such a host, and it soon ceases to be a witness.
   */
  public boolean lacksOnlyFailingHosts() {
    List<Long> missing =
        view.witnesses().stream()
            .filter(it -> !it.promises())
            .map(OutageView.WitnessView::hostId)
            .toList();
    return !missing.isEmpty()
        && view.witnesses().stream().allMatch(it -> it.promises() || it.answer().isEmpty())
        && peers.stream()
            .filter(peer -> !peer.isUnreachable())
            .map(PeerView::hostId)
            .toList()
            .containsAll(missing);
  }
}
