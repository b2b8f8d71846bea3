// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Obstacle;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.Printable;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.StoreText;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonSpace.Health;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import java.time.Duration;
import java.time.Instant;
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
 * @param here the lockspace, once it is joined
 * @param obstacle what keeps the host from joining it
 * @param joinedBy when the host will have joined at the latest, if it is joining
 * @param slow whether the storage answers late although renewals succeed
 * @param holders the holders of leases in the lockspace
 * @param losses the losses of leases in it, oldest first
 * @param outcomes what became of the holders of lost leases
 */
public record HostStanding(
    DaemonWatchdog watchdog,
    Optional<DaemonSpace> here,
    Optional<Obstacle> obstacle,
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

  /** Returns the verdict on this lockspace, which names its most urgent problem. */
  public StatusVerdict verdict(Instant now) {
    if (watchdog.resetIn().isPresent()) {
      return StatusVerdict.critical(watchdog.description(), "");
    }
    Optional<LossReport> loss = openLoss(losses);
    if (loss.isPresent()) {
      return lost(loss.get(), now);
    }
    if (here.isEmpty()) {
      return notJoined(now);
    }
    return switch (here.get().health()) {
      case JOINING, LEAVING ->
          StatusVerdict.notReady("this host is leaving the lease directory", "");
      case LOST ->
          StatusVerdict.critical(
              "LOST: the leases of this host"
                  + (holders.isEmpty() ? "" : "; " + holders.describe() + " must end"),
              "check the storage now");
      case FAILING, AT_RISK -> atRisk(here.get(), now);
      case MISSING -> missing(here.get());
      case OUTAGE -> // DaemonStanding adds the alarm
          StatusVerdict.ok(
                  StatusVerdict.PROTECTED + (holders.isEmpty() ? "" : ": " + holders.describe()),
                  "")
              .claiming(StatusVerdict.Claim.PROTECTED);
      case WELL -> healthyVerdict().claiming(StatusVerdict.Claim.PROTECTED);
    };
  }

  private StatusVerdict healthyVerdict() {
    if (obstacle.isPresent()) {
      return StatusVerdict.warning(
          StatusVerdict.PROTECTED
              + ", but no other guest can be started: "
              + StoreText.reworded(obstacle.get().message()),
          "");
    }
    if (slow) {
      return StatusVerdict.warning(
          StatusVerdict.PROTECTED
              + ", but the storage is slow: a read takes more than a few seconds",
          "check the storage");
    }
    return StatusVerdict.ok(
        StatusVerdict.PROTECTED + (holders.isEmpty() ? "" : ": " + holders.describe()), "");
  }

  /** The verdict on a lockspace other than the lease directory's, with its name or path. */
  StatusVerdict verdictByName(Instant now) {
    StatusVerdict verdict = verdict(now);
    if (verdict.isOk()) {
      return verdict;
    }
    Optional<LossReport> loss = openLoss(losses);
    String name = here.map(DaemonSpace::name).or(() -> loss.map(LossReport::lockspace)).orElse("");
    boolean isOver = loss.filter(lost -> !outcomes.stillRuns(lost)).isPresent();
    String path = here.map(DaemonSpace::path).or(() -> loss.map(LossReport::path)).orElse("");
    String store = Printable.line(StoreText.path(name, path));
    String where =
        StoreAddress.isStore(name)
            ? " (in " + store + ")"
            : " (lockspace " + Printable.line(name) + ")";
    String again = "the program that joined this lockspace must join it again";
    return new StatusVerdict(
        verdict.level(),
        verdict.message() + where,
        isOver ? again : verdict.remedy(),
        List.of(),
        verdict.claim());
  }

  /** The last loss, if the host has not joined again since. */
  public static Optional<LossReport> openLoss(List<LossReport> losses) {
    return losses.stream().filter(loss -> loss.over().isEmpty()).reduce((_, last) -> last);
  }

  private StatusVerdict lost(LossReport loss, Instant now) {
    StringBuilder message = new StringBuilder("LOST since ");
    message
        .append(ClockTime.of(loss.at(), now))
        .append(": ")
        .append(StoreText.reworded(loss.why()));
    Map<StopOutcome, HolderNames> all = outcomes.of(loss.holders());
    all.forEach((fate, those) -> message.append("; ").append(fate.describe(those)));
    HolderNames running = all.get(StopOutcome.RUNS);
    String then =
        running == null
            ? afterLoss(now)
            : running.isSingular()
                ? "do not start it on another host before it has ended"
                : "do not start them on another host before they have ended";
    return StatusVerdict.critical(message.toString(), then);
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
    return obstacle.get().hangs()
        ? "check the storage: this host joins again by itself when the storage answers"
        : StoreText.reworded(obstacle.get().message());
  }

  private StatusVerdict notJoined(Instant now) {
    if (obstacle.isPresent()) {
      return StatusVerdict.critical(
          ProblemText.NOT_PROTECTED
              + "no guest can be started: "
              + StoreText.reworded(obstacle.get().message()),
          "");
    }
    if (joinedBy.isPresent()) {
      return joining(joinedBy.get(), now);
    }
    return StatusVerdict.notReady(
        "the daemon has not joined the lease directory",
        "libvirt's sanlock plugin does that when libvirt starts; \"leasehold check\" says more");
  }

  private static StatusVerdict joining(Instant latest, Instant now) {
    String by = ClockTime.of(latest, now);
    if (latest.isBefore(now)) {
      return StatusVerdict.notReady(
          "this host is still joining the lease directory, which should have ended at " + by,
          "check the storage, and the daemon's log: journalctl -u leasehold");
    }
    return StatusVerdict.notReady(
        "this host is joining the lease directory, by " + by + " at the latest",
        latest.isAfter(now.plus(LONG_JOIN))
            ? "it waits for the former owner of its host id, which may keep its guests through a"
                + " storage outage. If that was this machine, and no other copy of it runs, run"
                + " \"leasehold fenced\" with that host id"
            : "guests that are started wait for that");
  }

  private StatusVerdict missing(DaemonSpace space) {
    String others =
        holders.isEmpty() ? "" : "; " + holders.describe("keeps running", "keep running");
    return StatusVerdict.critical(
        ProblemText.NOT_PROTECTED
            + "no guest can be started: "
            + StoreText.reworded(space.path())
            + " is not there any more (removed, or its directory unmounted)"
            + others,
        "mount the directory again; if its files are lost, end all guests that have leases there,"
            + " on all hosts");
  }

  private StatusVerdict atRisk(DaemonSpace space, Instant now) {
    String then =
        holders.isEmpty()
            ? "the leases of this host are lost"
            : holders.describe("is stopped", "are stopped");
    String message =
        (space.hangs()
                ? "AT RISK: the storage has not answered for %d s; %s at %s unless it does"
                : "AT RISK: no renewal has succeeded for %d s; %s at %s unless one does")
            .formatted(space.unrenewed().toSeconds(), then, space.lostAt(now));
    String remedy = "check the storage now";
    return space.health() == Health.AT_RISK
        ? StatusVerdict.critical(message, remedy)
        : StatusVerdict.warning(message, remedy);
  }

  /** A warning if a watchdog is configured but would not reset the host. */
  static Optional<StatusVerdict> unguarded(DaemonWatchdog watchdog) {
    return watchdog.configured() && !watchdog.isEffective()
        ? Optional.of(
            StatusVerdict.warning(
                "NO WATCHDOG resets this host if its storage fails and a guest hangs, which may"
                    + " then write over another host's data",
                "load a driver: modprobe softdog"))
        : Optional.empty();
  }

  /**
   * Returns the guests that were stopped here and have not been started since. The result lists the
   * recent losses, newest first, and each loss has only those guests.
   *
   * @param isBack whether the guest of that name got leases after that time, on any host
   */
  public static List<LossReport> missing(
      List<LossReport> losses,
      StopOutcomes outcomes,
      BiPredicate<String, Instant> isBack,
      Instant now) {
    List<LossReport> missing = new ArrayList<>();
    Set<String> known = new HashSet<>();
    for (LossReport loss : losses.reversed()) {
      boolean isOver = loss.over().isPresent();
      LossReport left =
          loss.only(
              holder ->
                  holder.label().guest()
                      && known.add(holder.label().name())
                      && !isBack.test(holder.label().name(), loss.at())
                      // A guest that runs after the loss is over has leases again.
                      && !(isOver && outcomes.of(holder) == StopOutcome.RUNS));
      if (!left.holders().isEmpty() && isRecent(loss, now)) {
        missing.add(left);
      }
    }
    return missing;
  }

  /** Whether any loss is recent enough to be reported. */
  public static boolean hasRecentLoss(List<LossReport> losses, Instant now) {
    return losses.stream().anyMatch(loss -> isRecent(loss, now));
  }

  private static boolean isRecent(LossReport loss, Instant now) {
    return loss.at().plus(RECENT_PERIOD).isAfter(now);
  }

  /**
   * Returns a verdict for the stopped guests of each loss that is over.
   *
   * @param missing the result of {@link #missing}
   */
  public static List<StatusVerdict> stopped(
      List<LossReport> missing, StopOutcomes outcomes, Instant now) {
    List<StatusVerdict> matters = new ArrayList<>();
    for (LossReport loss : missing) {
      if (loss.over().isPresent()) {
        outcomes
            .of(loss.holders())
            .forEach((fate, guests) -> matters.add(stopped(fate, guests, loss.at(), now)));
      }
    }
    return matters;
  }

  /**
   * Advice for a guest that libvirt's sanlock plugin has paused because its leases were lost. If
   * the guest has run on another host since, it must get SIGKILL: on "virsh destroy" a paused QEMU
   * still writes to its images.
   *
   * @param guest the guest's name for virsh
   */
  public static String resume(boolean isOne, String guest) {
    String name = ShellWord.of(guest);
    return ("resume %s: virsh resume %s, but only if it has run nowhere else since; else kill"
            + " its QEMU, because virsh destroy would write to its disks: kill -9 $(cat %s)")
        .formatted(
            isOne ? "it" : "them", name, ShellWord.of("/run/libvirt/qemu/" + guest + ".pid"));
  }

  private static StatusVerdict stopped(
      StopOutcome fate, HolderNames guests, Instant at, Instant now) {
    boolean hasEnded = fate == StopOutcome.ENDED;

    return StatusVerdict.warning(
        "%s %s %s, when the leases of this host were lost"
            .formatted(fate.describe(guests), hasEnded ? "at" : "since", ClockTime.of(at, now)),
        hasEnded ? "start " + guests.pronoun() + " again" : resume(guests.isSingular(), "GUEST"));
  }
}
