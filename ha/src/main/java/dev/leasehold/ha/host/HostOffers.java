// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.ha.control.GuestScheduler;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.Bulletin;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.lease.Member;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * Publishes this host's {@link Offer}: its room for guests, and which guests it could start. Once a
 * minute it also surveys the cluster's records, to find those that are damaged or sealed with
 * another key. One task calls {@link #update}, which blocks on storage. Any task may call {@link
 * #survey}.
 */
public final class HostOffers {
  private static final Duration RENEWAL = Duration.ofMinutes(1);
  private static final Duration KEY_CHECK = Duration.ofSeconds(3);

  private final Ports ports;
  private final GuestScheduler guests;
  private final GuestStore store;
  private final boolean fences;

  private List<String> keys = List.of();
  private Optional<ClusterKeyException> keyFault = Optional.empty();
  private Optional<Long> keysReadAt = Optional.empty();
  private Optional<Offer> last = Optional.empty();
  private Optional<Long> surveyedAt = Optional.empty();
  private volatile Optional<GuestStore.Survey> survey = Optional.empty();

  /**
   * Publishes nothing yet.
   *
   * @param fences whether this host has a {@code fence_command}
   */
  public HostOffers(Ports ports, GuestScheduler guests, GuestStore store, boolean fences) {
    this.ports = ports;
    this.guests = guests;
    this.store = store;
    this.fences = fences;
  }

  /** Returns the result of the last survey of all records. */
  public Optional<GuestStore.Survey> survey() {
    return survey;
  }

  /**
   * Publishes a new offer if anything in it has changed, and once a minute in any case.
   *
   * @param diskFault see {@link SystemDisk}. It keeps the cluster from counting on this host, but
   *     does not keep this host from trying to start a guest that no other host takes
   * @throws ClusterKeyException for as long as this host has no usable key
   */
  public void update(Verdicts verdicts, Optional<FailoverObstacle> diskFault, Bulletin bulletin)
      throws IOException {
    Optional<Member> me = ports.cluster().member();
    if (me.isEmpty()) {
      return;
    }
    requireKey();
    Optional<FailoverObstacle> obstacle = ports.daemon().obstacle().or(() -> diskFault);
    boolean isDue =
        isOver(surveyedAt, RENEWAL)
            || last.filter(it -> it.keys().equals(keys) && it.member().equals(me.get())).isEmpty();
    // The memory of an arriving guest is published with the verdict which says that it arrives.
    // Otherwise the failover check would count that guest twice.
    long committed = guests.committedMemory();
    long unrecorded = guests.unrecordedMemory();

    List<Integer> agents = guests.connectedAgents();
    if (isDue
        || last.filter(it -> it.verdicts().equals(verdicts) && it.obstacle().equals(obstacle))
            .filter(it ->
                (it.room().committed() == committed && it.room().unrecorded() == unrecorded)
                    || guests.isAnyStarting())
            .filter(it -> it.agents().equals(agents) && it.bulletin().equals(bulletin))
            .isEmpty()) {
      HostInventory host = new HostInventory();
      MemoryCapacity room =
          MemoryCapacity.of(ports.settings().restarts(), host.installedMemory(), committed);
      Offer offer =
          new Offer(
              ports.settings().machine(),
              ports.settings().name(),
              me.get(),
              ports.clock().wallTime(),
              room.with(host.freeHugePages()).withUnrecorded(unrecorded),
              fences,
              verdicts,
              keys,
              obstacle,
              agents,
              bulletin);
      store.offer(offer);
      last = Optional.of(offer);
    }
    if (isDue) {
      surveyedAt = Optional.empty(); // A survey that fails is repeated at once.
      survey = Optional.of(store.survey());
      surveyedAt = Optional.of(ports.clock().bootNanos());
    }
  }

  private void requireKey() throws ClusterKeyException {
    if (isOver(keysReadAt, KEY_CHECK)) {
      keysReadAt = Optional.of(ports.clock().bootNanos());
      try {
        keys = store.keyIds();
        keyFault = Optional.empty();
      } catch (ClusterKeyException e) {
        keyFault = Optional.of(e);
      }
    }
    if (keyFault.isPresent()) {
      throw keyFault.get();
    }
  }

  private boolean isOver(Optional<Long> since, Duration interval) {
    return since.filter(at -> ports.clock().bootNanos() - at < interval.toNanos()).isEmpty();
  }
}
