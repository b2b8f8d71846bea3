// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.outage;

import dev.leasehold.cluster.AnnouncedOutage;
import dev.leasehold.cluster.Cluster;
import dev.leasehold.cluster.OutageStanding;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.witness.WitnessSocket;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.engine.outage.PeerView;
import dev.leasehold.engine.outage.PeerView.Reachability;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.OutageTerms;
import dev.leasehold.report.OutageText;
import dev.leasehold.report.Report;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Reports whether the guests of this host would survive an outage of the lease store, and whether
 * they are surviving one now (docs/guide/outages.md). It also reports split storage. It answers
 * from memory. Thread-safe.
 */
public record OutageReporter(
    DaemonContext context,
    LeaseholdConfig config,
    Cluster cluster,
    WitnessSocket socket,
    OtherWatchdogClients watchdogClients,
    StorageSpace space)
    implements LeaseListener {

  /**
   * Starts listening to the engine, so that the beginning of each outage is recorded as an event.
   */
  public void start() {
    context.manager().addListener(this);
    context.manager().addListener(space);
  }

  @Override
  public void survivesOutage(Name lockspace) {
    standingIn(lockspace)
        .map(it -> withEarliestStop(space.full(it).orElseGet(() -> inProgress(it)), it))
        .ifPresent(context.problems()::begin);
  }

  @Override
  public void splitChanged(Name lockspace) {
    standingIn(lockspace).stream()
        .flatMap(OutageReporter::splits)
        .forEach(context.problems()::begin);
  }

  /** Whether a problem of the storage may last although {@link #report} does not find it. */
  public boolean mayPersist(Problem problem) {
    Duration tolerance = config.outages().tolerance();
    return switch (problem.kind()) {
      case STORAGE_FULL -> space.wasFullLately();
      case STORAGE_NEARLY_FULL -> space.wasFullLately() || !space.hasPlenty();
      case OUTAGE_NOT_SURVIVED ->
          cluster.outage().stream()
              .noneMatch(
                  it -> isProtectedAgain(problem, it, tolerance, watchdogClients.areKnown()));
      default -> false;
    };
  }

  /**
   * Whether a lost protection is provably back. A daemon that has just started has found no problem
   * yet, and takes a host that has stopped answering for one that never did.
   */
  static boolean isProtectedAgain(
      Problem loss, OutageStanding standing, Duration tolerance, boolean areWatchdogClientsKnown) {
    boolean survives = standing.view().survivesOutage();
    boolean isToSurvive = tolerance.isPositive() && standing.view().hasLeaseholdFormat();
    List<String> unheard =
        standing.namesOf(
            it -> it.isUnreachable() || (it.reach() == Reachability.UNDECIDED && !survives));
    return (!isToSurvive || (survives && areWatchdogClientsKnown))
        && Stream.of(loss.get(Field.HOST).split(", ", -1)).noneMatch(unheard::contains);
  }

  /** A problem for each host whose renewals the storage lacks. */
  private static Stream<Problem> splits(OutageStanding standing) {
    Problem split = ProblemKind.STORAGE_SPLIT.ofStore(standing.store().path());
    return standing.peers().stream()
        .filter(PeerView::isSplit)
        .map(it ->
            split
                .with(Field.HOST, standing.nameOf(it.hostId()))
                .with(Field.REACHABLE, it.answers()));
  }

  private Optional<OutageStanding> standingIn(Name lockspace) {
    return cluster.outage().filter(_ -> StoreAddress.isStore(lockspace.toString()));
  }

  /** Adds what this host knows of outages to the report. */
  public void report(Report.Builder report) {
    Optional<OutageStanding> outageState = cluster.outage();
    if (outageState.isPresent()) {
      OutageStanding standing = outageState.get();
      splits(standing).forEach(report::addProblem);
      report.addOutage(outageOf(standing));
      Optional<Problem> full = space.full(standing);
      if (full.isPresent()) {
        report.addProblem(withEarliestStop(full.get(), standing));
      } else if (standing.view().isSurviving()) {
        report.addProblem(withEarliestStop(inProgress(standing), standing));
      } else {
        space.nearlyFull().ifPresent(report::addProblem);
        lostProtection(standing)
            .map(it -> it.noticeIf(standing.lacksOnlyFailingHosts()))
            .ifPresent(report::addProblem);
      }
    }
  }

  /**
   * Returns the problem that an outage would stop the guests, or else that a split of the storage
   * would no longer be detected. A host that has never answered is only worth a note, because a
   * site need not open the port, and may have hosts with sanlock.
   */
  private Optional<Problem> lostProtection(OutageStanding standing) {
    Problem problem = ProblemKind.OUTAGE_NOT_SURVIVED.ofStore(standing.store().path());
    String stopped =
        String.join(", ", standing.namesOf(it -> it.reach() == Reachability.STOPPED_ANSWERING));
    Optional<String> obstacle = obstacle(standing).filter(_ -> isFault(standing));
    if (obstacle.isPresent() || stopped.isEmpty()) {
      return obstacle.map(problem::because);
    }
    return Optional.of(problem.with(Field.HOST, stopped).because(noAnswerFrom(stopped)));
  }

  /**
   * Returns the note on a store: the hosts that do not answer over the network, and the lockspaces
   * on other storage whose outage could make the watchdog reset this host.
   */
  private Optional<String> note(OutageStanding standing) {
    Optional<String> onWatchdog =
        watchdogClients
            .noteOn(standing.store().lockspacePath())
            .filter(_ -> standing.view().survivesOutage());
    return Stream.concat(noteOnUnreachableHosts(standing).stream(), onWatchdog.stream())
        .reduce((first, second) -> first + "; " + second);
  }

  /** What follows from the live hosts that do not answer, and what to do. */
  private Optional<String> noteOnUnreachableHosts(OutageStanding standing) {
    List<String> unreachable = standing.namesOf(PeerView::isUnreachable);
    if (unreachable.isEmpty()) {
      return Optional.empty();
    }
    if (standing.view().terms().isPresent() && !standing.view().survivesOutage()) {
      // The obstacle already says what to do.
      return Optional.of(
          "split storage may go undetected too, because no answer comes from "
              + String.join(", ", unreachable));
    }
    Set<Long> witnesses = standing.view().terms().map(OutageTerms::witnesses).orElse(Set.of());
    List<String> leftOut =
        standing.namesOf(it -> it.isUnreachable() && !witnesses.contains(it.hostId()));
    String slow =
        witnesses.isEmpty() || leftOut.isEmpty()
            ? ""
            : ", and a failover to %s can take the whole tolerated outage"
                .formatted(String.join(", ", leftOut));
    return Optional.of(
        "split storage may go undetected%s: %s"
            .formatted(slow, noAnswerFrom(String.join(", ", unreachable))));
  }

  /**
   * Whether it is a problem that the guests would not survive an outage. It is no problem on a host
   * that has just joined, because that host publishes its waiting times with its next renewal.
   */
  private boolean isFault(OutageStanding standing) {
    OutageView view = standing.view();
    return view.hasLeaseholdFormat()
        && config.outages().tolerance().isPositive()
        && (view.terms().isPresent() || view.fault().isPresent() || !view.unconverted().isEmpty());
  }

  /** No time is certain while another client of the watchdog can have this host reset. */
  private Problem withEarliestStop(Problem outage, OutageStanding standing) {
    if (watchdogClients.obstacleTo(standing.store().lockspacePath()).isPresent()) {
      return outage;
    }
    Instant earliest = context.events().timeAfter(standing.view().remaining());
    return outage.with(
        Field.EARLIEST, outage.time(Field.UNTIL).filter(earliest::isAfter).orElse(earliest));
  }

  private Problem inProgress(OutageStanding standing) {
    Instant now = context.clock().wallTime();
    Problem outage = ProblemKind.STORAGE_OUTAGE.ofStore(standing.store().path());
    return StorageSpace.withExtent(outage, standing)
        .with(Field.SINCE, now.minus(standing.view().unrenewed()).truncatedTo(ChronoUnit.SECONDS))
        .with(Field.UNTIL, now.plus(standing.view().untilLimit()).truncatedTo(ChronoUnit.SECONDS))
        .because(OutageText.reason(outageOf(standing)));
  }

  private Report.Outage outageOf(OutageStanding standing) {
    OutageView view = standing.view();
    Duration usual = config.timing().renewalFail();
    Duration longTime = view.terms().map(it -> Duration.ofSeconds(it.longTime())).orElse(usual);
    Duration shortTime = view.terms().map(it -> Duration.ofSeconds(it.shortTime())).orElse(usual);
    int fireTimeout = context.manager().config().get(EngineConfig.Setting.WATCHDOG_FIRE_TIMEOUT);
    return new Report.Outage(
        standing.store().path(),
        view.hasLeaseholdFormat(),
        obstacle(standing),
        longTime.minus(usual),
        shortTime,
        view.witnesses().stream()
            .map(it -> new Report.Outage.WitnessStatus(standing.nameOf(it.hostId()), it.promises()))
            .toList(),
        standing.announced().map(AnnouncedOutage::until),
        note(standing),
        Optional.of(shortTime.plusSeconds(fireTimeout)).filter(_ -> !shortTime.equals(usual)));
  }

  /** Why the guests would not survive an outage, and what to do. */
  private Optional<String> obstacle(OutageStanding standing) {
    OutageView view = standing.view();
    if (view.survivesOutage()) {
      return watchdogClients.obstacleTo(standing.store().lockspacePath());
    }
    return Optional.of(
        view.terms().isPresent() ? withoutPromise(standing) : withoutTerms(standing));
  }

  private String withoutTerms(OutageStanding standing) {
    OutageView view = standing.view();
    if (!view.hasLeaseholdFormat()) {
      return "the store is not converted; if no host runs sanlock's daemon, this lets guests"
          + " survive outages: leasehold setup --cluster "
          + config.diskLeaseDir();
    }
    if (!view.unconverted().isEmpty()) {
      return "%s still uses sanlock's format; finish the conversion: %s"
          .formatted(names(standing, view.unconverted().stream()), OutageText.CONVERT);
    }
    if (config.outages().tolerance().isZero()) {
      return "outage_tolerance is 0";
    }
    return view.fault().orElse("this host has just joined, and is ready with its next renewal");
  }

  private String withoutPromise(OutageStanding standing) {
    String unresponsive = witnessNames(standing, it -> it.answer().isEmpty());
    if (unresponsive.isEmpty()) {
      return witnessNames(standing, it -> !it.promises())
          + " can reach the storage and wants the disks of this host; check this host's path to the"
          + " storage";
    }
    return standing.lacksOnlyFailingHosts() && socket.fault().isEmpty()
        ? "no answer comes from " + unresponsive + ", which may be down"
        : noAnswerFrom(unresponsive);
  }

  private String noAnswerFrom(String hosts) {
    return socket
        .fault()
        .orElse(
            "no answer comes from %s; each host must run this version of Leasehold, have the same cluster key, and be reachable at its UDP port (here %s)"
                .formatted(hosts, config.outages().listen().orElse("")));
  }

  private static String names(OutageStanding standing, Stream<Long> hostIds) {
    return hostIds.map(standing::nameOf).collect(Collectors.joining(", "));
  }

  private static String witnessNames(
      OutageStanding standing, Predicate<OutageView.WitnessView> which) {
    return names(
        standing, standing.view().witnesses().stream().filter(which).map(it -> it.hostId()));
  }
}
