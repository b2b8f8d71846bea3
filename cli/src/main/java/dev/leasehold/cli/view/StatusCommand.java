// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.cli.local.DaemonInquiry;
import dev.leasehold.cli.local.Reports;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Program;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.libvirt.check.ConfinementCheck;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.status.Detail;
import dev.leasehold.report.status.Headline;
import dev.leasehold.report.status.LeaseQuery;
import dev.leasehold.report.status.LeaseRow;
import dev.leasehold.report.status.MonitorLine;
import dev.leasehold.report.status.StatusDocument;
import dev.leasehold.storage.Reason;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import tools.jackson.databind.node.ObjectNode;

/** {@code leasehold status}: shows whether all guests run, and the problems, hosts and guests. */
@Command(
    name = "status",
    header = "show whether all guests run, and what is wrong",
    description =
        """
        The first line says whether all guests run, and whether any one host may
        fail. With only locks, it says whether this host's guests are protected.
        Below it are the problems with their remedies, the hosts and the guests. A host
        is alive while it writes heartbeats, unresponsive when they are overdue, and
        down when its leases have expired. The command changes nothing.

        If this host's daemon does not answer, the command says only that, and what it
        means for the guests. For a --lease-dir that the daemon does not use, it lists
        the hosts and the leases.

        The exit code is 1 if guests are down or not protected, or if this host is not
        ready, and else 0. With --monitor there is one line, and the codes are those of
        Nagios: 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN.
        """,
    footer =
        """
          leasehold status
              Shows the problems, the hosts and the guests of the cluster.
          leasehold status --monitor
              The same in one line, as a check of Nagios.
          leasehold status --lease-dir /mnt/share/leases --json
              The hosts and leases of a shared directory, for a program to read.
        """)
public final class StatusCommand extends Subcommand {

  static final String NO_WAIT =
      "Answer at once, without watching heartbeats. The state of another host is then known"
          + " only if this host's daemon has seen it. Without this option the hosts are watched"
          + " until each has renewed its lease or has had the time for it: up to 46 s with the"
          + " usual io timeout.";

  @Option(names = "--lease-dir", paramLabel = "DIR", description = LeaseDirectories.OPTION_HELP)
  Optional<String> leaseDir = Optional.empty();

  @Option(
      names = "--all",
      description = "Also show stopped guests, all leases, host ids and process ids.")
  boolean all;

  @Option(names = "--no-wait", description = NO_WAIT)
  boolean noWait;

  @Option(
      names = "--wait",
      description =
          "Watch the heartbeats even if the first line is an alarm. Without this option an alarm is"
              + " shown at once.")
  boolean waitInAlarm;

  @Option(
      names = "--monitor",
      description = "Print one line for a monitoring system, without waiting.")
  boolean monitor;

  @Option(names = "--json", description = JSON_HELP)
  boolean json;

  @Override
  public int run(Terminal terminal) throws Failure {
    if (waitInAlarm && (noWait || monitor)) {
      throw new UsageException("--wait contradicts --no-wait and --monitor; give only one of them");
    }
    LeaseDirectory directory = LeaseDirectories.toInspect(leaseDir, DaemonInquiry::uses);
    if (monitor) {
      // A View scans the records of runs. Any user can make that scan fail, and so hide an alarm.
      Reports reports = Reports.forStatus(directory);
      StatusDocument report = reports.ask(Detail.VERDICT, LeaseQuery.NOTHING).report();
      return print(terminal, MonitorLine.of(report));
    }
    Detail detail = all || json ? Detail.ALL_LEASES : Detail.STATUS;
    View view = View.of(Reports.forStatus(directory), detail, LeaseQuery.NOTHING, terminal);
    boolean isUrgent = !waitInAlarm && view.report().verdict().level().isAlarming();
    if (!noWait && !isUrgent && watchHosts(view)) {
      view = view.again(detail, LeaseQuery.NOTHING);
    }
    if (view.store().here().isEmpty()
        && view.report().problems().stream()
            .allMatch(it -> it.kind() == ProblemKind.STORE_UNREADABLE)) {
      // This host does not use the directory, so only the error is of interest.
      view.requireNoError();
    }
    if (json) {
      // The view adds the disks of this machine's runs, which no daemon knows.
      ObjectNode document = (ObjectNode) Json.tree(view.report());
      document.set("leases", Json.tree(LeaseRow.of(view.leases(all), view.hosts())));
      terminal.print(Json.indented(document));
    } else {
      terminal.printWrapped(StatusText.of(view, all));
      if (isUrgent && view.fault().isEmpty() && view.hosts().stream().anyMatch(View::needsWatch)) {
        terminal.printWrapped("\nSome hosts were not watched; --wait finds out their states.\n");
      }
      for (Problem risk : risks(view)) {
        terminal.printWrapped(
            "\nSecurity: %s; %s.\n".formatted(Printable.line(risk.cause()), risk.remedy()));
      }
    }
    view.requireNoError();
    return (view.report().verdict().isSuccess() ? ExitCode.OK : ExitCode.NO).number();
  }

  /**
   * Waits until it is known of each host whether it is alive, and returns whether any wait was
   * needed.
   */
  private static boolean watchHosts(View view) {
    try {
      return view.observe(_ -> true);
    } catch (Failure e) {
      return true; // The next report has this fault.
    }
  }

  private static int print(Terminal terminal, MonitorLine line) {
    terminal.print(line.text() + "\n");
    return line.exitCode();
  }

  /** Whether a command line is that of a monitoring system. */
  public static boolean isMonitor(List<String> args) {
    return !args.isEmpty() && args.getFirst().equals("status") && args.contains("--monitor");
  }

  /**
   * Runs {@code body} and turns any error into the code UNKNOWN, because a monitoring system knows
   * only its own exit codes.
   */
  public static int monitored(Terminal terminal, Program.Body body) {
    try {
      return body.run();
    } catch (Failure e) {
      return notKnown(terminal, e.message());
    } catch (RuntimeException | Error e) {
      return notKnown(terminal, Reason.of(e));
    }
  }

  private static int notKnown(Terminal terminal, String why) {
    return print(
        terminal, MonitorLine.of(Headline.Level.UNKNOWN, "NOT KNOWN: " + ProblemText.oneLine(why)));
  }

  /**
   * Returns the precautions of SECURITY.md that a host of guests lacks. They do not change the
   * headline, which is about accidents.
   */
  private static List<Problem> risks(View view) {
    Path root = Path.of("/");
    if (view.store().here().isEmpty() || !Files.exists(ConfigFiles.LIBVIRT.resolve("qemu.conf"))) {
      return List.of();
    }
    return ConfinementCheck.of(root).stream().toList();
  }
}
