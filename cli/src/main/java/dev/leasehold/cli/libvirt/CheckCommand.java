// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cli.cluster.AcceptedRisks;
import dev.leasehold.cli.cluster.Configuration;
import dev.leasehold.cli.local.LocalHost;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.Finding;
import dev.leasehold.cluster.fault.Finding.Level;
import dev.leasehold.cluster.fault.Finding.Topic;
import dev.leasehold.cluster.fault.Obstacle;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.libvirt.check.ConfinementCheck;
import dev.leasehold.libvirt.check.Doctor;
import dev.leasehold.libvirt.check.HostEnvironment;
import dev.leasehold.libvirt.check.OutageCheck;
import dev.leasehold.libvirt.check.SecretsCheck;
import dev.leasehold.libvirt.check.SwitchCheck;
import dev.leasehold.libvirt.check.SymbolicLinkCheck;
import dev.leasehold.linux.HostName;
import dev.leasehold.report.OutageText;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonInquiry;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonSpace.Health;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import dev.leasehold.report.json.Json;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code leasehold check}: checks the setup of this host, and whether its guests can fail over. */
@Command(
    name = "check",
    header = "check this host's setup, and whether its guests can fail over",
    description =
        """
        Checks the configuration, the lease directory, the lockspace and this host's
        id in it, the watchdog, and whether libvirt asks for leases and a daemon
        answers. It prints each problem with what to do about it. Run it as root on
        every host.

        The command changes nothing. It only creates and removes one small file in the
        lease directory.

        The exit code is 0 if no risk of split brain (two hosts writing to one disk)
        was found, else 78. Warnings do not count.
        """,
    footer =
        """
          leasehold check
              Checks this host.
          leasehold check --quiet --accept watchdog
              Prints only the problems, on hosts that are meant to have no watchdog.
        """)
public final class CheckCommand extends Subcommand {

  @Option(names = "--lease-dir", paramLabel = "DIR", description = Configuration.LEASE_DIR_HELP)
  Optional<String> leaseDir = Optional.empty();

  @Mixin final Configuration configuration = new Configuration();

  @Mixin final AcceptedRisks risks = new AcceptedRisks();

  @Option(names = "--quiet", description = "Print only the problems.")
  boolean quiet;

  @Option(names = "--json", description = JSON_HELP)
  boolean json;

  @Override
  public int run(Terminal terminal) throws Failure {
    Set<Topic> accepted = risks.topics();
    ConfigFiles files = configuration.read();
    terminal.progress("checking this host");
    String directory = Configuration.directory(leaseDir, files);
    LeaseDirectory leases = new LeaseDirectory(directory, LeaseDirectory.Origin.DAEMON);
    HostEnvironment host =
        HostEnvironment.here(
            StateDirectory.path(), HostPorts.storage(), HostName.current(), () -> hostId(leases));
    List<Finding> found = Doctor.examine(host, files, directory);
    List<Finding> findings = endangered(leases, found);
    findings.addAll(found);
    ConfinementCheck.of(host.root()).ifPresent(findings::add);
    findings.addAll(SecretsCheck.of(files));
    SecretsCheck.ofPrivateFile(configuration.file()).ifPresent(findings::add);
    if (files.config().restarts().isOn() || survivesOutages(leases)) {
      findings.addAll(SymbolicLinkCheck.of(host.root(), directory));
    }
    findings.addAll(FailoverInquiry.check(leases, files.config(), terminal));
    findings.addAll(outages(leases, files.config(), host));
    findings.replaceAll(one -> accepted.contains(one.topic()) ? one.accepted() : one);
    terminal.endProgress();
    if (json) {
      terminal.print(Json.indented(json(findings)));
    } else {
      report(findings, quiet, terminal);
    }
    return (count(findings, Level.UNSAFE) == 0 ? ExitCode.OK : ExitCode.BAD_CONFIGURATION).number();
  }

  private static boolean survivesOutages(LeaseDirectory leases) {
    return DaemonInquiry.ask(leases, System.getenv())
        .reportIfAnswered()
        .flatMap(DaemonReport::report)
        .stream()
        .flatMap(report -> report.outages().stream())
        .anyMatch(Report.Outage::hasLeaseholdFormat);
  }

  /**
   * Whether the guests would survive an outage of the lease store, as this host's daemon sees it.
   */
  private static List<Finding> outages(
      LeaseDirectory leases, LeaseholdConfig config, HostEnvironment host) {
    Optional<Report> report =
        DaemonInquiry.ask(leases, System.getenv()).reportIfAnswered().flatMap(DaemonReport::report);
    List<Report.Outage> outages = report.map(Report::outages).orElse(List.of());
    List<Finding> found = new ArrayList<>();
    for (Report.Outage outage : outages) {
      // sanlock's format is no fault by itself, because a site with hosts that run sanlock has to
      // keep it.
      boolean isFault =
          outage.hasLeaseholdFormat()
              ? outage.obstacle().isPresent() && config.outages().tolerance().isPositive()
              : config.outages().isolation().isPositive();
      String message =
          "an outage of the storage of " + outage.store() + " " + OutageText.outlook(outage);
      found.add(new Finding(isFault ? Level.WARNING : Level.OK, Topic.OUTAGE, message, ""));
      // In sanlock's format, a host that has never answered is no fault: it may run sanlock, or the
      // port may be closed on purpose. In Leasehold's format, a failover to it can take minutes
      // more.
      boolean hasStopped =
          report.stream()
              .flatMap(it -> it.problemsOf(ProblemKind.OUTAGE_NOT_SURVIVED).stream())
              .anyMatch(
                  it ->
                      it.get(Field.STORE).equals(outage.store()) && !it.get(Field.HOST).isEmpty());
      Level level = hasStopped || outage.hasLeaseholdFormat() ? Level.WARNING : Level.OK;
      outage
          .note()
          .map(note -> "in " + outage.store() + ", " + note)
          .ifPresent(note -> found.add(new Finding(level, Topic.OUTAGE, note, "")));
    }
    outages.stream()
        .filter(Report.Outage::hasLeaseholdFormat)
        .map(Report.Outage::store)
        .forEach(store -> found.addAll(OutageCheck.of(host, config, store)));
    outages.stream()
        .filter(outage -> !outage.witnesses().isEmpty())
        .flatMap(
            outage ->
                SwitchCheck.of(
                    host.root(), config, outage.store(), witnessAddresses(leases, outage))
                    .stream())
        .findFirst()
        .ifPresent(found::add);
    return found;
  }

  /** The addresses that the witnesses have published; none if the lease store cannot be read. */
  private static List<String> witnessAddresses(LeaseDirectory leases, Report.Outage outage) {
    if (LocalHost.ask(leases).storage() != DaemonInquiry.Responsiveness.SOON) {
      return List.of();
    }
    List<String> names =
        outage.witnesses().stream().map(Report.Outage.WitnessStatus::host).toList();
    try {
      return HostRecord.readAll(leases.store().records()).stream()
          .filter(record -> names.contains(record.name()))
          .flatMap(record -> record.facts().addresses().stream())
          .toList();
    } catch (IOException e) {
      return List.of(); // Another check reports a store that cannot be read.
    }
  }

  /** The host id of this host's daemon, or 0 if it has not joined. */
  private static long hostId(LeaseDirectory leases) {
    return DaemonInquiry.ask(leases, System.getenv())
        .here()
        .filter(space -> space.health() != Health.JOINING)
        .map(DaemonSpace::hostId)
        .orElse(0L);
  }

  /**
   * The most urgent findings: guests that run without the daemon or without leases, a coming reset,
   * and what keeps the daemon from joining.
   *
   * @param known the findings that need not be repeated
   */
  private static List<Finding> endangered(LeaseDirectory leases, List<Finding> known) {
    Instant now = HostPorts.clock().wallTime();
    LocalHost host = LocalHost.ask(leases);
    Optional<DaemonReport> facts = host.daemon().reportIfAnswered();
    List<Finding> found = new ArrayList<>();
    facts
        .flatMap(DaemonReport::obstacle)
        .map(Obstacle::message)
        .filter(message -> known.stream().noneMatch(finding -> message.equals(finding.message())))
        .map(message -> Finding.warning(Topic.DAEMON, message, "no guest can be started here"))
        .ifPresent(found::add);
    facts.map(DaemonReport::watchdog).flatMap(CheckCommand::upcomingReset).ifPresent(found::add);
    host.abandoned()
        .ifPresent(it -> found.add(Finding.unsafe(Topic.DAEMON, it.message(now), it.remedy(now))));
    for (ProblemText.Line line :
        ProblemText.lines(facts.map(DaemonReport::problems).orElse(List.of()))) {
      Problem problem = line.problem();
      boolean isKnown =
          known.stream().anyMatch(it -> it.message().equals(problem.get(Field.CAUSE)));
      boolean isCheckedHere =
          problem.kind() == ProblemKind.LIBVIRT_UNPROTECTED
              || problem.kind() == ProblemKind.LIBVIRT_DENIED
              || problem.kind() == ProblemKind.STORAGE_UNSUITABLE
              || problem.kind() == ProblemKind.STORE_NOT_SHARED
              || problem.kind() == ProblemKind.LEASES_HIDDEN;
      if (problem.kind().stopsRenewals() || problem.kind() == ProblemKind.STORAGE_NEARLY_FULL) {
        found.add(Finding.warning(Topic.OUTAGE, line.sentence(), ""));
      } else if (problem.kind() == ProblemKind.HOST_UNPROTECTED) {
        found.add(Finding.unsafe(Topic.LIBVIRT, line.labelled(), ""));
      } else if (problem.severity() == Severity.CRITICAL && !(isCheckedHere && isKnown)) {
        found.add(Finding.unsafe(Topic.LIBVIRT, line.sentence(), ""));
      } else if (problem.severity() == Severity.UNKNOWN) {
        found.add(Finding.warning(Topic.DAEMON, line.sentence(), ""));
      }
    }
    return found;
  }

  /** Reports that the watchdog is going to reset this host. */
  static Optional<Finding> upcomingReset(DaemonWatchdog watchdog) {
    return watchdog.resetIn().map(_ -> Finding.unsafe(Topic.WATCHDOG, watchdog.description(), ""));
  }

  private static long count(List<Finding> findings, Level level) {
    return findings.stream().filter(finding -> finding.level() == level).count();
  }

  private static void report(List<Finding> findings, boolean quiet, Terminal terminal) {
    for (Finding finding : findings) {
      if (finding.level() != Level.OK || !quiet) {
        terminal.print(lines(finding));
      }
    }
    long unsafe = count(findings, Level.UNSAFE);
    long warnings = count(findings, Level.WARNING);
    if (!quiet || unsafe + warnings > 0) {
      terminal.print(
          (unsafe == 0 ? "Nothing unsafe was found" : "UNSAFE: " + unsafe + " to fix")
              + (warnings == 0 ? "" : ", " + warnings + (warnings == 1 ? " warning" : " warnings"))
              + ".\n");
    }
  }

  private static String lines(Finding finding) {
    String level =
        switch (finding.level()) {
          case OK -> "ok     ";
          case WARNING -> "warning";
          case UNSAFE -> "UNSAFE ";
        };
    String remedy =
        finding.remedy().isEmpty()
            ? ""
            : " ".repeat(10) + "-> " + Printable.line(finding.remedy()) + "\n";
    return "%s  %s: %s\n%s"
        .formatted(
            level, AcceptedRisks.word(finding.topic()), Printable.line(finding.message()), remedy);
  }

  private static CheckJson json(List<Finding> findings) {
    return new CheckJson(
        count(findings, Level.UNSAFE) == 0,
        count(findings, Level.WARNING),
        findings.stream().map(CheckCommand::json).toList());
  }

  private static FindingJson json(Finding finding) {
    return new FindingJson(
        finding.level(),
        AcceptedRisks.word(finding.topic()),
        finding.message(),
        Optional.of(finding.remedy()).filter(text -> !text.isEmpty()));
  }

  record CheckJson(boolean safe, long warnings, List<FindingJson> findings) {}

  record FindingJson(Level level, String topic, String words, Optional<String> remedy) {}
}
