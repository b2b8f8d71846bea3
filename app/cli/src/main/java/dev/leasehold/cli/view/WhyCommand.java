// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.ClockTime;
import dev.leasehold.console.Command;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.args.Arguments;
import dev.leasehold.console.args.CommandSpec;
import dev.leasehold.console.args.Option;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.hostdaemon.DaemonAnswer;
import dev.leasehold.console.report.Problem;
import dev.leasehold.console.report.Problem.Field;
import dev.leasehold.console.report.ProblemKind;
import dev.leasehold.console.report.ProblemText;
import dev.leasehold.daemon.journal.LossReport;
import dev.leasehold.daemon.verdict.HostStanding;
import dev.leasehold.daemon.verdict.SeenHost;
import dev.leasehold.daemon.verdict.StatusVerdict;
import dev.leasehold.daemon.verdict.StopOutcome;
import dev.leasehold.ondisk.ShellWord;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** {@code leasehold why GUEST}: explains why a guest does not start, or why it was stopped. */
public final class WhyCommand implements Command {

  @Override
  public CommandSpec spec() {
    return CommandSpec.of("why", "explain why a guest does not start, or why it was stopped")
        .described(
            "Explains what keeps GUEST from starting on this host: a problem of this host, or"
                + " another holder of its disks. It also says whether the guest was stopped here"
                + " because its leases were lost. The disks are taken from the guest's definition"
                + " on this host, or else from the leases that it has had. DISK is a path, as for"
                + " \"leasehold who\".",
            "The exit code is 0 if the guest can start, and 1 if it cannot, or if you must check"
                + " something first. The command changes nothing.")
        .with(LeaseDirectories.LOOK_OPTION, ViewOptions.NO_WAIT, Option.JSON)
        .taking(Subject.OPERAND)
        .example("leasehold why web1", "Says why guest web1 does not run, and what to do.");
  }

  @Override
  public int run(Arguments arguments, Terminal terminal) throws Failure {
    StatusVerdict answer =
        Subject.ask(
            arguments, subject -> inAllPlaces(subject, arguments, terminal), one -> !one.isOk());
    if (arguments.flag("json")) {
      terminal.print(answer.json());
    } else {
      terminal.tell(answer.lines());
    }
    return (answer.isOk() ? ExitCode.OK : ExitCode.NO).number();
  }

  /** The worst verdict of all stores. A store that shows the guest as running takes precedence. */
  private static StatusVerdict inAllPlaces(Subject asked, Arguments arguments, Terminal terminal)
      throws Failure {
    LocalHost first = LocalHost.ask(asked.directory());
    List<Failure> unread = new ArrayList<>();
    List<StatusVerdict> all = new ArrayList<>();
    for (Subject subject : asked.inStores(first, terminal, unread::add)) {
      LocalHost host = subject.equals(asked) ? first : LocalHost.ask(subject.directory());
      try {
        all.add(looked(subject, host, arguments, terminal));
      } catch (Failure e) {
        if (unread.isEmpty()) {
          throw e;
        }
        all.add(ofHost(subject, host)); // the daemon may know the answer without the storage
      }
    }
    Optional<StatusVerdict> runs =
        all.stream().filter(one -> one.claim() == StatusVerdict.Claim.GUEST_RUNS).findFirst();
    if (runs.isPresent() || (all.size() == 1 && unread.isEmpty())) {
      return runs.orElse(all.getFirst());
    }
    for (Failure why : unread) {
      all.add(StatusVerdict.unknown("NOT KNOWN: " + why.firstLine(), "check that storage"));
    }
    List<StatusVerdict> reasons =
        all.stream()
            .filter(one -> !one.isOk())
            .flatMap(one -> Stream.concat(Stream.of(one.with(List.of())), one.also().stream()))
            .distinct()
            .toList();
    return reasons.isEmpty() ? all.getFirst() : StatusVerdict.worstFirst(reasons);
  }

  private static StatusVerdict looked(
      Subject subject, LocalHost host, Arguments arguments, Terminal terminal) throws Failure {
    if (host.storageHangs()) {
      return ofHost(subject, host);
    }
    try (View view = View.open(host, terminal)) {
      List<LeaseLine> guests = subject.ofGuest(view);
      List<LeaseLine> leases =
          guests.isEmpty() ? view.lease(subject.lease()).stream().toList() : guests;
      if (!arguments.flag("no-wait")) {
        view.observeHostsOf(leases.stream());
      }
      return of(subject, leases, !guests.isEmpty() || subject.isDefinedGuest(), view);
    } catch (Failure e) {
      StatusVerdict known = ofHost(subject, host);
      if (known.isOk()) {
        throw e;
      }
      List<StatusVerdict> all = new ArrayList<>(known.also());
      all.add(StatusVerdict.warning(e.firstLine(), ""));
      return known.with(all);
    }
  }

  /** The verdict in one store: the most important reason, followed by the others. */
  private static StatusVerdict of(
      Subject subject, List<LeaseLine> leases, boolean isGuest, View view) throws Failure {
    Optional<StatusVerdict> down = down(subject.operand(), view.host().daemon());
    if (down.isEmpty()
        && leases.isEmpty()
        && !isGuest
        && !subject.isPath()
        && subject.isMissing()) {
      String where =
          view.directory().isDefault()
              ? "No run of this machine uses a disk of this name."
              : "No lease in %s is, or was, that of a guest or disk of this name."
                  .formatted(view.directory().shown());
      throw new Failure(
          ExitCode.NO_INPUT,
          subject.guest() + " is not known\n" + where + " Give the path of its disk.");
    }
    Instant now = HostPorts.clock().wallTime();
    Optional<StatusVerdict> newer = isGuest ? subject.outdated(leases, now) : Optional.empty();
    String start = isGuest && newer.isEmpty() ? start(subject) : "";
    StatusVerdict here = HostVerdict.of(view.host());
    List<StatusVerdict> reasons = new ArrayList<>();
    if (here.isAlarming()) {
      reasons.add(here);
    }
    for (LeaseLine lease : leases) {
      String disk = "disk " + Printable.line(lease.title());
      if (lease.fault().isPresent()) {
        reasons.add(unreadable(lease, isGuest ? disk : subject.words(), view));
      }
      for (Holding holding : view.holders(lease)) {
        boolean itself = isGuest && holding.isGuest(subject.operand());
        if (itself && holding.host().filter(SeenHost::isSilent).isEmpty()) {
          String where = holding.inWords().place(now, ZoneId.systemDefault());
          return StatusVerdict.ok(subject.guest() + " runs" + where, "")
              .claiming(StatusVerdict.Claim.GUEST_RUNS)
              .with(reasons);
        }
        if (!isGuest || itself || subject.isKeptOut(lease, holding.holder())) {
          reasons.add(holding.inTheWay(disk, start, view));
        }
      }
    }
    if (!view.directory().isDefault() && subject.needsNewLease(leases)) {
      view.directory()
          .store()
          .full()
          .ifPresent(full -> reasons.add(StatusVerdict.critical(full.words(), full.remedy())));
      for (Holding guard : view.stuckGuard()) {
        String index = guard.use("the index of " + view.directory().shown(), view);
        reasons.add(
            StatusVerdict.critical(
                "a start would time out, because no lease can be created: " + index,
                "see whether a \"leasehold cleanup\" is stopped there"));
      }
    }
    down.ifPresent(reasons::addFirst);
    newer.ifPresent(reasons::addFirst);
    Optional<StatusVerdict> stopped = stopped(subject, view.host(), leases, now);
    if (!reasons.isEmpty()) {
      stopped.map(past -> StatusVerdict.ok(past.words(), "")).ifPresent(reasons::add);
      return StatusVerdict.worstFirst(reasons);
    }
    if (stopped.isPresent()) {
      return StatusVerdict.ok(stopped.get().words(), stopped.get().remedy());
    }
    if (isGuest) {
      return StatusVerdict.ok(
              subject.guest() + " can start: its disks are free" + subject.home(now), start)
          .with(here.isOk() ? List.of() : List.of(here));
    }
    return StatusVerdict.ok(
        subject.words() + (leases.isEmpty() ? " can be used: " + subject.nobody() : " is free"),
        "");
  }

  /** Why failover has not restarted the guest, if the daemon reports it as down. */
  static Optional<StatusVerdict> down(String guest, DaemonAnswer daemon) {
    List<Problem> problems =
        daemon.problems(ProblemKind.GUEST_DOWN).stream()
            .filter(problem -> problem.get(Field.GUEST).equals(guest))
            .toList();
    return ProblemText.lines(problems).stream()
        .map(line -> StatusVerdict.critical(line.sentence(), ""))
        .findFirst();
  }

  /** The verdict for a lease whose file cannot be read, so that its holder is unknown. */
  private static StatusVerdict unreadable(LeaseLine lease, String disk, View view) {
    String fault = Printable.line(lease.fault().orElseThrow());
    return StatusVerdict.unknown(
        "NOT KNOWN: who has %s: its lease file cannot be used: %s".formatted(disk, fault),
        "look at " + Printable.line(view.directory().leasePath(lease.name())) + " and its storage");
  }

  /** The verdict from what is known without reading the lease directory. */
  private static StatusVerdict ofHost(Subject subject, LocalHost host) {
    Instant now = HostPorts.clock().wallTime();
    StatusVerdict here = HostVerdict.of(host);
    Optional<StatusVerdict> stopped = stopped(subject, host, List.of(), now);
    Optional<StatusVerdict> down = down(subject.operand(), host.daemon());
    if (down.isPresent()) {
      return down.get().with(here.isAlarming() ? List.of(here.with(List.of())) : List.of());
    }
    return here.isOk() && stopped.isPresent()
        ? stopped.get()
        : here.with(stopped.stream().map(past -> StatusVerdict.warning(past.words(), "")).toList());
  }

  /**
   * Says why this host has stopped the guest, unless it has ended and run elsewhere since.
   *
   * @param leases all leases that the guest ever had, as far as they can be read
   */
  private static Optional<StatusVerdict> stopped(
      Subject subject, LocalHost host, List<LeaseLine> leases, Instant now) {
    if (host.runs(subject.operand())) {
      return Optional.empty();
    }
    for (LossReport loss : host.losses().reversed()) {
      for (LossReport.Stopped holder : loss.holders()) {
        if (holder.label().guest() && holder.label().name().equals(subject.operand())) {
          StopOutcome fate = host.outcome(holder);
          // A guest that has not ended may still write here, wherever else it runs.
          boolean isOver =
              fate == StopOutcome.ENDED
                  && leases.stream()
                      .flatMap(lease -> lease.lastNoteOf(subject.operand()).stream())
                      .anyMatch(note -> note.acquiredAt() >= loss.at().getEpochSecond());
          String since = ClockTime.of(loss.at(), now) + ": " + loss.why();
          return isOver ? Optional.empty() : Optional.of(stopped(subject, fate, since));
        }
      }
    }
    return Optional.empty();
  }

  private static StatusVerdict stopped(Subject subject, StopOutcome fate, String since) {
    String guest = subject.guest();
    return switch (fate) {
      case RUNS ->
          StatusVerdict.critical(
              guest + " STILL RUNS, and its leases are lost since " + since,
              "do not start it on another host before it has ended");
      case PAUSED ->
          StatusVerdict.warning(
              guest + " is paused since " + since,
              HostStanding.resume(true, Printable.line(subject.operand())));
      case ENDED -> StatusVerdict.warning(guest + " was stopped at " + since, start(subject));
    };
  }

  private static String start(Subject guest) {
    return "start it: virsh start " + ShellWord.of(Printable.line(guest.operand()));
  }
}
