// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.report.Problem;
import dev.leasehold.console.report.Problem.Field;
import dev.leasehold.console.report.ProblemKind;
import dev.leasehold.console.report.ProblemText;
import dev.leasehold.console.report.Report;
import dev.leasehold.console.report.Report.Guest;
import dev.leasehold.daemon.DaemonContext;
import dev.leasehold.engine.HostState;
import dev.leasehold.guests.failover.FailoverFacts;
import dev.leasehold.guests.failover.FailoverForecast;
import dev.leasehold.guests.failover.FailoverObstacle;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestStore;
import dev.leasehold.guests.failover.GuestStore.Offer;
import dev.leasehold.guests.failover.Placement;
import dev.leasehold.guests.failover.PollInterval;
import dev.leasehold.guests.failover.Restarter;
import dev.leasehold.guests.failover.Restarter.Life;
import dev.leasehold.guests.failover.StoreLives;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.HostNames;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * Reports the states of all guests of the cluster, and the hosts that are offline. It answers from
 * what {@link #update} has read last, so a report never waits for the storage. Thread-safe.
 */
final class ClusterOverview {
  /** After this long without an update, the states of guests count as unknown. */
  private static final Duration STALE = Duration.ofSeconds(30);

  private final DaemonContext context;
  private final LeaseholdConfig config;
  private final StoreLives lives;
  private final HaChoice ha;
  private final Restarter restarter;
  private volatile Optional<Seen> last = Optional.empty();
  private Optional<Forecast> lastForecast = Optional.empty();
  private long offersReadAt;

  /** A failover forecast, and the time of the facts from which it was made. */
  private record Forecast(Instant at, FailoverForecast result) {}

  /**
   * The cluster at one moment.
   *
   * @param offline the last offers (published capacities) of the hosts that are gone and have not
   *     come back
   * @param lost the guests that the restarter considered lost at that moment. A later answer would
   *     not fit these records: a guest that has been restarted since would seem to be stopped on
   *     its dead host.
   * @param at the boot-time clock, in nanoseconds
   */
  private record Seen(
      FailoverFacts facts,
      Restarter.Cluster hosts,
      List<Offer> offline,
      Map<UUID, Restarter.Lost> lost,
      long at) {}

  ClusterOverview(
      DaemonContext context,
      LeaseholdConfig config,
      StoreLives lives,
      HaChoice ha,
      Restarter restarter) {
    this.context = context;
    this.config = config;
    this.lives = lives;
    this.ha = ha;
    this.restarter = restarter;
  }

  /**
   * Reads the guest records, and records an event for each host that has not come back from a
   * reboot in time. Call {@link HaChoice#refresh} first, which reads the policies.
   */
  void update(GuestStore store, Restarter.Cluster hosts) throws IOException {
    Instant now = context.clock().wallTime();
    List<GuestRecord> records = store.records();
    FailoverFacts facts =
        new FailoverFacts(
            records,
            offers(store, hosts, records.size()),
            ha.policies(),
            member -> !hosts.life(member).isOver(),
            config.restarts()::rank,
            now);
    List<Offer> offline =
        facts.offers().stream()
            .filter(offer -> hosts.life(offer.member()).isOver() && !isBack(offer))
            .toList();
    Map<UUID, Restarter.Lost> lost = lost(records, hosts);
    last = Optional.of(new Seen(facts, hosts, offline, lost, context.clock().bootNanos()));
    for (Offer host : offline) {
      if (hosts.life(host.member()) == Life.LEFT
          && !facts.policyOf(host.machine()).drained()
          && lastSeen(host).plus(config.maintenance().rebootWait()).isBefore(now)) {
        context
            .events()
            .hostOffline(
                FailoverService.LOCKSPACE,
                host.member(),
                host.host(),
                ProblemText.sentence(problemOf(host)));
      }
    }
  }

  private Map<UUID, Restarter.Lost> lost(List<GuestRecord> records, Restarter.Cluster hosts) {
    // A guest becomes lost only by a change of its record or of the state of its host.
    if (last.filter(seen -> seen.lost().isEmpty() && seen.hosts().equals(hosts))
        .filter(seen -> seen.facts().records().equals(records))
        .isPresent()) {
      return Map.of();
    }
    Map<UUID, Restarter.Lost> lost = new HashMap<>();
    for (GuestRecord record : records) {
      restarter.lost(record, hosts).ifPresent(it -> lost.put(record.uuid(), it));
    }
    return lost;
  }

  /**
   * Finding the offers means listing the records of all guests. So a large cluster reads them less
   * often, unless the state of a host has changed.
   */
  private List<Offer> offers(GuestStore store, Restarter.Cluster hosts, int guests)
      throws IOException {
    long now = context.clock().bootNanos();
    Optional<Seen> same = last.filter(seen -> seen.hosts().equals(hosts));
    if (same.isPresent() && now - offersReadAt < PollInterval.of(Duration.ZERO, guests).toNanos()) {
      return same.get().facts().offers();
    }
    List<Offer> offers = store.offers();
    offersReadAt = now;
    return offers;
  }

  /**
   * Whether a live host has the name in this offer. The host may have come back without publishing
   * a new offer.
   */
  private boolean isBack(Offer offer) {
    return context.manager().lockspaces().hostsIfKnown(FailoverService.LOCKSPACE).stream()
        .filter(host -> host.state() == HostState.LIVE || host.state() == HostState.UNKNOWN)
        .anyMatch(host -> HostNames.mayBeOf(host.ownerName().toString(), offer.host()));
  }

  /** Adds the guests and the offline hosts to a report. */
  void report(Report.Builder report) {
    last.ifPresent(seen -> report(seen, report));
  }

  private void report(Seen seen, Report.Builder report) {
    FailoverFacts facts = seen.facts();
    List<GuestRecord> records = facts.records().stream().filter(it -> !it.isForgotten()).toList();
    if (context.clock().bootNanos() - seen.at() > STALE.toNanos()) {
      records.forEach(record -> report.addGuest(GuestStates.unknown(record, hasHa(record))));
      return;
    }
    FailoverForecast forecast = forecastOf(facts);
    List<Guest> guests =
        records.stream()
            .map(record -> GuestStates.of(record, known(record, seen, forecast)))
            .toList();
    guests.forEach(report::addGuest);
    comingFailovers(guests).forEach(report::addProblem);
    for (Offer host : facts.offers()) {
      if (facts.policyOf(host.machine()).drained()) {
        report.addProblem(ProblemKind.HOST_DRAINED.problem().with(Field.HOST, host.host()));
      }
    }
    for (Offer host : facts.liveOffers()) {
      host.obstacle().ifPresent(obstacle -> report.addProblem(unfit(host.host(), obstacle)));
    }
    for (Offer host : seen.offline()) {
      report.addOfflineHost(new Report.OfflineHost(host.host(), lastSeen(host)));
      if (!facts.policyOf(host.machine()).drained()) {
        report.addProblem(problemOf(host));
      }
    }
  }

  /**
   * Returns the failover forecast for these facts. It is costly in a large cluster, so it is made
   * only for a report, and then cached.
   */
  private synchronized FailoverForecast forecastOf(FailoverFacts facts) {
    Forecast made =
        lastForecast
            .filter(it -> it.at().equals(facts.now()))
            .orElseGet(() -> new Forecast(facts.now(), new FailoverForecast(facts)));
    lastForecast = Optional.of(made);
    return made.result();
  }

  private boolean hasHa(GuestRecord record) {
    return ha.isOn(record.uuid(), record.guest().autostart());
  }

  private GuestStates.Known known(GuestRecord record, Seen seen, FailoverForecast forecast) {
    Life life = seen.hosts().life(record);
    return new GuestStates.Known(
        hasHa(record),
        life == Life.UNRESPONSIVE && isOnlyLate(record) ? Life.LIVES : life,
        lives.freeAt(record).map(this::wallTimeOf),
        forecast
            .choice(record.uuid())
            .filter(choice -> !choice.isPending())
            .flatMap(Placement.Choice::obstacle)
            .map(FailoverObstacle::cause),
        Optional.ofNullable(seen.lost().get(record.uuid())));
  }

  /**
   * Whether the last heartbeat of a guest's host is so recent that slow storage could explain the
   * delay.
   */
  private boolean isOnlyLate(GuestRecord guest) {
    Instant limit = context.clock().wallTime().minus(Timing.longestPause(config.ioTimeout()));
    return lives.lastHeartbeat(guest).filter(limit::isBefore).isPresent();
  }

  private Instant wallTimeOf(long bootNanos) {
    Instant at = context.clock().wallTime().plusNanos(bootNanos - context.clock().bootNanos());
    return at.truncatedTo(ChronoUnit.SECONDS);
  }

  /** One problem for each host whose guests are going to fail over at a known time. */
  private static List<Problem> comingFailovers(List<Guest> guests) {
    return guests.stream()
        .filter(guest -> guest.failoverAt().isPresent())
        .collect(Collectors.groupingBy(Guest::host, TreeMap::new, Collectors.toList()))
        .values()
        .stream()
        .map(ClusterOverview::comingFailover)
        .toList();
  }

  private static Problem comingFailover(List<Guest> ofOneHost) {
    HolderNames names = new HolderNames();
    ofOneHost.forEach(guest -> names.addGuest(guest.name()));
    Guest first = ofOneHost.getFirst();
    return ProblemKind.FAILOVER_COMING
        .problem()
        .with(Field.HOST, first.host())
        .with(Field.HOLDER, names.words())
        .with(Field.UNTIL, first.failoverAt().orElseThrow())
        .because(
            first.state() == Guest.State.WAITING_FOR_HOST ? "was shut down" : "is unresponsive");
  }

  private Instant lastSeen(Offer host) {
    Instant seen = lives.primary().lastHeartbeat(host.member()).orElse(host.at());
    return seen.truncatedTo(ChronoUnit.SECONDS);
  }

  /** Returns the warning, for the report and the events, that a host can start no guest. */
  static Problem unfit(String host, FailoverObstacle obstacle) {
    return ProblemKind.HOST_UNFIT.problem().with(Field.HOST, host).because(obstacle.words());
  }

  private Problem problemOf(Offer host) {
    return ProblemKind.HOST_OFFLINE
        .problem()
        .with(Field.HOST, host.host())
        .with(Field.SINCE, lastSeen(host));
  }
}
