// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.disk.OwnDirectory;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.libvirt.RunningGuest;
import dev.leasehold.libvirt.check.LockSocket;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.verdict.DaemonStanding;
import dev.leasehold.report.verdict.HostAge;
import dev.leasehold.report.verdict.LeaseUsage;
import dev.leasehold.report.verdict.ProblemList;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.run.local.RunRecord;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The problems of this host as a command finds them, for which the daemon may be absent,
 * unresponsive or sanlock's.
 *
 * @param problems the most urgent problem comes first
 */
record HostVerdict(LeaseUsage usage, List<Problem> problems) {
  static final HostVerdict WITHOUT_DAEMON = new HostVerdict(LeaseUsage.WITHOUT_DAEMON, List.of());

  private static final String SET_UP =
      "run \"leasehold setup DIRECTORY\" with a directory that all hosts share";

  private static final HostVerdict NO_DAEMON =
      failing(
          ProblemKind.DAEMON_DOWN
              .problem()
              .because("the daemon does not run, so no guest can be started here"));

  private static HostVerdict failing(Problem problem) {
    return new HostVerdict(LeaseUsage.NOT_RENEWING, List.of(problem));
  }

  private static HostVerdict failing(ProblemKind kind, String cause, String remedy) {
    return failing(kind.problem().because(cause).with(Field.REMEDY, remedy));
  }

  private static HostVerdict healthy(boolean isProtected, String words) {
    return new HostVerdict(new LeaseUsage(isProtected, words), List.of());
  }

  /** Returns the line of the most urgent {@linkplain Problem#isDanger danger} that is not muted. */
  Optional<ProblemText.Line> danger() {
    return ProblemText.lines(problems).stream()
        .filter(line -> line.problem().isDanger() && line.problem().needsAttention())
        .findFirst();
  }

  /**
   * The verdict from what is known without reading the storage. Users who may not query the daemon
   * get a verdict on their own {@code leasehold run} processes only.
   */
  static HostVerdict of(LocalHost host) {
    boolean ofRuns =
        host.directory().isDefault()
            && host.daemon() instanceof DaemonAnswer.NoAnswer mute
            && mute.isForbidden();
    return ofRuns ? WITHOUT_DAEMON : ofGuests(host);
  }

  /** Computes the verdict from the sanlock socket, the daemon's files and libvirt's files. */
  static HostVerdict ofGuests(LocalHost host) {
    if (LockSocket.isVirtlockds()) {
      return failing(LockSocket.VIRTLOCKD_ANSWERS);
    }
    Instant now = HostPorts.clock().wallTime();
    Optional<LocalHost.Abandoned> abandoned = host.abandoned();
    if (abandoned.isPresent()) {
      return failing(
          ProblemKind.DAEMON_DOWN, abandoned.get().message(now), abandoned.get().remedy(now));
    }
    boolean belongsToDaemon = host.directory().origin() == LeaseDirectory.Origin.DAEMON;
    return switch (host.daemon()) {
      case DaemonAnswer.Absent _ ->
          notSetUp(host).orElse(belongsToDaemon ? NO_DAEMON : WITHOUT_DAEMON);
      case DaemonAnswer.NoAnswer mute ->
          failing(
              ProblemKind.DAEMON_UNREACHABLE,
              mute.why(),
              mute.isForbidden() ? "run this as root" : ProblemText.SPARE_SLOW_DAEMON);
      case DaemonAnswer.Answered told -> {
        DaemonStanding standing = host.standing(told.facts());
        boolean elsewhere = standing.disks().isElsewhere() && !belongsToDaemon;
        yield elsewhere && (standing.others().isEmpty() || standing.areOthersHealthy(now))
            ? WITHOUT_DAEMON
            : new HostVerdict(
                standing.usage(),
                ProblemList.merge(standing.problems(now), ofLibvirt(told.facts())));
      }
    };
  }

  /**
   * Returns the verdict on a host of guests whose libvirt asks nobody for leases. It is empty if
   * the command was asked about another lease directory than this host's own.
   */
  private static Optional<HostVerdict> notSetUp(LocalHost host) {
    if (host.directory().origin() == LeaseDirectory.Origin.NAMED
        || LockSocket.unasked().isEmpty()) {
      return Optional.empty();
    }
    HolderNames guests = new HolderNames();
    RunningGuest.allWriters(ConfigFiles.RUNNING_GUESTS)
        .forEach(guest -> guests.addGuest(guest.name()));
    if (guests.isEmpty() && host.directory().origin() != LeaseDirectory.Origin.DAEMON) {
      return Optional.empty();
    }
    String state = guests.isEmpty() ? "guests would start" : guests.describe("runs", "run");
    return Optional.of(
        failing(
            ProblemKind.DAEMON_DOWN,
            state + " without leases, because this host is not set up",
            SET_UP));
  }

  /**
   * Returns that libvirt starts guests without leases, or is denied by SELinux. sanlock's daemon
   * reports neither. A daemon is assumed to serve libvirt only if it has joined the lease
   * directory.
   */
  private static List<Problem> ofLibvirt(DaemonReport facts) {
    return Stream.of(facts.here().flatMap(_ -> LockSocket.unasked()), LockSocket.denied())
        .flatMap(Optional::stream)
        .filter(found -> facts.problems().stream().noneMatch(it -> it.kind() == found.kind()))
        .toList();
  }

  /** The verdict on the {@code leasehold run} processes that use no lease directory. */
  static HostVerdict ofLocalRuns(LocalHost host, List<LeaseLine> disks) {
    // Only for root has the command looked for the configuration of a daemon.
    boolean lacksSetup =
        host.daemon() instanceof DaemonAnswer.Absent
            && OwnDirectory.isRoot()
            && !StateDirectory.isNamed();
    if (disks.isEmpty() && lacksSetup) {
      return healthy(
          false, "this host is not set up, so its guests would have no leases; " + SET_UP);
    }
    return disks.isEmpty()
        ? healthy(false, "no \"leasehold run\" uses a disk of this machine now")
        : healthy(true, "protected from other starts on this host: what \"leasehold run\" uses");
  }

  /** The verdict on the {@code leasehold run} processes among the hosts of a lease directory. */
  static HostVerdict ofRuns(OwnRuns own, List<SeenHost> hosts) {
    List<SeenHost> runs =
        hosts.stream()
            .filter(host -> own.named(host.signed()).filter(RunRecord::isAlive).isPresent())
            .toList();
    Optional<SeenHost> unresponsive =
        runs.stream()
            .filter(SeenHost::isUnresponsive)
            .max(Comparator.comparing(SeenHost::liveness));
    if (unresponsive.isPresent()) {
      HostAge age = unresponsive.get().age();
      int pid = own.named(unresponsive.get().signed()).orElseThrow().supervisor().pid();
      String run = "\"leasehold run\" (pid %d) on this host".formatted(pid);
      Problem risk = ProblemKind.RUN_AT_RISK.problem().with(Field.PID, pid);
      return failing(
          age.isLost()
              ? risk.because("the leases of %s, not renewed for %d s".formatted(run, age.age()))
                  .withSeverity(Severity.CRITICAL)
              : risk.because("%s has not renewed its leases for %d s".formatted(run, age.age())));
    }
    String those = runs.size() == 1 ? "a run" : runs.size() + " runs";
    return runs.isEmpty()
        ? healthy(false, "nothing of this host uses this directory now")
        : healthy(true, "protected: " + those + " of \"leasehold run\" on this host");
  }
}
