// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cli.local.Audited;
import dev.leasehold.cli.local.VisibleEffect;
import dev.leasehold.cluster.KnownStore;
import dev.leasehold.cluster.OutagePreparation;
import dev.leasehold.cluster.StoreFormat;
import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.TimedFileAccess;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.report.OutageText;
import dev.leasehold.report.Report;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code leasehold stores}: converts the lease store, or makes this host forget it. */
@Command(
    name = "stores",
    header = "convert the lease store, or make this host forget it",
    description =
        """
        convert: with --to sanlock, sanlock's daemon can join the store, and an outage
        of the storage stops the guests. --to leasehold undoes that in a cluster, as
        "leasehold setup --cluster" does. Run it as root on one host. All others follow
        within seconds, and guests keep running.

        forget: this host leaves its cluster, and accepts any store afterwards. It
        must have no guest with a disk that other hosts may reach. After the loss of a storage,
        use "leasehold setup --recover" instead.
        """,
    footer =
        """
          leasehold stores convert --to sanlock
              Before the hosts go back to sanlock's daemon.
        """)
public final class StoresCommand extends Subcommand implements Audited {

  @Mixin final Configuration configuration = new Configuration();

  @Option(
      names = "--to",
      paramLabel = "leasehold|sanlock",
      description = "With convert: the new format.")
  Optional<StoreFormat> targetFormat = Optional.empty();

  @Parameters(index = "0", paramLabel = "convert|forget")
  String action = "";

  @Override
  public int run(Terminal terminal) throws Failure {
    boolean converts = action.equals("convert");
    if (!converts && !action.equals("forget")) {
      throw new UsageException("give convert or forget");
    }
    if (converts != targetFormat.isPresent()) {
      throw new UsageException("convert and --to go together: " + OutageText.CONVERT);
    }
    if (action.equals("forget")) {
      return forget(terminal);
    }
    LeaseholdConfig config = configuration.read().config();
    StoreFormat format = targetFormat.orElseThrow();
    if (format == StoreFormat.LEASEHOLD) {
      Configuration.requireCluster(config, OutageText.CONVERT);
    }
    convertVisibly(config, format, terminal);
    return ExitCode.OK.number();
  }

  /**
   * Fails if a guest of this host has an image that is not provably local. With another store, this
   * host could start that guest while it runs in the former cluster. A missing image may lie on a
   * share that is not mounted.
   */
  static void requireOnlyLocal(List<String> images) throws Failure {
    Optional<String> shared =
        images.stream()
            .filter(image -> !TimedFileAccess.call(() -> isLocalFile(image), false))
            .findFirst();
    if (shared.isPresent()) {
      throw new Failure(
          ExitCode.NO,
          ("nothing was changed, because a guest of this host has the disk %s, which other hosts"
               + " may use under leases that this host would no longer see\n"
               + "Remove the definitions of such guests here, but not their storage: virsh undefine"
               + " --keep-nvram --keep-tpm GUEST. If the whole cluster has another store now, run"
               + " instead: leasehold setup --recover DIRECTORY")
              .formatted(Printable.line(shared.get())));
    }
  }

  private static boolean isLocalFile(String image) {
    return image.startsWith("/")
        && Files.isRegularFile(Path.of(image))
        && Sharing.ofFile(image) == Sharing.LOCAL;
  }

  private static int forget(Terminal terminal) throws Failure {
    LocalDisks declared = LastStart.localDisks();
    requireOnlyLocal(
        GuestDisks.writableOnThisHost().stream().filter(it -> !declared.isLocal(it)).toList());
    try {
      KnownStore.forgetAll(HostPorts.system());
      KnownStore.forgetAll(HostPorts.system(StateDirectory.path().resolve("run")));
    } catch (IOException e) {
      throw new Failure(
          ExitCode.IO_ERROR,
          "%s cannot be changed: %s\nCheck that disk, and run this again."
              .formatted(StateDirectory.path(), Reason.of(e)),
          e);
    }
    terminal.print(
        "This host has forgotten its store. To put it into a cluster: leasehold setup"
            + " DIRECTORY\n");
    return ExitCode.OK.number();
  }

  private static void convertVisibly(LeaseholdConfig config, StoreFormat format, Terminal terminal)
      throws Failure {
    LeaseStore store = ClusterStores.configured(config);
    convert(store, format, terminal);
    // The daemon reads the delta leases of the other hosts only when it renews its own.
    VisibleEffect.await(
        config.diskLeaseDir(),
        report ->
            report.outages().stream()
                .filter(outage -> outage.store().equals(store.path()))
                .allMatch(outage -> isConverted(outage, format)),
        config.timing().renewedWithin(config.ioTimeout()),
        terminal);
  }

  /** Whether the daemon reports a store in this format, and no longer asks for its conversion. */
  private static boolean isConverted(Report.Outage outage, StoreFormat format) {
    return format == StoreFormat.SANLOCK
        ? !outage.hasLeaseholdFormat()
        : outage.hasLeaseholdFormat() && !outage.obstacle().orElse("").contains(OutageText.CONVERT);
  }

  /** Converts a store while its guests run, and says what that means. */
  public static void convert(LeaseStore store, StoreFormat format, Terminal terminal)
      throws Failure {
    String path = Printable.line(store.path());
    String waiting = "converting " + path + ": waiting for ";
    try {
      new OutagePreparation(HostPorts.system(), store, HostPorts.pause()::sleep)
          .convert(format, hosts -> terminal.progress(waiting + Printable.line(hosts)));
    } catch (LeaseFailure e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, Printable.line(e.message()), e);
    } finally {
      terminal.endProgress();
    }
    terminal.print(
        format == StoreFormat.SANLOCK
            ? path
                + " has sanlock's format: sanlock's daemon can join it, and an outage of its"
                + " storage stops the guests.\n"
            : path
                + " has Leasehold's format: sanlock's daemon cannot join it, and guests can outlive"
                + " an outage of its storage.\n"
                + "For that, each host needs the cluster key, and the other hosts must reach its"
                + " UDP port (witness_listen, usually 7655). \"leasehold status\" says whether they"
                + " do.\n");
  }
}
