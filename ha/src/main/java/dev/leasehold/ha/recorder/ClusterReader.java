// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.recorder;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.MembershipView;
import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecords.RecordsAndPolicies;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.PollInterval;
import dev.leasehold.ha.rules.ClusterSnapshot;
import dev.leasehold.ha.rules.RecordedLeases;
import dev.leasehold.lease.Member;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Reads the {@link ClusterSnapshot} by which all controllers of a host decide. One task calls
 * {@link #read}, which blocks on storage. Unless they say otherwise, the other methods never block.
 */
public final class ClusterReader {
  /** How often the records and the policies are read while no host changes and no guest is lost. */
  private static final Duration ROUTINE = Duration.ofSeconds(2);

  /** A snapshot that could not be renewed for this long no longer counts. */
  private static final Duration STALE = Duration.ofSeconds(30);

  /**
   * The same limit while the storage is only slow. A snapshot takes many reads in a row, so on slow
   * storage it is older than {@link #STALE} as soon as it is complete.
   */
  private static final Duration STALE_IF_SLOW = Duration.ofMinutes(10);

  private static final int MAX_POLICY_READS = 3;

  private final Ports ports;

  /** The first offer that this daemon has read of each machine. */
  private final Map<String, FirstOffer> firstOffers = new ConcurrentHashMap<>();

  private volatile Optional<ClusterSnapshot> last = Optional.empty();
  private long offersReadAt;
  private volatile long checkedAt;

  /** When something other than slow storage may last have outdated a snapshot. */
  private volatile long doubtedAt;

  private record FirstOffer(Member member, Instant at) {}

  /** Reads nothing yet. */
  public ClusterReader(Ports ports) {
    this.ports = ports;
    this.checkedAt = ports.nanos();
    this.doubtedAt = checkedAt;
  }

  /** Returns the last snapshot, unless it is stale. */
  public Optional<ClusterSnapshot> snapshot() {
    return last.filter(this::isCurrent);
  }

  /** Whether a snapshot is recent, or is old only because the storage is slow. */
  public boolean isCurrent(ClusterSnapshot snapshot) {
    boolean isUndoubted = isWithin(STALE, checkedAt) && snapshot.readAt() - doubtedAt > 0;
    return isWithin(isUndoubted ? STALE_IF_SLOW : STALE, snapshot.readAt());
  }

  /**
   * Makes an old snapshot stale for good if this daemon has stood still, if it has failed to renew
   * its lease, or if a host has joined or come back. The scheduler calls this in each round.
   */
  public void checkAge() {
    if (!isWithin(STALE, checkedAt)
        || last.filter(it -> !isWithin(STALE, it.readAt()) && !isOnlySlow(it)).isPresent()) {
      doubtedAt = ports.nanos();
    }
    checkedAt = ports.nanos();
  }

  private boolean isOnlySlow(ClusterSnapshot old) {
    return !ports.cluster().isUnavailable()
        && ports.cluster().member().equals(Optional.of(old.hosts().me()))
        && ports.cluster().liveMembers().stream()
            .map(it -> old.hosts().all().getOrDefault(it, Liveness.LEFT))
            .noneMatch(Liveness::isGone);
  }

  private boolean isWithin(Duration limit, long since) {
    return ports.nanos() - since <= limit.toNanos();
  }

  /** Returns the last snapshot, however old it is. */
  public Optional<ClusterSnapshot> last() {
    return last;
  }

  /**
   * Renews the snapshot if that is due.
   *
   * @param isUrgent whether a guest waits for a start, which another host may make at any moment
   * @return whether there is a new snapshot
   */
  public boolean read(boolean isUrgent) throws IOException {
    try {
      return renew(isUrgent);
    } catch (IOException | RuntimeException e) {
      doubtedAt = ports.nanos();
      throw e;
    }
  }

  private boolean renew(boolean isUrgent) throws IOException {
    Optional<MembershipView> hosts = ports.cluster().membership();
    long now = ports.nanos();
    Optional<ClusterSnapshot> same = last.filter(it -> hosts.equals(Optional.of(it.hosts())));
    if (hosts.isEmpty()
        || same.filter(it -> !isUrgent && now - it.readAt() < ROUTINE.toNanos()).isPresent()) {
      return false;
    }
    List<String> keys = keys();
    RecordsAndPolicies stored =
        keys.isEmpty()
            ? new RecordsAndPolicies(List.of(), Map.of())
            : ports.store().recordsAndPolicies();
    List<GuestRecord> records = stored.records();
    // Finding the offers means listing all records, so a large cluster does that less often.
    Duration offersAge = isUrgent ? ROUTINE : PollInterval.of(ROUTINE, records.size());
    List<Offer> offers = same.map(it -> it.facts().offers()).orElse(List.of());
    boolean areOffersDue = same.isEmpty() || now - offersReadAt >= offersAge.toNanos();
    if (!keys.isEmpty() && areOffersDue) {
      offers = ports.store().offers();
      offersReadAt = now;
      if (firstOffers.isEmpty()) {
        offers.forEach(
            offer -> firstOffers.put(offer.machine(), new FirstOffer(offer.member(), offer.at())));
      }
    }
    FailoverFacts facts =
        new FailoverFacts(
            records,
            offers,
            stored.policies(),
            member -> !hosts.get().liveness(member).isGone(),
            ports.settings().restarts()::rank,
            ports.now());
    // A large cluster keeps its costly forecast for as long as it keeps the offers, unless a guest
    // or a policy has changed, or a pause has ended.
    ClusterSnapshot.Forecast forecast =
        same.filter(it -> !isUrgent && !areOffersDue && facts.hasSameGuestsAndPolicies(it.facts()))
            .map(ClusterSnapshot::forecast)
            .orElseGet(() -> new ClusterSnapshot.Forecast(facts));
    long joinedAt = joinedAt(hosts.get(), now);
    Map<Member, Long> freeAt = freeAt(hosts.get());
    RestartPolicy ha = ports.daemon().haDefault();
    last =
        Optional.of(
            new ClusterSnapshot(now, hosts.get(), joinedAt, freeAt, facts, forecast, ha, keys));
    return true;
  }

  private List<String> keys() {
    try {
      return ports.store().keyIds();
    } catch (ClusterKeyException e) {
      return List.of(); // The host's offer cannot be written either, which reports the fault.
    }
  }

  private long joinedAt(MembershipView hosts, long now) {
    return last.filter(it -> it.hosts().me().equals(hosts.me()))
        .map(ClusterSnapshot::joinedAt)
        .orElse(now);
  }

  private Map<Member, Long> freeAt(MembershipView hosts) {
    Map<Member, Long> freeAt = new HashMap<>();
    for (Map.Entry<Member, Liveness> host : hosts.all().entrySet()) {
      if (host.getValue().isOverdue()) {
        ports.cluster().freeAt(host.getKey()).ifPresent(at -> freeAt.put(host.getKey(), at));
      }
    }
    return freeAt;
  }

  /**
   * Whether a guest has high availability. Reads its policy if no snapshot has had the policies.
   */
  boolean hasHa(UUID guest, boolean autostart) throws IOException {
    Optional<ClusterSnapshot> known = last.filter(it -> !it.keys().isEmpty());
    return known.isPresent()
        ? known.get().hasHa(guest, autostart)
        : ports.store().policy(guest.toString()).hasHa(ports.daemon().haDefault(), autostart);
  }

  /** Returns the home of a guest that comes to this host. May block on storage. */
  Home homeAfter(GuestRecord before, boolean isRestart) throws IOException {
    Ports.Settings host = ports.settings();
    return Home.next(before, host.machine(), host.name(), isRestart, this::policiesOfMove);
  }

  /**
   * Reads the policies anew, because a drain may have begun since the last {@link ClusterSnapshot}.
   * If the read keeps failing, that snapshot's policies are used, because a wrong home does less
   * harm than a missing record.
   */
  private Home.MovePolicies policiesOfMove(GuestRecord before) throws IOException {
    for (int reads = 1; ; reads++) {
      try {
        return ports.store().policiesOfMove(before);
      } catch (IOException e) {
        if (reads == MAX_POLICY_READS) {
          FailoverFacts facts = last.orElseThrow(() -> e).facts();
          return new Home.MovePolicies(
              facts.policyOf(before), facts.policyOf(before.run().machine()));
        }
      }
    }
  }

  /** The ids of this host's cluster keys, and the HA setting of a guest. */
  public record RecordSettings(
      List<String> keys, boolean hasHaWithoutAutostart, boolean hasHaWithAutostart) {}

  /** Returns the settings on which a guest's record depends; empty before the first snapshot. */
  public Optional<RecordSettings> settingsOf(UUID guest) {
    return last.map(
        it -> new RecordSettings(it.keys(), it.hasHa(guest, false), it.hasHa(guest, true)));
  }

  /** Returns when the host of a guest was last seen alive. */
  public Optional<Instant> lastHeartbeat(GuestRecord guest) {
    return RecordedLeases.owner(guest).flatMap(ports.cluster()::lastHeartbeat);
  }

  /**
   * Like {@link #lastHeartbeat}, but if this daemon has never seen the guest's host alive, returns
   * the time of that host's last offer.
   */
  public Optional<Instant> lostAt(GuestRecord guest) {
    return lastHeartbeat(guest).or(() -> firstOffer(guest).map(FirstOffer::at));
  }

  /**
   * Returns a time at which a lost guest was not down yet. That is the time of its host's offer,
   * but only if the host made that offer in the generation in which the guest ran, and has not
   * stopped the guest itself.
   */
  public Optional<Instant> notDownAt(GuestRecord guest) {
    GuestRecord.Run run = guest.run();
    return firstOffer(guest)
        .filter(it -> it.member().equals(run.member()) && run.end() == GuestRecord.End.NONE)
        .map(FirstOffer::at);
  }

  private Optional<FirstOffer> firstOffer(GuestRecord guest) {
    return Optional.ofNullable(firstOffers.get(guest.run().machine()));
  }
}
