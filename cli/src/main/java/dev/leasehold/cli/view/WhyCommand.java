// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.cli.local.ClusterHistory;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.TimedFileAccess;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.rules.StartAdvice;
import dev.leasehold.linux.ImageProbe;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.report.GuestText;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.status.StatusDocument.Loss;
import dev.leasehold.report.verdict.HostStanding;
import dev.leasehold.report.verdict.StopOutcome;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Predicate;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code leasehold why}: says who uses a disk, where a guest runs, or why it does not start. */
@Command(
    name = "why",
    header = "show who uses a disk, where a guest runs, or why it does not",
    description =
        """
        For GUEST, says where it runs, or what keeps it from starting on this host: a
        problem of this host, or another holder of its disks. It also shows the last
        events of the guest on all hosts, such as a failover. For DISK, which is the
        path of a disk or of a lease file, it says who holds the lease.

        The exit code is 0 if the guest runs or can start, or if the disk can be used.
        It is 1 if not, or if you must check something first. The command changes
        nothing.
        """,
    footer =
        """
          leasehold why web1
              Says where guest web1 runs, or why it does not, and what to do.
          leasehold why vm.qcow2
              Says which process on which host uses vm.qcow2.
          leasehold why --in-use vm.qcow2
              The same for a script. Only the exit code 1 means that it is free.
        """)
public final class WhyCommand extends Subcommand {

  @Option(names = "--lease-dir", paramLabel = "DIR", description = LeaseDirectories.OPTION_HELP)
  Optional<String> leaseDir = Optional.empty();

  @Option(names = "--no-wait", description = StatusCommand.NO_WAIT)
  boolean noWait;

  @Option(
      names = "--in-use",
      description =
          "Exit with 0 if the disk has a holder or the guest holds a disk, with 1 if it is"
              + " free, and with a higher code if that is not certain.")
  boolean inUse;

  @Option(names = "--json", description = JSON_HELP)
  boolean json;

  @Parameters(index = "0", paramLabel = WhySubject.OPERAND)
  String operand = "";

  @Override
  public int run(Terminal terminal) throws Failure {
    Explanation answer = explainOperand(terminal);
    if (json) {
      terminal.print(Json.indented(WhyJson.why(answer, history())));
    } else {
      terminal.printWrapped(answer.verdict().lines());
      terminal.printWrapped(history().paragraph());
    }
    boolean isYes =
        inUse ? answer.certainUse().orElseThrow(() -> uncertain(answer)) : answer.verdict().isOk();
    return (isYes ? ExitCode.OK : ExitCode.NO).number();
  }

  /** The last events of the guest, on which neither the answer nor the exit code depends. */
  private ClusterHistory history() {
    return inUse || operand.contains("/")
        ? ClusterHistory.empty()
        : ClusterHistory.readOfGuest(operand, leaseDir);
  }

  private Failure uncertain(Explanation answer) {
    Failure doubt = answer.doubt().orElseThrow();
    return new Failure(
        doubt.code(),
        "it is not certain that %s is free: %s".formatted(Printable.line(operand), doubt.message()),
        doubt);
  }

  /**
   * Explains each interpretation of the operand until one has a holder. Otherwise the first
   * obstacle counts. Without an obstacle the last interpretation counts, because the earlier ones
   * are other names of the disk, or are about {@code leasehold run} processes that have their
   * leases in another directory.
   */
  private Explanation explainOperand(Terminal terminal) throws Failure {
    List<WhySubject> subjects = WhySubject.all(operand, leaseDir);
    List<Explanation> unused = new ArrayList<>();
    List<Failure> doubts = new ArrayList<>();
    for (WhySubject subject : subjects.subList(0, subjects.size() - 1)) {
      try {
        Explanation answer = explain(subject, terminal);
        if (answer.isInUse()) {
          return answer;
        }
        unused.add(answer);
        answer.doubt().ifPresent(doubts::add);
      } catch (Failure e) {
        doubts.add(e);
      } catch (IllegalArgumentException _) {
        // The record of a "leasehold run" names an invalid path, where no lease can lie.
      }
    }
    Explanation last = explain(subjects.getLast(), terminal);
    if (last.isInUse()) {
      return last;
    }
    return unused.stream()
        .filter(it -> !it.verdict().isOk())
        .findFirst()
        .orElse(last)
        .orDoubt(doubts.stream().findFirst());
  }

  private Explanation explain(WhySubject subject, Terminal terminal) throws Failure {
    Optional<Explanation> local = subject.local();
    if (local.isPresent()) {
      return local.get();
    }
    View view = subject.search(terminal);
    List<Problem> problems = view.report().problems();
    // The leases of a guest whose disks hang say only that it runs.
    Optional<WhyAnswer> unavailable = unavailableDisk(subject.operand(), problems);
    WhyAnswer verdict = unavailable.isPresent() ? unavailable.get() : verdictOn(subject, view);
    return Explanation.of(verdict.and(problemsOf(subject.operand(), problems)), subject, view);
  }

  /** Says that the subject is a guest which cannot use its disks, on whichever host. */
  static Optional<WhyAnswer> unavailableDisk(String subject, List<Problem> all) {
    return all.stream()
        .filter(it -> it.kind() == ProblemKind.DISK_UNAVAILABLE && it.subject().equals(subject))
        .findFirst()
        .map(it -> WhyAnswer.of(ProblemText.lines(List.of(it)).getFirst()));
  }

  /** Returns the problems of the subject that neither {@link #here} nor {@link #down} tells. */
  static List<WhyAnswer> problemsOf(String subject, List<Problem> all) {
    Optional<Problem> told = hostProblem(subject, all).map(ProblemText.Line::problem);
    List<Problem> problems =
        all.stream()
            .filter(it -> isAbout(it, subject) && it.kind() != ProblemKind.GUEST_DOWN)
            .filter(
                it -> it.kind() != ProblemKind.DISK_UNAVAILABLE || !it.subject().equals(subject))
            .filter(it -> told.filter(it::isSameAs).isEmpty())
            .toList();
    return ProblemText.lines(problems).stream().map(WhyAnswer::of).toList();
  }

  private static boolean isAbout(Problem problem, String subject) {
    return problem.get(Field.GUEST).equals(subject) || problem.get(Field.FILE).equals(subject);
  }

  /**
   * Returns the most urgent problem of this host. A danger counts even if it is muted, because a
   * mute makes no disk safe to use.
   */
  static Optional<ProblemText.Line> hostProblem(String subject, List<Problem> all) {
    Predicate<Problem> counts =
        it ->
            switch (it.kind()) {
              case NOT_READY -> true;
              // The subject's own leases tell whether these kinds concern it.
              case STORE_UNREADABLE, LEASES_UNREAD, HOST_SILENT -> false;
              default ->
                  it.isDanger()
                      || (it.needsAttention() && !it.kind().isDowntime() && !isAbout(it, subject));
            };
    return ProblemText.lines(all.stream().filter(counts).toList()).stream().findFirst();
  }

  private static WhyAnswer here(WhySubject subject, View view) {
    return hostProblem(subject.operand(), view.report().problems())
        .map(WhyAnswer::of)
        .orElseGet(() -> WhyAnswer.ok(view.report().usage().words(), ""));
  }

  private static Optional<WhyAnswer> down(WhySubject subject, View view, Instant now) {
    return view.report()
        .report()
        .flatMap(report -> DownGuest.explain(report, subject.operand(), now));
  }

  private WhyAnswer verdictOn(WhySubject subject, View view) throws Failure {
    if (view.store().hangs()) {
      return inOutage(subject, view);
    }
    try {
      view.requireNoError();
      List<LeaseLine> leases = subject.leases(view);
      if (!noWait) {
        view.observeHostsOf(leases.stream());
      }
      boolean isGuest = subject.isGuest(view);
      if (isGuest || !leases.isEmpty() || subject.isPath() || !subject.isMissing()) {
        return of(subject, leases, isGuest, view);
      }
    } catch (Failure e) {
      WhyAnswer known = ofHost(subject, view);
      if (known.isOk()) {
        throw e;
      }
      return besideFailure(known, e);
    }
    return unknown(subject, view);
  }

  /**
   * Answers without the storage. The daemon still knows its own leases, and on which host each
   * guest was last.
   */
  private static WhyAnswer inOutage(WhySubject subject, View view) {
    String then =
        view.recordedGuests()
            .lastHost(subject.operand())
            .map(
                name -> "; %s was on host %s then".formatted(subject.guest(), Printable.line(name)))
            .orElse("");
    List<WhyAnswer> known = new ArrayList<>();
    known.add(WhyAnswer.warning(view.staleness().orElseThrow() + then, ""));
    known.addAll(uses(subject, view, _ -> true));
    WhyAnswer ofHost = ofHost(subject, view);
    return ofHost.isOk() ? WhyAnswer.worstFirst(known) : ofHost.and(known);
  }

  /** A line for each of the chosen {@linkplain WhySubject#users users} of the subject's disks. */
  private static List<WhyAnswer> uses(WhySubject subject, View view, Predicate<Holding> which) {
    List<WhyAnswer> lines = new ArrayList<>();
    for (LeaseLine lease : subject.leases(view)) {
      String disk = "disk " + Printable.line(lease.title());
      subject.users(lease, view).stream()
          .filter(which)
          .forEach(holding -> lines.add(WhyAnswer.ok(holding.use(disk, view), "")));
    }
    return lines;
  }

  private static WhyAnswer besideFailure(WhyAnswer known, Failure failure) {
    return known.and(List.of(WhyAnswer.warning(failure.firstLine(), "")));
  }

  /**
   * Answers for a name that has no definition, no lease and no file.
   *
   * @throws Failure unless this host knows something of that guest, or is in trouble itself
   */
  private static WhyAnswer unknown(WhySubject subject, View view) throws Failure {
    WhyAnswer known = ofHost(subject, view);
    Instant now = HostPorts.clock().wallTime();
    if (down(subject, view, now).isPresent()) {
      return known;
    }
    for (Report.Guest guest : view.report().guests()) {
      if (guest.name().equals(subject.operand()) && guest.localDisk().isPresent()) {
        String words =
            "guest %s is %s on host %s; %s"
                .formatted(guest.name(), GuestText.state(guest, now), guest.host(), guest.cause());
        WhyAnswer local = WhyAnswer.ok(Printable.line(words), "");
        return known.isAlarming() ? known.and(List.of(local)) : local;
      }
    }
    String where =
        view.directory().isDefault()
            ? "No run of this machine uses a disk of this name."
            : "No guest or disk of this name has a lease in %s."
                .formatted(view.directory().displayPath());
    Failure failure =
        new Failure(
            ExitCode.NO_INPUT,
            subject.guest() + " is not known\n" + where + " Give the path of its disk.");
    if (known.isAlarming() || stopped(subject, view, List.of(), now).isPresent()) {
      return besideFailure(known, failure);
    }
    throw failure;
  }

  /** The verdict: the most important reason, followed by the others. */
  private static WhyAnswer of(
      WhySubject subject, List<LeaseLine> leases, boolean isGuest, View view) throws Failure {
    Instant now = HostPorts.clock().wallTime();
    Optional<WhyAnswer> down = down(subject, view, now);
    Optional<Holding> running =
        leases.stream()
            .flatMap(lease -> view.holders(lease).stream())
            .filter(holding -> isGuest && holding.isGuest(subject.operand()))
            .filter(holding -> !holding.isUnresponsive())
            .findFirst();
    boolean isIdleGuest = isGuest && running.isEmpty();
    Optional<GuestRecord> lastRun = isIdleGuest ? subject.lastRun(view) : Optional.empty();
    Optional<WhyAnswer> refusal =
        isIdleGuest ? subject.outdated(lastRun, leases, now) : Optional.empty();
    // A guest that holds one of the leases is named below, together with its process.
    if (isIdleGuest
        && refusal.isEmpty()
        && leases.stream().allMatch(it -> view.holders(it).isEmpty())) {
      refusal = subject.foreignDisk(lastRun, view);
    }
    // If the guest runs, or its recorded state explains why it is down, then its leftover leases on
    // a host that is gone are no reason to advise a start.
    boolean isExplained = running.isPresent() || down.isPresent();
    Optional<WhyAnswer> bound =
        view.clusterReport().flatMap(it -> subject.boundElsewhere(lastRun, it.host().name()));
    boolean mayStart = isGuest && !isExplained && refusal.isEmpty() && bound.isEmpty();
    String start = mayStart ? start(subject, view) : "";
    WhyAnswer here = here(subject, view);
    List<WhyAnswer> reasons = new ArrayList<>();
    if (here.isAlarming()) {
      reasons.add(here);
    }
    for (LeaseLine lease : leases) {
      String disk = "disk " + Printable.line(lease.title());
      if (lease.fault().isPresent()) {
        reasons.add(unreadable(lease, isGuest ? disk : subject.description(), view));
      }
      if (!isGuest && view.state(lease) == LeaseState.KEPT) {
        reasons.add(
            WhyAnswer.warning(
                disk + " is used by nobody, but its lease was not released",
                "\"leasehold status --all\" says when other hosts can take it"));
      }
      for (Holding holding : view.holders(lease)) {
        boolean itself = isGuest && holding.isGuest(subject.operand());
        boolean isRival = !isGuest || subject.isBlockedBy(lease, holding.holder());
        if (itself ? !isExplained : isRival && running.isEmpty()) {
          reasons.add(holding.blockingVerdict(disk, start, view));
        }
      }
    }
    if (running.isPresent()) {
      // During a migration the guest has its disks on a second host.
      long hostId = running.get().holder().hostId();
      reasons.addAll(
          uses(subject, view, it -> it.holder().hostId() != hostId && !it.isUnresponsive()));

      String where = running.get().forDisplay().place(now, ZoneId.systemDefault());
      String state = isPaused(subject.operand(), view) ? " is paused, and has its disks" : " runs";
      return WhyAnswer.ok(subject.guest() + state + where, "").and(reasons);
    }
    if (!view.directory().isDefault() && subject.needsNewLease(leases)) {
      List<Problem> full = new CopyOnWriteArrayList<>();
      view.read(() -> view.directory().store().full().ifPresent(full::add));
      full.forEach(it -> reasons.add(WhyAnswer.critical(it.cause(), it.remedy())));
    }
    reasons.addAll(foreignLocks(subject, leases, view));
    down.ifPresent(reasons::addFirst);
    // For an HA guest that is down, the recorded state already says that it depends on one host.
    bound
        .filter(_ -> down.isEmpty() || !view.recordedGuests().hasHa(subject.operand()))
        .ifPresent(reasons::addFirst);
    refusal.ifPresent(reasons::addFirst);
    Optional<WhyAnswer> stopped = stopped(subject, view, leases, now);
    String lastHost = WhySubject.lastHost(lastRun, now);
    if (!reasons.isEmpty()) {
      if (!lastHost.isEmpty() && down.isEmpty() && uses(subject, view, _ -> true).isEmpty()) {
        reasons.add(WhyAnswer.ok(subject.guest() + " holds no lease" + lastHost, ""));
      }
      stopped.map(past -> WhyAnswer.ok(past.words(), "")).ifPresent(reasons::add);
      return WhyAnswer.worstFirst(reasons);
    }
    if (stopped.isPresent()) {
      return WhyAnswer.ok(stopped.get().words(), stopped.get().remedy().orElse(""));
    }
    if (isGuest) {
      return WhyAnswer.ok(subject.guest() + " can start: its disks are free" + lastHost, start)
          .and(here.isOk() ? List.of() : List.of(here));
    }
    if (!leases.isEmpty()) {
      return WhyAnswer.ok(subject.description() + " is free", "");
    }
    String state = subject.isMissing() ? " does not exist here, and " : " is free: ";
    return WhyAnswer.ok(subject.description() + state + subject.nobody(), "");
  }

  /** A verdict for each disk that has or may have a file lock although nobody holds its lease. */
  private static List<WhyAnswer> foreignLocks(
      WhySubject subject, List<LeaseLine> leases, View view) {
    List<String> held =
        leases.stream()
            .filter(it -> it.fault().isPresent() || !view.holders(it).isEmpty())
            .map(LeaseLine::name)
            .toList();
    return subject.exclusiveFiles(leases).stream()
        .filter(disk -> Collections.disjoint(held, subject.leasesOf(disk)))
        .flatMap(disk -> foreignLock(disk).stream())
        .toList();
  }

  private static Optional<WhyAnswer> foreignLock(String disk) {
    Optional<Boolean> isLocked =
        TimedFileAccess.call(() -> Optional.of(ImageProbe.isLocked(disk)), Optional.empty());
    if (isLocked.isEmpty()) {
      return Optional.of(
          WhyAnswer.unknown(
              "NOT KNOWN: whether disk %s has a file lock: its storage does not answer"
                  .formatted(Printable.line(disk)),
              "check that storage"));
    }
    if (!isLocked.get()) {
      return Optional.empty();
    }
    return Optional.of(
        WhyAnswer.critical(
            "disk %s has a file lock of a program without a lease, so QEMU cannot write to it"
                .formatted(Printable.line(disk)),
            "end that program, which \"lslocks\" names on its host. If no host has one, the"
                + " file server has kept the lock: reboot the host that used the disk last"));
  }

  /**
   * Whether a guest that has its leases is paused. The leases do not show that, so for a guest of
   * another host it is known only in a cluster.
   */
  private static boolean isPaused(String guest, View view) {
    return GuestFiles.of(guest)
        .filter(_ -> view.report().guestsHere().contains(guest))
        .map(here -> here.status().isPaused())
        .orElseGet(() -> view.recordedGuests().isPaused(guest));
  }

  /** The verdict for a lease whose file cannot be read, so that its holder is unknown. */
  private static WhyAnswer unreadable(LeaseLine lease, String disk, View view) {
    String fault = Printable.line(lease.fault().orElseThrow());
    return WhyAnswer.unknown(
        "NOT KNOWN: who has %s: its lease file cannot be used: %s".formatted(disk, fault),
        "look at " + Printable.line(view.directory().leasePath(lease.name())) + " and its storage");
  }

  /** The verdict from what is known without reading the lease directory. */
  private static WhyAnswer ofHost(WhySubject subject, View view) {
    Instant now = HostPorts.clock().wallTime();
    WhyAnswer here = here(subject, view);
    Optional<WhyAnswer> stopped = stopped(subject, view, List.of(), now);
    Optional<WhyAnswer> down = down(subject, view, now);
    if (down.isPresent()) {
      return down.get().and(here.isAlarming() ? List.of(here) : List.of());
    }
    return here.isOk() && stopped.isPresent()
        ? stopped.get()
        : here.and(stopped.stream().map(past -> WhyAnswer.warning(past.words(), "")).toList());
  }

  /**
   * Says why this host has stopped the guest, unless it has ended and run elsewhere since.
   *
   * @param leases all leases that the guest ever had, as far as they can be read
   */
  private static Optional<WhyAnswer> stopped(
      WhySubject subject, View view, List<LeaseLine> leases, Instant now) {
    if (view.report().guestsHere().contains(subject.operand())) {
      return Optional.empty();
    }
    return view.report().losses().reversed().stream()
        .filter(loss -> loss.holder().guest() && loss.holder().name().equals(subject.operand()))
        .findFirst()
        // A guest that has not ended may still write here, wherever else it runs.
        .filter(loss -> loss.outcome() != StopOutcome.ENDED || !hasRunSince(loss, leases))
        .map(loss -> stopped(subject, view, loss, now));
  }

  private static boolean hasRunSince(Loss loss, List<LeaseLine> leases) {
    return leases.stream()
        .flatMap(lease -> lease.lastNoteOf(loss.holder().name()).stream())
        .anyMatch(note -> note.acquiredAt() >= loss.at().getEpochSecond());
  }

  private static WhyAnswer stopped(WhySubject subject, View view, Loss loss, Instant now) {
    String since = ClockTime.of(loss.at(), now) + ": " + loss.why();
    String guest = subject.guest();
    return switch (loss.outcome()) {
      case RUNS ->
          WhyAnswer.critical(
              guest + " STILL RUNS, and its leases are lost since " + since,
              "do not start it on another host before it has ended");
      case PAUSED ->
          WhyAnswer.warning(
              guest + " is paused since " + since,
              HostStanding.endPaused(Printable.line(subject.operand())));
      case ENDED -> WhyAnswer.warning(guest + " was stopped at " + since, start(subject, view));
    };
  }

  private static String start(WhySubject guest, View view) {
    String name = guest.operand();
    return start(name, guest.isDefinedGuest(), view.recordedGuests().isKnown(name));
  }

  /**
   * The advice on how to start a guest.
   *
   * @param isDefined whether libvirt has the guest's definition on this host
   * @param isRecorded whether the cluster keeps its definition
   */
  static String start(String guest, boolean isDefined, boolean isRecorded) {
    String name = ShellWord.of(Printable.line(guest));
    if (isDefined) {
      return "start it: virsh start " + name;
    }
    return isRecorded
        ? StartAdvice.onAnyHost(Printable.line(guest))
        : "start it on a host where it is defined";
  }
}
