// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cli.cluster.AcceptedRisks;
import dev.leasehold.cli.cluster.Configuration;
import dev.leasehold.cli.libvirt.CheckLine.Label;
import dev.leasehold.cli.local.DaemonInquiry;
import dev.leasehold.cli.local.DaemonProblems;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.OneStorePerShare;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.TimedFileAccess;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.libvirt.check.ConfinementCheck;
import dev.leasehold.libvirt.check.Doctor;
import dev.leasehold.libvirt.check.HostEnvironment;
import dev.leasehold.libvirt.check.MailCheck;
import dev.leasehold.libvirt.check.OutageCheck;
import dev.leasehold.libvirt.check.SecretsCheck;
import dev.leasehold.libvirt.check.SwitchCheck;
import dev.leasehold.libvirt.check.SymbolicLinkCheck;
import dev.leasehold.report.OutageText;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonSpace.Health;
import dev.leasehold.report.json.Json;
import java.io.IOException;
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
        answers. It prints each problem, also those of the daemon, with what to do
        about it. Run it as root on every host. In a cluster, it also tries the
        login that a migration needs, on each other host and on this one. With a
        fence agent, it asks that agent for the power state of each other host.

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
    LeaseDirectory leases = LeaseDirectory.ofDaemon(directory);
    DaemonAnswer daemon = DaemonInquiry.ask(leases);
    HostEnvironment host = Configuration.host(() -> hostId(daemon));
    List<CheckResult> findings = new ArrayList<>(Doctor.examine(host, files, directory));
    ConfinementCheck.of(host.root()).ifPresent(findings::add);
    MailCheck.of(host.root(), files.config()).ifPresent(findings::add);
    findings.addAll(SecretsCheck.of(files));
    SecretsCheck.ofPrivateFile(configuration.file()).ifPresent(findings::add);
    findings.addAll(SecretsCheck.ofPrivateDirectory(configuration.file()));
    boolean isMember = Configuration.isMember(files.config());
    findings.addAll(SymbolicLinkCheck.of(host.root(), directory));
    if (daemon.here().filter(it -> it.health() == DaemonSpace.Health.WELL).isPresent()) {
      TimedFileAccess.call(() -> secondStore(leases), Optional.<Problem>empty())
          .ifPresent(findings::add);
    }
    findings.addAll(
        isMember
            ? FailoverInquiry.check(leases, files.config(), terminal)
            : FailoverInquiry.missingHere(leases, files.config()));
    findings.addAll(outages(leases, daemon, files.config(), host));
    findings.addAll(fencing(leases, daemon, files.config()));
    List<CheckLine> lines =
        CheckLine.of(DaemonProblems.forCheck(leases, daemon), findings, accepted);
    boolean isSafe = count(lines, Label.UNSAFE) == 0;
    terminal.endProgress();
    if (json) {
      terminal.print(Json.indented(new CheckJson(isSafe, count(lines, Label.WARNING), lines)));
    } else {
      report(lines, quiet, terminal);
    }
    return (isSafe ? ExitCode.OK : ExitCode.BAD_CONFIGURATION).number();
  }

  /** Warns of another store on the share, such as one that a mistyped path has left there. */
  private static Optional<Problem> secondStore(LeaseDirectory leases) {
    try {
      return new OneStorePerShare(HostPorts.system(), leases.store())
          .otherStoreOfDaemons()
          .map(other ->
              Topic.SHARED.warning(
                  "the share also has the lease store %s, whose hosts do not see this host's leases"
                      .formatted(other),
                  "unless it is a backup, or its guests have other disks, set its hosts up with "
                      + leases.path()));
    } catch (LeaseFailure e) {
      return Optional.of(Topic.SHARED.warning(e.message(), ""));
    }
  }

  private static Optional<Report> reportOf(DaemonAnswer daemon) {
    return daemon.reportIfAnswered().flatMap(DaemonReport::report);
  }

  /**
   * Checks power fencing, but only if this host's daemon answers and renews its lease. Otherwise
   * the store may hang, and it is not known which hosts are alive.
   */
  private static List<CheckResult> fencing(
      LeaseDirectory leases, DaemonAnswer daemon, LeaseholdConfig config) {
    if (config.fenceCommand().isEmpty()) {
      return List.of();
    }
    Optional<DaemonSpace> here = daemon.here().filter(it -> !it.isRenewalOverdue());
    Optional<DaemonReport> report = daemon.reportIfAnswered();
    if (here.isEmpty() || report.isEmpty()) {
      return List.of();
    }
    return FenceCheck.of(
        leases.store(),
        config,
        host ->
            host.hostId() != here.get().hostId()
                && FailoverInquiry.isAlive(host, report.get(), config));
  }

  /**
   * Whether the guests would survive an outage of the lease store, as this host's daemon sees it.
   */
  private static List<CheckResult> outages(
      LeaseDirectory leases, DaemonAnswer daemon, LeaseholdConfig config, HostEnvironment host) {
    Optional<Report> report = reportOf(daemon);
    List<Report.Outage> outages = report.map(Report::outages).orElse(List.of());
    List<CheckResult> found = new ArrayList<>();
    for (Report.Outage outage : outages) {
      // sanlock's format is no fault by itself, because a site with hosts that run sanlock has to
      // keep it.
      boolean isFault =
          outage.hasLeaseholdFormat()
              ? outage.obstacle().isPresent() && config.outages().tolerance().isPositive()
              : config.outages().isolation().isPositive();
      String message =
          "an outage of the storage of " + outage.store() + " " + OutageText.outlook(outage);
      found.add(
          isFault
              ? Topic.OUTAGE
                  .warning(ProblemKind.OUTAGE_NOT_SURVIVED, message, "")
                  .with(Field.STORE, outage.store())
              : Topic.OUTAGE.ok(message));
      // In sanlock's format, a host that has never answered is no fault: it may run sanlock, or the
      // port may be closed on purpose. In Leasehold's format, a failover to it can take minutes
      // more.
      Optional<Problem> stopped =
          report.stream()
              .flatMap(it -> it.problemsOf(ProblemKind.OUTAGE_NOT_SURVIVED).stream())
              .filter(
                  it -> it.get(Field.STORE).equals(outage.store()) && !it.get(Field.HOST).isEmpty())
              .findFirst();
      if (outage.note().isPresent()) {
        String note = "in " + outage.store() + ", " + outage.note().get();
        if (stopped.isPresent()) {
          found.add(stopped.get().because(note));
        } else {
          found.add(
              outage.hasLeaseholdFormat() ? Topic.OUTAGE.warning(note, "") : Topic.OUTAGE.ok(note));
        }
      }
    }
    outages.stream()
        .filter(Report.Outage::hasLeaseholdFormat)
        .map(Report.Outage::store)
        .forEach(store -> found.addAll(OutageCheck.of(host, config, store)));
    outages.stream()
        .filter(outage -> !outage.witnesses().isEmpty())
        .flatMap(outage ->
            SwitchCheck.of(
                host.root(), config, outage.store(), witnessAddresses(leases, daemon, outage))
                .stream())
        .findFirst()
        .ifPresent(found::add);
    return found;
  }

  /** The addresses that the witnesses have published; none if the lease store cannot be read. */
  private static List<String> witnessAddresses(
      LeaseDirectory leases, DaemonAnswer daemon, Report.Outage outage) {
    if (daemon.here().filter(it -> !it.isRenewalOverdue()).isEmpty()) {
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
  private static long hostId(DaemonAnswer daemon) {
    return daemon
        .here()
        .filter(space -> space.health() != Health.JOINING)
        .map(DaemonSpace::hostId)
        .orElse(0L);
  }

  private static long count(List<CheckLine> lines, Label label) {
    return lines.stream().filter(line -> line.level() == label).count();
  }

  private static void report(List<CheckLine> lines, boolean quiet, Terminal terminal) {
    lines.stream()
        .filter(line -> !quiet || line.level() == Label.WARNING || line.level() == Label.UNSAFE)
        .forEach(line -> terminal.print(line.text()));
    long unsafe = count(lines, Label.UNSAFE);
    long warnings = count(lines, Label.WARNING);
    if (!quiet || unsafe + warnings > 0) {
      terminal.print(
          (unsafe == 0 ? "Nothing unsafe was found" : "UNSAFE: " + unsafe + " to fix")
              + (warnings == 0 ? "" : ", " + warnings + (warnings == 1 ? " warning" : " warnings"))
              + ".\n");
    }
  }

  record CheckJson(boolean safe, long warnings, List<CheckLine> findings) {}
}
