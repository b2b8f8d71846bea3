// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.libvirt.RunningGuest;
import dev.leasehold.libvirt.check.LockSocket;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.verdict.ProblemList;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** This host's problems: those that its daemon reports, or else that the daemon does not answer. */
public final class DaemonProblems {
  static final String SET_UP =
      "run \"leasehold setup DIRECTORY\" with a directory that all hosts share";

  private DaemonProblems() {}

  /** Returns the problems for {@code check}, which examines libvirt and an idle host by itself. */
  public static List<Problem> forCheck(LeaseDirectory directory, DaemonAnswer daemon) {
    return switch (daemon) {
      case DaemonAnswer.Answered told -> told.facts().problems();
      case DaemonAnswer.Sanlock _ -> List.of();
      case DaemonAnswer.Absent _ when JournaledHolders.read().abandoned().isEmpty() -> List.of();
      case DaemonAnswer.Absent _, DaemonAnswer.NoAnswer _, DaemonAnswer.OtherVersion _ ->
          of(directory, daemon);
    };
  }

  /** Returns the problems that matter to a command about a directory, the most urgent first. */
  static List<Problem> of(LeaseDirectory directory, DaemonAnswer daemon) {
    // A user of "leasehold run" without a lease directory needs no daemon.
    return directory.isDefault()
            && daemon instanceof DaemonAnswer.NoAnswer mute
            && mute.isForbidden()
        ? List.of()
        : forMonitor(directory, daemon);
  }

  /** Returns the problems for a monitor, which asks about the host, whichever user runs it. */
  static List<Problem> forMonitor(LeaseDirectory directory, DaemonAnswer daemon) {
    if (daemon instanceof DaemonAnswer.NoAnswer mute && mute.isForbidden()) {
      return List.of(unreachable(mute.why(), "run this as root"));
    }
    if (LockSocket.isVirtlockds()) {
      return List.of(LockSocket.VIRTLOCKD_ANSWERS);
    }
    if (daemon instanceof DaemonAnswer.Answered(Path _, DaemonReport facts)) {
      boolean isOwn = directory.origin() == LeaseDirectory.Origin.DAEMON;
      boolean isIdle = !facts.usesAskedStore() && facts.lockspaces().isEmpty();
      return isIdle && !isOwn ? List.of() : ProblemList.merge(facts.problems(), ofLibvirt(facts));
    }
    Optional<JournaledHolders.Abandoned> abandoned = JournaledHolders.read().abandoned();
    if (abandoned.isPresent()) {
      Instant now = HostPorts.clock().wallTime();
      return List.of(down(abandoned.get().message(now), abandoned.get().remedy(now)));
    }
    return switch (daemon) {
      case DaemonAnswer.Absent _ -> ofAbsent(directory);
      case DaemonAnswer.NoAnswer mute ->
          List.of(unreachable(mute.why(), ProblemText.SPARE_SLOW_DAEMON));
      case DaemonAnswer.OtherVersion _ ->
          List.of(
              unreachable(
                  whyMute(daemon).orElseThrow(),
                  "restart it, which leaves the guests running: systemctl restart leasehold"));
      case DaemonAnswer.Sanlock _, DaemonAnswer.Answered _ -> List.of();
    };
  }

  /**
   * Returns that libvirt starts guests without leases, or is denied by SELinux. A daemon that reads
   * only sanlock's configuration knows nothing of libvirt, and reports neither.
   */
  private static List<Problem> ofLibvirt(DaemonReport facts) {
    return Stream.of(facts.here().flatMap(_ -> LockSocket.unasked()), LockSocket.denied())
        .flatMap(Optional::stream)
        .filter(found -> facts.problems().stream().noneMatch(it -> it.kind() == found.kind()))
        .toList();
  }

  /** Says why a daemon that may run has not answered. */
  static Optional<String> whyMute(DaemonAnswer daemon) {
    return switch (daemon) {
      case DaemonAnswer.NoAnswer mute -> Optional.of(mute.why());
      case DaemonAnswer.OtherVersion _ ->
          Optional.of("it has another version than this command, or has just ended");
      case DaemonAnswer.Absent _, DaemonAnswer.Sanlock _, DaemonAnswer.Answered _ ->
          Optional.empty();
    };
  }

  /** Returns what {@code status} says on a host that runs sanlock's daemon. */
  static Problem ofSanlock(LeaseDirectory directory) {
    return unreachable(
        "it is sanlock's daemon, which has no report",
        "to list the hosts and the leases: leasehold status --lease-dir "
            + ShellWord.of(directory.path()));
  }

  /**
   * Returns the problems of a host on which no daemon runs. A lease directory that the daemon is
   * not configured for does not need it.
   */
  private static List<Problem> ofAbsent(LeaseDirectory directory) {
    boolean isOwn = directory.origin() == LeaseDirectory.Origin.DAEMON;
    if (directory.origin() != LeaseDirectory.Origin.NAMED && LockSocket.unasked().isPresent()) {
      HolderNames guests = new HolderNames();
      RunningGuest.allWriters(ConfigFiles.RUNNING_GUESTS)
          .forEach(guest -> guests.addGuest(guest.name()));
      if (isOwn || !guests.isEmpty()) {
        String state = guests.isEmpty() ? "guests would start" : guests.describe("runs", "run");
        return List.of(down(state + " without leases, because this host is not set up", SET_UP));
      }
    }
    String cause = "the daemon does not run, so no guest can be started here";
    return isOwn ? List.of(ProblemKind.DAEMON_DOWN.problem().because(cause)) : List.of();
  }

  private static Problem down(String cause, String remedy) {
    return ProblemKind.DAEMON_DOWN.problem().because(cause).with(Field.REMEDY, remedy);
  }

  private static Problem unreachable(String cause, String remedy) {
    return ProblemKind.DAEMON_UNREACHABLE.problem().because(cause).with(Field.REMEDY, remedy);
  }
}
