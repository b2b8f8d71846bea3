// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.verdict.StatusVerdict;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code leasehold who DISK}: shows who holds a disk, or where a guest runs. */
@Command(
    name = "who",
    header = "show who holds a disk, or where a guest runs",
    description =
        """
        Shows who holds the lease of DISK, which is the path of a disk or of a lease
        file; or where the guest of that name runs. Exits with 0 if somebody holds it,
        with 1 if nobody does. The command changes nothing.
        """,
    footer =
        """
          leasehold who vm.qcow2
              Says which process on which host uses vm.qcow2.
          leasehold who web1
              Says on which host guest web1 runs.
        """)
public final class WhoCommand extends Subcommand {

  @Option(names = "--lease-dir", paramLabel = "DIR", description = LeaseDirectories.OPTION_HELP)
  Optional<String> leaseDir = Optional.empty();

  @Option(names = "--no-wait", description = ViewOptions.NO_WAIT)
  boolean noWait;

  @Option(names = "--json", description = JSON_HELP)
  boolean json;

  @Parameters(index = "0", paramLabel = Subject.OPERAND)
  String operand = "";

  /** The output and the exit code of the command. */
  private record Answer(ExitCode code, String text, List<ViewJson.Lease> leases) {
    Answer(ExitCode code, String text) {
      this(code, text, List.of());
    }
  }

  @Override
  public int run(Terminal terminal) throws Failure {
    Answer answer =
        Subject.ask(
            operand,
            leaseDir,
            subject -> inAllStores(subject, terminal),
            told -> told.code() != ExitCode.NO);
    if (json) {
      terminal.print(answer.text());
    } else {
      terminal.printWrapped(answer.text());
    }
    return answer.code().number();
  }

  private Answer inAllStores(Subject asked, Terminal terminal) throws Failure {
    Optional<StatusVerdict> local =
        asked
            .local()
            .filter(
                it ->
                    asked.isDefinedGuest()
                        ? it.claim() == StatusVerdict.Claim.GUEST_RUNS
                        : !it.isOk());
    if (local.isPresent()) {
      String directory = asked.directory().path();
      Object fields =
          asked.isDefinedGuest()
              ? new ViewJson.WhoGuest(directory, asked.operand(), List.of(), "local")
              : new ViewJson.WhoDisk(
                  directory,
                  new ViewJson.Lease(
                      asked.lease(), asked.disk(), "local", List.of(), Optional.empty()));
      return new Answer(ExitCode.OK, json ? Json.indented(fields) : local.get().message() + "\n");
    }
    View first = asked.search(terminal);
    List<Failure> unread = new ArrayList<>();
    List<Answer> answers = new ArrayList<>();
    for (Subject subject : asked.inStores(first, unread::add)) {
      View view = subject.equals(asked) ? first : first.in(subject.directory());
      answers.add(answer(subject, view));
    }
    List<Answer> held = answers.stream().filter(one -> one.code() == ExitCode.OK).toList();
    if (held.isEmpty() && !unread.isEmpty()) {
      throw unread.getFirst();
    }
    unread.forEach(why -> terminal.printError(why.firstLine()));
    if (held.size() < 2) {
      return held.isEmpty() ? answers.getFirst() : held.getFirst();
    }
    return new Answer(
        ExitCode.OK,
        json
            ? json(asked, held.stream().flatMap(one -> one.leases().stream()).toList())
            : held.stream()
                .flatMap(one -> one.text().lines())
                .distinct()
                .collect(Collectors.joining("\n", "", "\n")));
  }

  private Answer answer(Subject subject, View view) throws Failure {
    if (view.store().hangs()) {
      return inOutage(subject, view);
    }
    view.requireNoError();
    List<LeaseLine> guests = subject.ofGuest(view);
    Optional<LeaseLine> lease = view.lease(subject.lease());
    if (!noWait) {
      view.observeHostsOf(Stream.concat(guests.stream(), lease.stream()));
    }
    Answer answer = guests.isEmpty() ? disk(subject, lease, view) : guest(subject, guests, view);
    // A guest on this host may use the disk without a lease, or its writes may still land.
    StatusVerdict here = view.report().own();
    return !json && here.level() == StatusVerdict.Level.CRITICAL
        ? new Answer(answer.code(), answer.text() + here.lines())
        : answer;
  }

  /**
   * Answers without the storage. The daemon still knows its own leases, and on which host each
   * guest was last. That knowledge is never enough to call a disk free.
   */
  private Answer inOutage(Subject subject, View view) throws Failure {
    List<LeaseLine> ofGuest = subject.ofGuest(view);
    Optional<LeaseLine> lease = view.lease(subject.lease());
    boolean isDiskHeld = lease.filter(it -> !view.holders(it).isEmpty()).isPresent();
    if (isDiskHeld || !heldBy(subject, ofGuest, view).isEmpty()) {
      Answer here = isDiskHeld ? disk(subject, lease, view) : guest(subject, ofGuest, view);
      String stale = StatusText.notCurrent(view.staleness());
      return json ? here : new Answer(here.code(), here.text() + stale);
    }
    throw new Failure(
        ExitCode.IO_ERROR,
        "it is not known who has %s, because %s%s"
            .formatted(
                Printable.line(subject.operand()),
                view.staleness().orElseThrow(),
                view.recordedGuests()
                    .lastHost(subject.operand())
                    .map(name -> "\nThe guest was on host " + Printable.line(name) + " then.")
                    .orElse("")));
  }

  private static List<LeaseLine> heldBy(Subject guest, List<LeaseLine> leases, View view) {
    return leases.stream()
        .filter(lease -> view.holders(lease).stream().anyMatch(it -> it.isGuest(guest.operand())))
        .toList();
  }

  /** The answer for a guest, which lists each disk that it holds. */
  private Answer guest(Subject subject, List<LeaseLine> leases, View view) throws Failure {
    List<LeaseLine> held = heldBy(subject, leases, view);
    ExitCode code = held.isEmpty() ? ExitCode.NO : ExitCode.OK;
    if (json) {
      List<ViewJson.Lease> all = held.stream().map(lease -> ViewJson.lease(lease, view)).toList();
      return new Answer(code, json(subject, all), all);
    }
    return new Answer(
        code,
        held.isEmpty()
            ? idle(subject, view)
            : held.stream()
                .map(lease -> holders("disk " + Printable.line(lease.title()), lease, view))
                .collect(Collectors.joining()));
  }

  private static String json(Subject guest, List<ViewJson.Lease> leases) {
    return Json.indented(
        new ViewJson.WhoGuest(guest.directory().path(), guest.operand(), leases, ""));
  }

  private static String idle(Subject subject, View view) throws Failure {
    String guest = Printable.line(subject.operand());
    return "guest %s has no disk in use%s; \"leasehold why %s\" says why%n"
        .formatted(guest, subject.home(view, HostPorts.clock().wallTime()), ShellWord.of(guest));
  }

  private Answer disk(Subject subject, Optional<LeaseLine> lease, View view) throws Failure {
    ExitCode code =
        switch (lease.map(view::state).orElse(LeaseState.FREE)) {
          case EXCLUSIVE, SHARED -> ExitCode.OK;
          case FREE, KEPT, CLEARED -> ExitCode.NO;
          case DAMAGED -> ExitCode.BAD_DATA;
        };
    return new Answer(code, json ? json(subject, lease, view) : text(subject, lease, view));
  }

  private static String json(Subject subject, Optional<LeaseLine> lease, View view) {
    LeaseLine line = lease.orElse(new LeaseLine(subject.lease(), Optional.empty(), List.of()));
    ViewJson.Lease content = ViewJson.lease(subject.disk().map(line::withDisk).orElse(line), view);
    return Json.indented(new ViewJson.WhoDisk(subject.directory().path(), content));
  }

  private static String text(Subject subject, Optional<LeaseLine> lease, View view) throws Failure {
    String what = subject.description();
    if (lease.isEmpty()) {
      String name = Printable.line(subject.operand());
      if (!subject.isMissing()) {
        return what + " is free: " + subject.nobody() + "\n";
      }
      return subject.isPath()
          ? what + " does not exist here, and " + subject.nobody() + "\n"
          : subject.isDefinedGuest()
              ? idle(subject, view)
              : "no guest and no disk here is called " + name + ": " + subject.nobody() + "\n";
    }
    return switch (view.state(lease.get())) {
      case FREE -> what + " is free\n";
      case KEPT -> what + " is used by nobody, and not free yet\n";
      case CLEARED -> what + " is free: its lease was taken away\n";
      case DAMAGED ->
          "%s has a lease file that cannot be used: %s%n"
              .formatted(what, Printable.line(lease.get().fault().orElse("")));
      case EXCLUSIVE, SHARED -> holders(what, lease.get(), view);
    };
  }

  private static String holders(String subject, LeaseLine lease, View view) {
    return view.holders(lease).stream()
        .map(holding -> holding.use(subject, view) + "\n")
        .collect(Collectors.joining());
  }
}
