// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.Command;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Arguments;
import dev.leasehold.console.args.CommandSpec;
import dev.leasehold.console.args.Option;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskArguments;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.lease.Timing;
import java.util.List;

/** {@code leasehold run}. */
public final class RunCommand implements Command {
  private final OtherWriters guests;

  /**
   * Creates the command.
   *
   * @param guests finds the guests whose disks a run without a lease directory must not use
   */
  public RunCommand(OtherWriters guests) {
    this.guests = guests;
  }

  @Override
  public CommandSpec spec() {
    return CommandSpec.of("run", "lock disks while a command runs")
        .described(
            "Takes a lease on every disk, runs COMMAND, and releases the leases when it ends. If"
                + " somebody else holds one of the leases, nothing is started, and the message says"
                + " who. The exit code is that of COMMAND; docs/reference/cli.md lists the others.",
            "COMMAND must stay in the foreground. Processes that it leaves behind keep the leases"
                + " held until they end. If the leases are lost because the storage cannot be"
                + " reached, COMMAND is ended before any other host may take them.",
            "If this host's daemon has joined the lease directory, it holds the leases for root and"
                + " for operators. --host-id, --io-timeout and --no-watchdog have no effect then.")
        .with(
            Option.repeated(
                "disk",
                "PATH[:shared|:ro]",
                "A disk that COMMAND uses exclusively. With :shared, it is shared with other"
                    + " commands that also give :shared. With :ro, it is only read, which needs no"
                    + " lease. Give the option once for each disk. Other colons are part of the"
                    + " path."),
            Option.repeated(
                "disk-exact",
                "PATH",
                "As --disk, but all of PATH is the path: for a disk whose name ends in :shared or"
                    + " :ro."),
            Option.repeated(
                "lease",
                "NAME[:shared]",
                "With --lease-dir: a lease that has a name instead of a disk, for a job that must"
                    + " run only once in the cluster. Java programs take the same leases with the"
                    + " library. NAME has up to 40 letters, digits, dots, underscores and"
                    + " hyphens."),
            Option.flag(
                "create",
                "COMMAND creates the disks that do not exist yet. Without this option they are"
                    + " refused, since their names are probably mistyped."),
            LeaseDirectories.OPTION,
            Option.value(
                "wait",
                "TIME",
                "Wait this long for leases that somebody else holds, instead of giving up: seconds,"
                    + " or a number with m, h or d, such as 5m."),
            Option.value(
                "host-id",
                "NUMBER|auto",
                "The host id to take in the lease directory, 1 to 2000. auto, the default: the one"
                    + " that this machine had last, else the lowest free one."),
            Option.value(
                "io-timeout",
                "SECONDS",
                "How long one access to the storage may take, 1 to 255; all other times follow from"
                    + " it. A lease of a host that died is free after 8 times this plus 60 s"
                    + " (watchdog_fire_timeout of leasehold.conf, else of sanlock.conf)."
                    + " Default: 10."),
            Option.value(
                "grace",
                "SECONDS",
                "How long COMMAND has after SIGTERM to end by itself when the leases are lost, 0 to"
                    + " 50, or 10 less than watchdog_fire_timeout. Default: 40."),
            Option.value(
                "max-hosts",
                "NUMBER",
                "The number of host ids that a new lease has room for, 1 to 2000. Each run in the"
                    + " lease directory has a host id. Default: 254. Fewer make leases cheaper."),
            Option.value(
                "identity",
                "path|canonical",
                "With --lease-dir, where a lease is named after the path of its disk: accept a disk"
                    + " with several names, and take the lease of the path as given (path), as"
                    + " libvirt and sanlock hosts do, or of the path with symbolic links resolved"
                    + " (canonical). Use the same on all hosts."),
            Option.flag(
                "no-watchdog",
                "With --lease-dir: run without wdmd, which resets this host if the leases are lost"
                    + " and what COMMAND wrote could still reach a disk."),
            Option.flag("quiet", "Print only errors."))
        .stillAccepting("own-engine")
        .followedBy("COMMAND [ARG]...")
        .example(
            "leasehold run --disk vm.qcow2 -- qemu-system-x86_64 -drive file=vm.qcow2",
            "Keeps a second start on this machine off the disk.")
        .example(
            "leasehold run --lease-dir /mnt/share/leases --disk /mnt/share/db.img"
                + " --disk /mnt/share/base.img:ro -- ./start-db",
            "The same across all hosts that have /mnt/share mounted.")
        .example(
            "leasehold run --lease-dir /mnt/share/leases --lease nightly-billing -- ./bill",
            "Runs the job unless it is running on some host already.")
        .example(
            "leasehold run --wait 5m --disk /dev/vg0/data -- mkfs.ext4 /dev/vg0/data",
            "Waits up to five minutes until nobody else uses the volume.");
  }

  @Override
  public int run(Arguments arguments, Terminal terminal) throws UsageException, Failure {
    LeaseDirectory directory = LeaseDirectories.named(arguments);
    List<Disk> disks = DiskArguments.ofCommandLine(arguments, directory).of(arguments);
    int watchdogFire =
        directory.isDefault() ? Timing.DEFAULT.watchdogFire() : WatchdogFire.ofThisHost();
    RunOptions options = RunOptions.of(arguments, directory, disks, watchdogFire);
    ProgramSearch.requireCommand(options.command().getFirst());
    return new RunSession(options, terminal, guests).run();
  }
}
