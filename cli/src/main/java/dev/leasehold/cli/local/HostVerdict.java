// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.libvirt.RunningGuest;
import dev.leasehold.libvirt.check.LockSocket;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.verdict.DaemonStanding;
import dev.leasehold.report.verdict.HostAge;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.report.verdict.StatusVerdict;
import dev.leasehold.run.local.RunRecord;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * The verdict on this host as a command finds it, for whom the daemon may be absent, mute or
 * sanlock's.
 */
final class HostVerdict {
  static final StatusVerdict WITHOUT_DAEMON =
      StatusVerdict.ok("no daemon of this host uses this directory", "");

  private static final StatusVerdict NO_DAEMON =
      StatusVerdict.critical(
          "NOT PROTECTED: the daemon does not run, so no guest can be started here",
          "start it: systemctl start leasehold");

  private HostVerdict() {}

  /**
   * The verdict from what is known without reading the storage. Users who may not query the daemon
   * get a verdict on their own {@code leasehold run} processes only.
   */
  static StatusVerdict of(LocalHost host) {
    boolean ofRuns =
        host.directory().isDefault()
            && host.daemon() instanceof DaemonAnswer.NoAnswer mute
            && mute.isForbidden();
    return ofRuns ? WITHOUT_DAEMON : ofGuests(host);
  }

  /** Computes the verdict from the sanlock socket, the daemon's files and libvirt's files. */
  static StatusVerdict ofGuests(LocalHost host) {
    if (LockSocket.isVirtlockds()) {
      return notProtected(LockSocket.VIRTLOCKD_ANSWERS);
    }
    Instant now = HostPorts.clock().wallTime();
    Optional<LocalHost.Abandoned> abandoned = host.abandoned();
    if (abandoned.isPresent()) {
      return StatusVerdict.critical(
          ProblemText.NOT_PROTECTED + abandoned.get().message(now), abandoned.get().remedy(now));
    }
    boolean belongsToDaemon = host.directory().origin() == LeaseDirectory.Origin.DAEMON;
    return switch (host.daemon()) {
      case DaemonAnswer.Absent _ ->
          notSetUp(host).orElse(belongsToDaemon ? NO_DAEMON : WITHOUT_DAEMON);
      case DaemonAnswer.NoAnswer mute ->
          StatusVerdict.unknown(
              "NOT KNOWN: the daemon of this host cannot be queried: " + mute.why(),
              mute.isForbidden()
                  ? "run this as root"
                  : "check its log (journalctl -u leasehold); if it hangs: systemctl restart"
                      + " leasehold");
      case DaemonAnswer.Answered told -> {
        DaemonStanding standing = host.standing(told.facts());
        boolean elsewhere = standing.disks().isElsewhere() && !belongsToDaemon;
        yield elsewhere && (standing.others().isEmpty() || standing.areOthersHealthy(now))
            ? WITHOUT_DAEMON
            : withDenial(withUnasked(standing.verdict(now), told.facts()), told.facts());
      }
    };
  }

  /**
   * Returns the verdict on guests that run although libvirt asks nobody for leases. It is empty if
   * the command was asked about another lease directory than this host's own.
   */
  private static Optional<StatusVerdict> notSetUp(LocalHost host) {
    if (host.directory().origin() == LeaseDirectory.Origin.NAMED
        || LockSocket.unasked().isEmpty()) {
      return Optional.empty();
    }
    HolderNames guests = new HolderNames();
    RunningGuest.allWriters(ConfigFiles.RUNNING_GUESTS)
        .forEach(guest -> guests.addGuest(guest.name()));
    if (guests.isEmpty()) {
      return Optional.empty();
    }
    return Optional.of(
        StatusVerdict.critical(
            ProblemText.NOT_PROTECTED
                + guests.describe("runs", "run")
                + " without leases, because this host is not set up",
            "run \"leasehold setup DIRECTORY\" with a directory that all hosts share"));
  }

  /**
   * Returns the daemon's verdict, and adds that libvirt starts guests without leases. sanlock's
   * daemon does not report that fault. A daemon is assumed to serve libvirt only if it has joined
   * the lease directory.
   */
  private static StatusVerdict withUnasked(StatusVerdict verdict, DaemonReport facts) {
    if (facts.here().isEmpty()
        || facts.problems().stream()
            .anyMatch(problem -> problem.kind() == ProblemKind.LIBVIRT_UNPROTECTED)) {
      return verdict;
    }
    return LockSocket.unasked()
        .map(HostVerdict::notProtected)
        .map(unasked -> verdict.combinedWith(List.of(unasked)))
        .orElse(verdict);
  }

  private static StatusVerdict notProtected(Problem found) {
    return StatusVerdict.critical(ProblemText.NOT_PROTECTED + found.cause(), found.remedy());
  }

  /** Adds a denial by SELinux, which sanlock's daemon does not report. */
  private static StatusVerdict withDenial(StatusVerdict verdict, DaemonReport facts) {
    return LockSocket.denied()
        .filter(
            _ -> facts.problems().stream().noneMatch(it -> it.kind() == ProblemKind.LIBVIRT_DENIED))
        .map(denial -> StatusVerdict.critical(denial.cause(), denial.remedy()))
        .map(denial -> verdict.combinedWith(List.of(denial)))
        .orElse(verdict);
  }

  /** The verdict on the {@code leasehold run} processes that use no lease directory. */
  static StatusVerdict ofLocalRuns(List<LeaseLine> disks) {
    return disks.isEmpty()
        ? StatusVerdict.ok("no \"leasehold run\" uses a disk of this machine now", "")
        : StatusVerdict.ok(
                "protected from other starts on this host: what \"leasehold run\" uses", "")
            .claiming(StatusVerdict.Claim.PROTECTED);
  }

  /** The verdict on the {@code leasehold run} processes among the hosts of a lease directory. */
  static StatusVerdict ofRuns(OwnRuns own, List<SeenHost> hosts) {
    List<SeenHost> runs =
        hosts.stream()
            .filter(host -> own.named(host.signed()).filter(HostVerdict::isAlive).isPresent())
            .toList();
    Optional<SeenHost> unresponsive =
        runs.stream()
            .filter(SeenHost::isUnresponsive)
            .max(Comparator.comparing(SeenHost::liveness));
    if (unresponsive.isPresent()) {
      HostAge age = unresponsive.get().age();
      String run =
          "\"leasehold run\" (pid %d) on this host"
              .formatted(own.named(unresponsive.get().signed()).orElseThrow().supervisor().pid());
      String remedy = "check the storage, and whether that process is stopped";
      return age.isLost()
          ? StatusVerdict.critical(
              "LOST: the leases of %s, not renewed for %d s".formatted(run, age.age()), remedy)
          : StatusVerdict.warning(
              "AT RISK: %s has not renewed its leases for %d s".formatted(run, age.age()), remedy);
    }
    String those = runs.size() == 1 ? "a run" : runs.size() + " runs";
    return runs.isEmpty()
        ? StatusVerdict.ok("nothing of this host uses this directory now", "")
        : StatusVerdict.ok("protected: " + those + " of \"leasehold run\" on this host", "")
            .claiming(StatusVerdict.Claim.PROTECTED);
  }

  /** Whether the supervisor or the command of a {@code leasehold run} is alive. */
  private static boolean isAlive(RunRecord run) {
    return LocalHost.isAlive(run.supervisor())
        || run.command().filter(LocalHost::isAlive).isPresent();
  }
}
