// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HolderNames;
import dev.leasehold.libvirt.leases.OldCopy;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.StoreText;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonSpace.Health;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiPredicate;

/**
 * The state of a host in one lockspace, as its running daemon knows it without reading the storage.
 *
 * @param store the path by which problems name the lockspace
 * @param here the lockspace, once it is joined
 * @param obstacle what keeps the host from joining it
 * @param joinedBy when the host will have joined at the latest, if it is joining
 * @param slow whether the storage answers late although renewals succeed
 * @param holders the holders of leases in the lockspace
 * @param losses the losses of leases in it, oldest first
 * @param outcomes what became of the holders of lost leases
 */
public record HostStanding(
    String store,
    DaemonWatchdog watchdog,
    Optional<DaemonSpace> here,
    Optional<Problem> obstacle,
    Optional<Instant> joinedBy,
    boolean slow,
    HolderNames holders,
    List<LossReport> losses,
    StopOutcomes outcomes) {
  /** For how long a stopped guest or a host that is gone is reported. */
  public static final Duration RECENT_PERIOD = Duration.ofDays(1);

  /**
   * A join that needs longer than this is waiting for the outage terms of its host id's former
   * owner.
   */
  private static final Duration LONG_JOIN = Duration.ofMinutes(8);

  /** Whether the daemon does not use the lease directory at all, and nothing else is wrong. */
  public boolean isElsewhere() {
    return here.isEmpty()
        && obstacle.isEmpty()
        && joinedBy.isEmpty()
        && watchdog.resetIn().isEmpty()
        && openLoss(losses).isEmpty();
  }

  /** Whether the leases in this lockspace are valid, and are not about to be lost. */
  boolean protects() {
    return openLoss(losses).isEmpty()
        && here.filter(it -> it.health() == Health.WELL || it.health() == Health.OUTAGE)
            .isPresent();
  }

  /** Returns the most urgent problem of this lockspace. */
  Optional<Problem> problem(Instant now) {
    return openLoss(losses)
        .map(loss -> lost(loss, now))
        .or(() -> here.isEmpty() ? Optional.of(notJoined(now)) : ofJoined(here.get(), now))
        .map(it -> it.with(Field.STORE, store));
  }

  private Optional<Problem> ofJoined(DaemonSpace space, Instant now) {
    return switch (space.health()) {
      case JOINING, LEAVING ->
          Optional.of(
              ProblemKind.NOT_READY.problem().because("this host is leaving the lease directory"));
      case LOST -> Optional.of(justLost());
      case FAILING -> Optional.of(atRisk(ProblemKind.RENEWAL_FAILED, space, now));
      case AT_RISK -> Optional.of(atRisk(ProblemKind.LEASE_AT_RISK, space, now));
      case MISSING -> Optional.of(missing(space));
      case OUTAGE -> Optional.empty(); // The daemon's outage service reports that.
      case WELL ->
          obstacle
              .map(it -> it.withSeverity(Severity.WARNING))
              .or(() -> Optional.of(ProblemKind.STORAGE_SLOW.problem()).filter(_ -> slow));
    };
  }

  /** The problem of a lockspace other than the lease directory's, with the lockspace's name. */
  Optional<Problem> problemByName(Instant now) {
    Optional<LossReport> loss = openLoss(losses);
    String name = here.map(DaemonSpace::name).or(() -> loss.map(LossReport::lockspace)).orElse("");
    boolean isOver = loss.filter(lost -> !outcomes.stillRuns(lost)).isPresent();
    String again = "the program that joined this lockspace must join it again";
    return problem(now)
        .map(it -> it.with(Field.LOCKSPACE, name))
        .map(it -> isOver ? it.with(Field.REMEDY, again) : it);
  }

  /** The last loss, if the host has not joined again since. */
  public static Optional<LossReport> openLoss(List<LossReport> losses) {
    return losses.stream().filter(loss -> loss.over().isEmpty()).reduce((_, last) -> last);
  }

  private Problem lost(LossReport loss, Instant now) {
    StringBuilder message = new StringBuilder(StoreText.reworded(loss.why()));
    Map<StopOutcome, HolderNames> all = outcomes.of(loss.holders());
    all.forEach((fate, those) -> message.append("; ").append(fate.describe(those)));
    HolderNames running = all.get(StopOutcome.RUNS);
    String then = running == null ? afterLoss(now) : doNotStart(running);
    return ProblemKind.LEASE_LOST
        .problem()
        .with(Field.SINCE, loss.at().truncatedTo(ChronoUnit.SECONDS))
        .because(message.toString())
        .with(Field.REMEDY, then);
  }

  /**
   * Returns the problem of a lockspace whose leases are lost, while the daemon has no {@link
   * LossReport} of that loss yet.
   */
  private Problem justLost() {
    Problem lost = ProblemKind.LEASE_LOST.problem();
    String cause = "the lease of this host is no longer valid";
    return holders.isEmpty()
        ? lost.because(cause)
        : lost.because(cause + "; " + holders.describe("is being stopped", "are being stopped"))
            .with(Field.REMEDY, doNotStart(holders));
  }

  private static String doNotStart(HolderNames running) {
    return running.isSingular()
        ? "do not start it on another host before it has ended"
        : "do not start them on another host before they have ended";
  }

  private String afterLoss(Instant now) {
    if (joinedBy.isPresent()) {
      return "this host is joining again"
          + (joinedBy.get().isBefore(now) ? "" : ", by " + ClockTime.of(joinedBy.get(), now));
    }
    if (obstacle.isEmpty()) {
      return "the program that joined the lockspace must join it again: libvirt's sanlock plugin"
          + " does that when libvirt is restarted";
    }
    return obstacle.get().isUnreachable()
        ? "check the storage: this host joins again by itself when the storage answers"
        : StoreText.reworded(obstacle.get().get(Field.CAUSE));
  }

  private Problem notJoined(Instant now) {
    if (obstacle.isPresent()) {
      return obstacle.get();
    }
    if (joinedBy.isPresent()) {
      return joining(joinedBy.get(), now);
    }
    return notReady(
        "the daemon has not joined the lease directory",
        "libvirt's sanlock plugin does that when libvirt starts; \"leasehold check\" says more");
  }

  private static Problem joining(Instant latest, Instant now) {
    String by = ClockTime.of(latest, now);
    if (latest.isBefore(now)) {
      return notReady(
              "this host is still joining the lease directory, which should have ended at " + by,
              "check the storage, and the daemon's log: journalctl -u leasehold")
          .withSeverity(Severity.WARNING);
    }
    return notReady(
        "this host is joining the lease directory, by " + by + " at the latest",
        latest.isAfter(now.plus(LONG_JOIN))
            ? "it waits for the former owner of its host id, which may keep its guests through a"
                + " storage outage. If that was this machine, and no other copy of it runs, run"
                + " \"leasehold fenced\" with that host id"
            : "guests that are started wait for that");
  }

  private static Problem notReady(String cause, String remedy) {
    return ProblemKind.NOT_READY.problem().because(cause).with(Field.REMEDY, remedy);
  }

  private Problem missing(DaemonSpace space) {
    String others =
        holders.isEmpty() ? "" : "; " + holders.describe("keeps running", "keep running");
    return ProblemKind.STORE_MISSING
        .problem()
        .because(
            StoreText.reworded(space.path())
                + " is not there any more (removed, or its directory unmounted)"
                + others);
  }

  private Problem atRisk(ProblemKind kind, DaemonSpace space, Instant now) {
    String then =
        holders.isEmpty()
            ? "the leases of this host are lost"
            : holders.describe("is stopped", "are stopped");
    String message =
        (space.hangs()
                ? "the storage has not answered for %d s; %s at %s unless it does"
                : "no renewal has succeeded for %d s; %s at %s unless one does")
            .formatted(space.unrenewed().toSeconds(), then, space.lostAt(now));
    return kind.problem()
        .with(Field.UNTIL, now.plus(space.lostIn()).truncatedTo(ChronoUnit.SECONDS))
        .because(message);
  }

  /**
   * Returns the problems of the guests that were stopped here and have not been started since, for
   * each recent loss that is over, newest first.
   *
   * @param isBack whether the guest of that name got leases after that time, on any host
   */
  public static List<Problem> stopped(
      List<LossReport> losses,
      StopOutcomes outcomes,
      BiPredicate<String, Instant> isBack,
      Instant now) {
    List<Problem> problems = new ArrayList<>();
    Set<String> known = new HashSet<>();
    for (LossReport loss : losses.reversed()) {
      List<LossReport.Stopped> missing =
          loss.holders().stream()
              .filter(it -> it.label().guest() && known.add(it.label().name()))
              .filter(it -> !isBack.test(it.label().name(), loss.at()))
              // A guest that runs after the loss is over has leases again.
              .filter(it -> outcomes.of(it) != StopOutcome.RUNS)
              .toList();
      if (loss.over().isPresent() && isRecent(loss, now)) {
        outcomes
            .of(missing)
            .forEach((fate, guests) -> problems.add(stopped(fate, guests, loss.at(), now)));
      }
    }
    return problems;
  }

  private static Problem stopped(StopOutcome fate, HolderNames guests, Instant at, Instant now) {
    boolean hasEnded = fate == StopOutcome.ENDED;
    String cause =
        "%s %s %s, when the leases of this host were lost"
            .formatted(fate.describe(guests), hasEnded ? "at" : "since", ClockTime.of(at, now));
    String remedy = hasEnded ? "start " + guests.pronoun() + " again" : endPaused("GUEST");
    return ProblemKind.GUESTS_STOPPED.problem().because(cause).with(Field.REMEDY, remedy);
  }

  /** Whether any loss is recent enough to be reported. */
  public static boolean hasRecentLoss(List<LossReport> losses, Instant now) {
    return losses.stream().anyMatch(loss -> isRecent(loss, now));
  }

  private static boolean isRecent(LossReport loss, Instant now) {
    return loss.at().plus(RECENT_PERIOD).isAfter(now);
  }

  /**
   * Advice for a guest that libvirt's sanlock plugin has paused because its leases were lost. That
   * plugin resumes a guest even if it has run on another host since (docs/spec/libvirt-sanlock.md).
   * So it must be ended as an {@link OldCopy}.
   *
   * @param guest the guest's name for virsh
   */
  public static String endPaused(String guest) {
    return ("a resume or a virsh destroy would damage disks that another host has used since; to"
            + " discard the paused guest's memory, as a power cut would, run on this host: %s."
            + " Then start the guest again, unless it runs elsewhere")
        .formatted(OldCopy.command(guest));
  }
}
