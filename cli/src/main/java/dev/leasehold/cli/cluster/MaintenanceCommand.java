// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cli.local.Audited;
import dev.leasehold.cli.local.VisibleEffect;
import dev.leasehold.cluster.AnnouncedOutage;
import dev.leasehold.cluster.OutagePreparation;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.OutageSettings;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Bounds;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.report.OutageText;
import dev.leasehold.report.Report;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** {@code leasehold maintenance}: announces a storage outage, so that it stops no guest. */
@Command(
    name = "maintenance",
    header = "announce a storage outage, so that it stops no guest",
    description =
        """
        Run "leasehold maintenance storage TIME" as root on one host, before you
        reboot the storage or the switch. TIME is at most 30m. During that time every
        host keeps its guests without the storage, and without any network between the
        hosts. The command returns when every live host has confirmed that.

        The price: if a host dies meanwhile, its guests fail over only after the whole
        tolerated outage, or after "leasehold fenced". The TIME 0 ends the
        announcement. The lease store must have Leasehold's format.

        The exit code is 0 if every live host has confirmed.
        """,
    footer =
        """
          leasehold maintenance storage 20m
              Before the NAS is rebooted.
          leasehold maintenance storage 0
              Afterwards: failover is as fast as before.
        """)
public final class MaintenanceCommand extends Subcommand implements Audited {
  @Mixin final Configuration configuration = new Configuration();

  @Parameters(index = "0", paramLabel = "storage")
  String subject = "";

  @Parameters(index = "1", paramLabel = "TIME")
  Duration length = Duration.ZERO;

  @Override
  public int run(Terminal terminal) throws Failure {
    if (!subject.equals("storage")) {
      throw new UsageException(
          "the first operand is the word storage: leasehold maintenance storage TIME");
    }
    Bounds.check("TIME", length, 0, OutageSettings.MAX_OUTAGE.toSeconds());
    LeaseholdConfig config = configuration.read().config();
    Configuration.requireCluster(config, "leasehold maintenance");
    LeaseStore store = ClusterStores.configured(config);
    if (length.isZero()) {
      end(store, terminal);
      return ExitCode.OK.number();
    }
    requireLeaseholdFormat(store);
    Instant until = HostPorts.clock().wallTime().plus(length).truncatedTo(ChronoUnit.SECONDS);
    boolean isConfirmed = announce(store, new AnnouncedOutage(until, length), terminal);
    terminal.print(
        "Until %s failover waits: the guests of a host that dies stay down for at least %s, unless you run \"leasehold fenced\".\nTo end that sooner: leasehold maintenance storage 0\n"
            .formatted(ClockTime.of(until, until), OutageText.length(length)));
    return (isConfirmed ? ExitCode.OK : ExitCode.NO).number();
  }

  private static void requireLeaseholdFormat(LeaseStore store) throws Failure {
    if (!ClusterStores.hasLeaseholdFormat(store)) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          ("nothing is announced, because %s is not mounted, or has sanlock's format: a host with"
                  + " sanlock's daemon would not wait\n"
                  + "If no host runs that daemon, convert the store first: %s")
              .formatted(Printable.line(store.path()), OutageText.CONVERT));
    }
  }

  /** Announces an outage, and returns whether every live host has confirmed it. */
  private static boolean announce(LeaseStore store, AnnouncedOutage outage, Terminal terminal)
      throws Failure {
    String path = Printable.line(store.path());
    OutagePreparation.Stragglers left;
    try {
      left =
          new OutagePreparation(HostPorts.system(), store, HostPorts.pause()::sleep)
              .announce(
                  outage,
                  hosts ->
                      terminal.progress("waiting for " + Printable.line(hosts) + " to confirm"));
    } catch (LeaseFailure e) {
      throw new Failure(ExitCode.IO_ERROR, Printable.line(e.message()), e);
    } finally {
      terminal.endProgress();
    }
    if (left.live().isEmpty()) {
      terminal.print(
          "Every live host has confirmed: the storage of %s may be away for %s, if that begins before %s.\n"
              .formatted(
                  path,
                  OutageText.length(outage.length()),
                  ClockTime.of(outage.until(), outage.until())));
    } else {
      terminal.print(
          "NOT CONFIRMED by %s: an outage of %s would stop the guests there. \"leasehold status\" on that host says why.\n"
              .formatted(Printable.line(OutagePreparation.names(left.live())), path));
    }
    if (!left.unresponsive().isEmpty()) {
      String names = Printable.line(OutagePreparation.names(left.unresponsive()));
      terminal.print("No heartbeat comes from " + names + ".\n");
    }
    return left.live().isEmpty();
  }

  private static void end(LeaseStore store, Terminal terminal) throws Failure {
    String path = Printable.line(store.path());
    try {
      AnnouncedOutage.end(store.records());
    } catch (IOException e) {
      throw new Failure(
          ExitCode.IO_ERROR,
          "the announcement in %s cannot be removed: %s\nRun this as root, and check that storage."
              .formatted(path, Reason.of(e)),
          e);
    }
    VisibleEffect.await(store.path(), report -> !isAnnounced(store, report), terminal);
    terminal.print(
        "No outage of %s is announced. Failover is as fast as usual after each host's next renewal.\n"
            .formatted(path));
  }

  private static boolean isAnnounced(LeaseStore store, Report report) {
    return report.outages().stream()
        .anyMatch(it -> it.store().equals(store.path()) && it.announcedUntil().isPresent());
  }
}
