// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.ha.record.PublishedAlarms;
import dev.leasehold.ha.record.PublishedAlarms.Message;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The other hosts of the cluster, with the alarms that they have published last. Immutable.
 *
 * @param ownName the name under which the other hosts know this host
 */
public record Peers(String ownName, List<Peer> all) {
  /**
   * Another host.
   *
   * @param isGone whether the host is dead, or has left the lease store
   */
  public record Peer(String name, boolean isGone, PublishedAlarms alarms) {}

  /** Copies the list. */
  public Peers {
    all = List.copyOf(all);
  }

  private Stream<Peer> present() {
    return all.stream().filter(it -> !it.isGone());
  }

  /**
   * Returns the host with this name. A reinstalled host has two offers, and the one of its live
   * installation is preferred.
   */
  Optional<Peer> named(String name) {
    return all.stream()
        .filter(it -> it.name().equals(name))
        .min(Comparator.comparing(Peer::isGone));
  }

  List<Problem> problems() {
    return present().flatMap(it -> it.alarms().problemsOf(it.name()).stream()).toList();
  }

  boolean canNotify() {
    return present().anyMatch(it -> it.alarms().canNotify());
  }

  /**
   * Returns the delivered messages of an incident. A host that is gone may have missed the end of
   * that incident, so its messages are left out.
   */
  Stream<Message> delivered(String id) {
    return present()
        .flatMap(it -> it.alarms().messages().stream())
        .filter(it -> it.isDelivered() && it.id().equals(id));
  }

  /**
   * Counts the hosts that send a message before this host does. The hosts take their turns in the
   * order of their names, except for the following two.
   *
   * @param finder the host that has found the incident on itself, which comes first
   * @param absent the host whose absence the incident is about, which comes last
   */
  long countAhead(Optional<String> finder, Optional<String> absent) {
    Comparator<String> order =
        Comparator.comparing((String name) -> absent.equals(Optional.of(name)))
            .thenComparing(name -> !finder.equals(Optional.of(name)))
            .thenComparing(name -> name);
    return present()
        .filter(it -> it.alarms().canNotify())
        .filter(it -> order.compare(it.name(), ownName) < 0)
        .count();
  }
}
