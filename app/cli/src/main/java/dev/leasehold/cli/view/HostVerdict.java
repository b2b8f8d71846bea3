// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.fault.Finding;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.hostdaemon.DaemonAnswer;
import dev.leasehold.console.hostdaemon.DaemonReport;
import dev.leasehold.console.report.ProblemKind;
import dev.leasehold.console.report.ProblemText;
import dev.leasehold.daemon.status.FullReport;
import dev.leasehold.daemon.verdict.DaemonStanding;
import dev.leasehold.daemon.verdict.HostAge;
import dev.leasehold.daemon.verdict.RecordedGuests;
import dev.leasehold.daemon.verdict.SeenHost;
import dev.leasehold.daemon.verdict.StatusVerdict;
import dev.leasehold.daemon.verdict.StoreLeases;
import dev.leasehold.guests.RunningGuest;
import dev.leasehold.guests.check.LockSocket;
import dev.leasehold.run.local.RunRecord;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * The verdict on this host, which is the first line of {@code status}. This class uses the daemon's
 * verdict, and computes its own only if the daemon gives no full report.
 */
final class HostVerdict {
  /** The reason for not reading a lease directory whose storage hangs. */
  static final String HANGS = "the storage does not answer, so it was not asked";

  private static final StatusVerdict WITHOUT_DAEMON =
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
            && host.daemon() instanceof DaemonAnswer.Mute mute
            && mute.isForbidden();
    return ofRuns ? WITHOUT_DAEMON : ofGuests(host);
  }

  /** The verdict on this host's guests, regardless of the lease directory. */
  static StatusVerdict ofGuests(LocalHost host) {
    return host.status().map(FullReport::own).orElseGet(() -> withoutReport(host));
  }

  /** The verdict that the daemon has reported, which is also that of its status page. */
  static StatusVerdict reported(LocalHost host) {
    return host.status().map(FullReport::verdict).orElseGet(() -> withoutReport(host));
  }

  /** Computes the verdict from the sanlock socket, the daemon's files and libvirt's files. */
  private static StatusVerdict withoutReport(LocalHost host) {
    if (LockSocket.isVirtlockds()) {
      return notProtected(LockSocket.VIRTLOCKD_ANSWERS);
    }
    Instant now = HostPorts.clock().wallTime();
    Optional<LocalHost.Abandoned> abandoned = host.abandoned();
    if (abandoned.isPresent()) {
      return StatusVerdict.critical(
          ProblemText.NOT_PROTECTED + abandoned.get().words(now), abandoned.get().remedy(now));
    }
    boolean isDaemons = host.directory().origin() == LeaseDirectory.Origin.DAEMON;
    return switch (host.daemon()) {
      case DaemonAnswer.Absent _ -> notSetUp(host).orElse(isDaemons ? NO_DAEMON : WITHOUT_DAEMON);
      case DaemonAnswer.Mute mute ->
          StatusVerdict.unknown(
              "NOT KNOWN: the daemon of this host cannot be queried: " + mute.why(),
              mute.isForbidden()
                  ? "run this as root"
                  : "check its log (journalctl -u leasehold); if it hangs: systemctl restart"
                      + " leasehold");
      case DaemonAnswer.Told told -> {
        DaemonStanding standing = host.standing(told.facts());
        boolean elsewhere = standing.disks().isElsewhere() && !isDaemons;
        yield elsewhere && (standing.others().isEmpty() || standing.othersAreWell(now))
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
                + guests.words("runs", "run")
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
        .map(unasked -> verdict.amid(List.of(unasked)))
        .orElse(verdict);
  }

  private static StatusVerdict notProtected(Finding found) {
    return StatusVerdict.critical(ProblemText.NOT_PROTECTED + found.words(), found.remedy());
  }

  /** Adds a denial by SELinux, which neither sanlock's daemon nor version 0.2.0 reports. */
  private static StatusVerdict withDenial(StatusVerdict verdict, DaemonReport facts) {
    return LockSocket.denied()
        .filter(
            _ -> facts.problems().stream().noneMatch(it -> it.kind() == ProblemKind.LIBVIRT_DENIED))
        .map(denial -> StatusVerdict.critical(denial.words(), denial.remedy()))
        .map(denial -> verdict.amid(List.of(denial)))
        .orElse(verdict);
  }

  /**
   * Adds to a verdict what the directory says about this host's {@code leasehold run} processes and
   * about other hosts.
   */
  static StatusVerdict with(StatusVerdict verdict, View view) {
    StatusVerdict own = verdict.equals(WITHOUT_DAEMON) ? ofRuns(view) : verdict;
    return own.isAlarming() ? own : own.amid(guestsDown(view));
  }

  /** Adds to a verdict what the additional stores say. */
  static StatusVerdict with(StatusVerdict verdict, List<StoreStatus> stores) {
    List<StatusVerdict> matters = new ArrayList<>();
    for (StoreStatus store : stores) {
      if (store.fault().isPresent()) {
        matters.add(StatusVerdict.warning(store.fault().get(), "check that storage"));
      }
    }
    stores.forEach(store -> store.view().ifPresent(view -> matters.addAll(guestsDown(view))));
    return verdict.isAlarming() || matters.isEmpty() ? verdict : verdict.amid(matters);
  }

  /** Reports the guests of hosts that are gone, and the guests that this host has stopped. */
  private static List<StatusVerdict> guestsDown(View view) {
    Instant now = HostPorts.clock().wallTime();
    if (!StoreLeases.mayGuestsBeDown(view.hosts(), view.host().lossesHere(), now)) {
      return List.of();
    }
    StoreLeases store = new StoreLeases(view.hosts(), view.leases(true));
    RecordedGuests recorded = view.host().recordedGuests();
    List<StatusVerdict> matters =
        new ArrayList<>(
            store.ofGoneHosts(
                view.hosts().stream().filter(host -> view.run(host).isEmpty()).toList(),
                host -> view.host().isOwn(host.member()),
                recorded,
                now));
    matters.addAll(
        view.host()
            .stopped((guest, at) -> recorded.hasHa(guest) || store.hasGotLease(guest, at), now));
    return matters;
  }

  private static StatusVerdict ofRuns(View view) {
    if (view.directory().isDefault()) {
      return view.leases(true).isEmpty()
          ? StatusVerdict.ok("no \"leasehold run\" uses a disk of this machine now", "")
          : StatusVerdict.ok(
                  "protected from other starts on this host: what \"leasehold run\" uses", "")
              .claiming(StatusVerdict.Claim.PROTECTED);
    }
    List<SeenHost> runs =
        view.hosts().stream()
            .filter(host -> view.run(host).filter(HostVerdict::lives).isPresent())
            .toList();
    Optional<SeenHost> unresponsive =
        runs.stream()
            .filter(SeenHost::isUnresponsive)
            .max(Comparator.comparing(SeenHost::liveness));
    if (unresponsive.isPresent()) {
      HostAge age = unresponsive.get().age();
      String run =
          "\"leasehold run\" (pid %d) on this host"
              .formatted(view.run(unresponsive.get()).orElseThrow().supervisor().pid());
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
  private static boolean lives(RunRecord run) {
    return LocalHost.lives(run.supervisor()) || run.command().filter(LocalHost::lives).isPresent();
  }

  /** The verdict when the directory cannot be read. */
  static StatusVerdict unreadable(StatusVerdict verdict, Failure why) {
    return verdict.isAlarming() ? verdict : StatusVerdict.unreadable(why);
  }
}
