// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.daemon.files.LossFile;
import dev.leasehold.daemon.files.NotedHolders;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.RunningGuest;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.report.hostdaemon.DaemonHeld;
import dev.leasehold.report.hostdaemon.DaemonInquiry;
import dev.leasehold.report.hostdaemon.DaemonInquiry.Responsiveness;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.verdict.DaemonStanding;
import dev.leasehold.report.verdict.StopOutcomes;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * What is known of this host without reading the storage: from its daemon, and from the daemon's
 * journal, even if the daemon does not run.
 *
 * @param directory the lease directory that the command is about
 * @param noted the holders in the daemon's journal; empty if there is no journal of this boot
 * @param storage how the directory's storage answers the daemon; a process that reads hanging
 *     storage hangs too
 * @param losses the losses of leases in this boot of the host, in any lockspace, oldest first
 */
public record LocalHost(
    LeaseDirectory directory,
    DaemonAnswer daemon,
    Optional<NotedHolders> noted,
    Responsiveness storage,
    List<LossReport> losses) {

  /**
   * Queries the daemon by the sanlock protocol, and reads its files. A daemon that hangs delays
   * this by some seconds.
   */
  public static LocalHost ask(LeaseDirectory directory) {
    DaemonAnswer daemon = DaemonInquiry.ask(directory, System.getenv());
    Optional<NotedHolders> noted = NotedHolders.read(daemon.socket(), HostPorts.processes());
    Responsiveness storage = Responsiveness.SOON;
    if (daemon.reportIfAnswered().filter(DaemonReport::storageHangs).isPresent()) {
      storage = Responsiveness.NEVER;
    } else if (!directory.isDefault()) {
      storage = DaemonInquiry.storage(directory, daemon);
    }
    return new LocalHost(directory, daemon, noted, storage, LossFile.read(daemon.socket()));
  }

  /** Whether an answer has all problems of the daemon. A daemon that is absent has none. */
  public static boolean isComplete(DaemonAnswer answer) {
    return !(answer instanceof DaemonAnswer.NoAnswer)
        && answer.problems(ProblemKind.REPORT_UNAVAILABLE).isEmpty();
  }

  /** Whether the directory's storage is known to hang, so that it must not be read. */
  public boolean storageHangs() {
    return storage == Responsiveness.NEVER;
  }

  /** Whether the directory's storage can be read. This may wait for a whole io timeout. */
  boolean storageAnswers() {
    return storage == Responsiveness.SOON
        || (storage == Responsiveness.LATE && DaemonInquiry.answersEventually(directory, daemon));
  }

  /** The path of the directory's lockspace, as the daemon names it. */
  private String lockspacePath() {
    return daemon.here().map(DaemonSpace::path).orElse(directory.lockspacePath());
  }

  /** The losses of leases in the directory's lockspace. */
  List<LossReport> lossesHere() {
    return LossReport.in(lockspacePath(), losses);
  }

  /** The live holders with leases in the lockspace at {@code path}. */
  private HolderNames holders(String path) {
    if (noted().isPresent()) {
      return HolderNames.of(liveHolders(path));
    }
    Optional<DaemonReport> facts = daemon.joined().filter(_ -> path.equals(lockspacePath()));
    return namesOf(facts.map(DaemonReport::held).orElse(List.of()));
  }

  /** Collects the processes that hold these leases, under the names that the daemon reports. */
  private static HolderNames namesOf(List<DaemonHeld> held) {
    Map<Integer, String> names = new LinkedHashMap<>();
    held.stream().filter(one -> one.pid() != 0).forEach(one -> names.put(one.pid(), one.process()));
    HolderNames all = new HolderNames();
    names.forEach((pid, name) -> all.add(pid, HolderLabel.command(name)));
    return all;
  }

  private List<HolderSnapshot> liveHolders(String path) {
    return noted().map(known -> known.liveHolders(path, HostPorts.processes())).orElse(List.of());
  }

  Stream<HolderSnapshot> liveHolders() {
    return notedPaths().flatMap(path -> liveHolders(path).stream());
  }

  /** The paths of the lockspaces in the daemon's journal. */
  private Stream<String> notedPaths() {
    return noted().stream().flatMap(known -> known.lockspacePaths().stream());
  }

  /** Returns all live holders with leases of this host's daemon, in any lockspace. */
  public HolderNames allHolders() {
    return HolderNames.of(liveHolders().toList());
  }

  /**
   * Returns the live holders with leases in another lease directory, which the hosts that use this
   * directory cannot see.
   */
  public HolderNames elsewhere() {
    return HolderNames.of(
        notedPaths()
            .filter(path -> path.endsWith("/" + LeaseDirectory.LOCKSPACE))
            .filter(path -> !path.equals(lockspacePath()))
            .flatMap(path -> liveHolders(path).stream())
            .toList());
  }

  /** Whether this host's daemon holds all leases of a guest. */
  public boolean hasLeases(RunningGuest guest) {
    RunningGuest shared = guest.withoutLocalDisks(LastStart.localDisks());
    return (shared.disks().isEmpty() && !guest.disks().isEmpty())
        || (liveHolders().anyMatch(holder -> holder.process().pid() == guest.pid())
            && noted()
                .filter(known -> shared.hasLeases(known.left().resources().leases()))
                .isPresent());
  }

  /** A lease of this host, according to the daemon's journal. */
  Optional<LeaseSnapshot> lease(String name) {
    return noted().stream()
        .flatMap(known -> known.leases(lockspacePath()).stream())
        .filter(one -> one.where().id().resource().toString().equals(name))
        .findFirst();
  }

  /** The label of a process that has leases of the daemon. */
  Optional<HolderLabel> label(int pid) {
    return noted().stream()
        .flatMap(known -> known.left().resources().holders().stream())
        .filter(holder -> holder.process().pid() == pid && !holder.label().name().isEmpty())
        .map(HolderSnapshot::label)
        .findFirst();
  }

  /**
   * Whether this host's daemon has written a record in this boot, so that its timestamps are of our
   * clock. A recorded loss does not prove that: in a lockspace that was created anew, another host
   * may have the same host id and generation, and "leasehold fenced" would take that host for dead.
   */
  boolean hasWritten(Member member) {
    return daemon.reportIfAnswered().filter(facts -> facts.isOwn(member)).isPresent()
        || noted().stream()
            .flatMap(known -> known.left().lockspaces().stream())
            .filter(space -> space.spec().path().equals(lockspacePath()))
            .anyMatch(space -> space.renewed().member().equals(member));
  }

  /** Finds out what became of the holders that were told to stop. */
  StopOutcomes outcomes() {
    return new StopOutcomes(
        HostPorts.processes()::isAlive,
        id -> noted().isEmpty() || liveHolders().anyMatch(one -> one.process().equals(id)));
  }

  /**
   * Returns the problems of the daemon, the most urgent first. A daemon that does not run counts
   * only if it has left holders behind.
   */
  public List<Problem> problems() {
    if (daemon instanceof DaemonAnswer.Answered told) {
      return standing(told.facts()).problems(HostPorts.clock().wallTime());
    }
    return daemon instanceof DaemonAnswer.Absent && abandoned().isEmpty()
        ? List.of()
        : HostVerdict.ofGuests(this).problems();
  }

  /** The state of this host, from the daemon's report and from its files. */
  DaemonStanding standing(DaemonReport facts) {
    boolean slow = storage != Responsiveness.SOON;
    return DaemonStanding.of(facts, slow, lockspacePath(), this::holders, losses, outcomes());
  }

  /**
   * Leases that are still in use although the daemon no longer renews them.
   *
   * @param hangs true if the daemon hangs, false if it does not run
   * @param mayRenew whether the daemon may be merely slow, and so may still renew the leases
   * @param holders the holders that still run
   * @param lost when the leases expire
   * @param reset whether a watchdog resets this host after that
   */
  public record Abandoned(
      boolean hangs, boolean mayRenew, HolderNames holders, Instant lost, boolean reset) {
    /** Describes the danger at the time {@code now}. */
    public String message(Instant now) {
      String first =
          hangs
              ? "the daemon hangs, but " + holders.describe("runs", "run")
              : "the daemon does not run, but " + holders.describe("does", "do");
      String then = ClockTime.of(lost, now);
      if (now.isBefore(lost)) {
        return first
            + (mayRenew
                ? ": their leases are lost at " + then + ", unless it renews them"
                : ": nobody renews their leases, which are lost at " + then);
      }
      // The journal lacks the watchdog's timeout, so the time of what follows is not known.
      return first
          + ": their leases were lost at "
          + then
          + ", and "
          + (reset
              ? "this host can be reset at any moment"
              : "other hosts can take the disks at any moment, which risks split brain");
    }

    /** Says what the administrator should do. */
    public String remedy(Instant now) {
      if (mayRenew && now.isBefore(lost)) {
        return "relieve this host if it lacks processor time or memory; restart the daemon only if"
            + " it lacks neither, and that time no longer advances";
      }
      String start = hangs ? "restart" : "start";
      return start
          + (now.isBefore(lost) ? " it before that" : " it now, and it stops them")
          + ": systemctl "
          + start
          + " leasehold";
    }
  }

  /** Returns the holders whose leases nobody renews, for the lockspace that expires first. */
  public Optional<Abandoned> abandoned() {
    if (daemon.reportIfAnswered().isPresent() || noted().isEmpty()) {
      return Optional.empty();
    }
    return notedPaths()
        .flatMap(path -> abandoned(path, noted().get()).stream())
        .min(Comparator.comparing(Abandoned::lost));
  }

  private Optional<Abandoned> abandoned(String path, NotedHolders known) {
    long boot = HostPorts.clock().bootNanos();
    HolderNames holders = holders(path);
    // A daemon that runs but does not answer may just be slow, if its last renewal is recent.
    if (holders.isEmpty() || (known.running() && !known.isOverdue(path, boot))) {
      return Optional.empty();
    }
    Instant lost = HostPorts.clock().wallTime().plus(known.good(path, boot).orElse(Duration.ZERO));
    boolean mayRenew = known.running() && !isStopped(known.left().program());
    return Optional.of(new Abandoned(known.running(), mayRenew, holders, lost, known.guarded()));
  }

  private static boolean isStopped(ProcessId process) {
    try {
      return ProcFile.Stat.of(ProcFile.of(process.pid())).isStopped();
    } catch (IOException e) {
      return true; // The process has just ended.
    }
  }
}
