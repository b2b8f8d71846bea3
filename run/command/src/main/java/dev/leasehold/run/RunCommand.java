// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.cluster.OneStorePerShare;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Bounds;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskArguments;
import dev.leasehold.console.disk.DiskMode;
import dev.leasehold.console.disk.Identity;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.lease.Timing;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Stack;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.IParameterConsumer;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;

/** {@code leasehold run}. */
@Command(
    name = "run",
    customSynopsis = "leasehold run [OPTIONS] -- COMMAND [ARG]...",
    header = "lock disks while a command runs",
    description =
        """
        Takes a lease on every disk, runs COMMAND, and releases the leases when it
        ends. If somebody else holds one of the leases, nothing is started, and the
        message says who. The exit code is that of COMMAND; docs/reference/cli.md
        lists the others.

        COMMAND must stay in the foreground. Processes that it leaves behind keep the
        leases held until they end. If the leases are lost because the storage cannot
        be reached, COMMAND is ended before any other host may take them.

        On a host with a daemon, the leases are by default in the daemon's lease store,
        so they exclude the guests of all hosts. While the daemon cannot serve the run,
        a disk that other hosts may reach is refused.

        If this host's daemon has joined the lease directory, it holds the leases for
        root and for operators. --host-id, --io-timeout and --no-watchdog have no
        effect then.
        """,
    footer =
        """
          leasehold run --disk vm.qcow2 -- qemu-system-x86_64 -drive file=vm.qcow2
              Keeps a second start on this machine, or in its cluster, off the disk.
          leasehold run --lease-dir /mnt/share/leases --disk /mnt/share/db.img \\
            --disk /mnt/share/base.img:ro -- ./start-db
              The same across all hosts that have /mnt/share mounted.
          leasehold run --lease-dir /mnt/share/leases --lease nightly-billing \\
            -- ./bill
              Runs the job unless it is running on some host already.
          leasehold run --wait 5m --disk /dev/vg0/data -- mkfs.ext4 /dev/vg0/data
              Waits up to five minutes until nobody else uses the volume.
        """)
public final class RunCommand extends Subcommand {
  /**
   * How many seconds before the watchdog timeout (W) SIGKILL is sent at the latest, so that it
   * takes effect before another host may take the lease.
   */
  private static final int KILL_TIME = 10;

  private static final String SHARED = ":shared";
  private static final int IO_TIMEOUT = 10;
  private static final int MAX_HOSTS = 2000;
  private static final int MAX_IO_TIMEOUT = 255;
  private static final long MAX_WAIT = 10L * 365 * 24 * 3600;

  /** The values of {@code --identity}. */
  enum DiskIdentity {
    PATH,
    CANONICAL
  }

  @Option(
      names = "--disk",
      paramLabel = "PATH[:shared|:ro]",
      description =
          "A disk that COMMAND uses exclusively. With the suffix :shared, it is shared with other"
              + " commands that also give :shared. With :ro, it is only read, which needs no lease."
              + " Give the option once for each disk. Other colons are part of the path.")
  List<String> disks = new ArrayList<>();

  @Option(
      names = "--disk-exact",
      paramLabel = "PATH",
      description =
          "As --disk, but all of PATH is the path: for a disk whose name ends in :shared or :ro.")
  List<String> exactDisks = new ArrayList<>();

  @Option(
      names = "--lease",
      paramLabel = "NAME[:shared]",
      description =
          "With --lease-dir: a lease that has a name instead of a disk, for a job that must run"
              + " only once in the cluster. Java programs take the same leases with the library."
              + " NAME has up to 40 letters, digits, dots, underscores and hyphens.")
  List<String> leaseNames = new ArrayList<>();

  @Option(
      names = "--create",
      description =
          "COMMAND creates the disks that do not exist yet. Without this option they are refused,"
              + " since their names are probably mistyped.")
  boolean create;

  @Option(
      names = "--lease-dir",
      paramLabel = "DIR",
      description =
          "The lease directory. To lock the disks against other hosts, give a directory on shared"
              + " storage that has the same path on all of them. Default: the lease store of this"
              + " host's daemon. On a host without one, the disks are locked only against other"
              + " starts on this machine.")
  Optional<String> leaseDir = Optional.empty();

  @Option(
      names = OneStorePerShare.OPTION,
      description =
          "With --lease-dir: make DIR a new lease directory for shared disks, although this host or"
              + " the share has a lease store of guests. Its leases do not exclude those guests.")
  boolean secondStore;

  @Option(
      names = "--wait",
      paramLabel = "TIME",
      description =
          "Wait this long for leases that somebody else holds, instead of giving up: seconds, or a"
              + " number with m, h or d, such as 5m.")
  Duration wait = Duration.ZERO;

  @Option(
      names = "--host-id",
      paramLabel = "NUMBER|auto",
      description =
          "The host id to take in the lease directory, 1 to 2000. auto, the default: the one that"
              + " this machine had last, else the lowest free one.")
  String hostId = "auto";

  @Option(
      names = "--io-timeout",
      paramLabel = "SECONDS",
      description =
          "How long one access to the storage may take, 1 to 255; all other times follow from it. A"
              + " lease of a host that died is free after 8 times this plus 60 s"
              + " (watchdog_fire_timeout of leasehold.conf, else of sanlock.conf). Default: 10.")
  Optional<Duration> ioTimeout = Optional.empty();

  @Option(
      names = "--grace",
      paramLabel = "SECONDS",
      description =
          "How long COMMAND has after SIGTERM to end by itself when the leases are lost, 0 to 50,"
              + " or 10 less than watchdog_fire_timeout. Default: 40.")
  Optional<Duration> grace = Optional.empty();

  @Option(
      names = "--max-hosts",
      paramLabel = "NUMBER",
      description =
          "The number of host ids that a new lease has room for, 1 to 2000. Each run in the lease"
              + " directory has a host id. Default: 254. Fewer make leases cheaper.")
  Optional<Long> maxHosts = Optional.empty();

  @Option(
      names = "--identity",
      paramLabel = "path|canonical",
      description =
          "With --lease-dir, where a lease is named after the path of its disk: accept a disk with"
              + " several names, and take the lease of the path as given (path), as libvirt and"
              + " sanlock hosts do, or of the path with symbolic links resolved (canonical). Use"
              + " the same on all hosts.")
  Optional<DiskIdentity> identity = Optional.empty();

  @Option(
      names = "--no-watchdog",
      description =
          "With --lease-dir: run without wdmd, which resets this host if the leases are lost and"
              + " what COMMAND wrote could still reach a disk.")
  boolean noWatchdog;

  @Option(names = "--quiet", description = "Print only errors.")
  boolean quiet;

  @Parameters(arity = "1..*", paramLabel = "COMMAND", parameterConsumer = AfterDelimiter.class)
  List<String> command = new ArrayList<>();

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
  public int run(Terminal terminal) throws UsageException, Failure {
    LeaseDirectory directory = LeaseDirectories.named(leaseDir);
    List<Disk> resolved = resolve(directory);
    if (directory.isDefault()) {
      directory = StoreChoice.byDefault(resolved, guests);
      // The rules for the names of disks are stricter where other hosts must agree on them.
      if (!directory.isDefault() && StoreChoice.mayBeShared(resolved)) {
        resolved = resolve(directory);
      }
    }
    if (resolved.isEmpty() && leaseNames.isEmpty()) {
      throw new UsageException(
          "no disk is named: give --disk PATH for every disk that the command writes to");
    }
    int watchdogFire =
        directory.isDefault() ? Timing.DEFAULT.watchdogFire() : WatchdogFire.ofThisHost();
    RunOptions options =
        options(directory, DiskArguments.leasedIn(directory, resolved), watchdogFire);
    ProgramSearch.requireCommand(options.command().getFirst());
    return new RunSession(options, terminal, guests, secondStore).run();
  }

  private List<Disk> resolve(LeaseDirectory directory) throws Failure {
    return DiskArguments.ofCommandLine(
            identity.map(it -> Identity.valueOf(it.name())), create, directory)
        .of(disks, exactDisks);
  }

  /** Checks the options against their limits, some of which follow from the watchdog timeout. */
  RunOptions options(LeaseDirectory directory, List<Disk> resolved, int watchdogFire)
      throws UsageException {
    int maxGrace = Math.max(0, watchdogFire - KILL_TIME);
    Bounds.check("--wait", wait, 0, MAX_WAIT);
    Bounds.check("--io-timeout", ioTimeout, 1, MAX_IO_TIMEOUT);
    Bounds.check("--grace", grace, 0, maxGrace);
    Bounds.check("--max-hosts", maxHosts.orElse(1L), 1, MAX_HOSTS, "hosts");
    return new RunOptions(
        directory,
        List.copyOf(resolved),
        namedLeases(directory),
        command,
        fixedHostId(),
        ioTimeout.map(it -> (int) it.toSeconds()).orElse(IO_TIMEOUT),
        watchdogFire,
        grace.map(it -> (int) it.toSeconds()).orElse(Math.min(RunOptions.DEFAULT_GRACE, maxGrace)),
        maxHosts.map(OptionalLong::of).orElse(OptionalLong.empty()),
        !noWatchdog,
        wait,
        quiet,
        joinOptions());
  }

  private List<Disk> namedLeases(LeaseDirectory directory) throws UsageException {
    List<Disk> leases = new ArrayList<>();
    for (String argument : leaseNames) {
      Disk lease = namedLease(argument);
      if (leases.stream().anyMatch(lease::isSameAs)) {
        throw new UsageException("--lease " + argument + ": this lease is named twice");
      }
      leases.add(lease);
    }
    if (!leases.isEmpty() && directory.origin() != LeaseDirectory.Origin.NAMED) {
      throw new UsageException("--lease needs --lease-dir, the directory that has the lease");
    }
    return List.copyOf(leases);
  }

  private static Disk namedLease(String argument) throws UsageException {
    try {
      return argument.endsWith(SHARED)
          ? Disk.named(argument.substring(0, argument.lastIndexOf(':')), DiskMode.SHARED)
          : Disk.named(argument, DiskMode.EXCLUSIVE);
    } catch (IllegalArgumentException e) {
      throw new UsageException("--lease \"" + Printable.line(argument) + "\": " + e.getMessage());
    }
  }

  private List<String> joinOptions() {
    return Stream.of(
            hostId.equals("auto") ? "" : "--host-id",
            ioTimeout.isPresent() ? "--io-timeout" : "",
            noWatchdog ? "--no-watchdog" : "")
        .filter(name -> !name.isEmpty())
        .toList();
  }

  private OptionalLong fixedHostId() throws UsageException {
    if (hostId.equals("auto")) {
      return OptionalLong.empty();
    }
    int id = hostId.matches("[0-9]{1,9}") ? Integer.parseInt(hostId) : 0;
    if (id < 1 || id > MAX_HOSTS) {
      throw new UsageException(
          "--host-id %s: expected a host id from 1 to %s, or auto".formatted(hostId, MAX_HOSTS));
    }
    return OptionalLong.of(id);
  }

  /**
   * Requires {@code --} before COMMAND. Otherwise an option that is meant for COMMAND could be
   * taken for an option of {@code run}.
   */
  static final class AfterDelimiter implements IParameterConsumer {
    @Override
    @SuppressWarnings("JdkObsolete") // picocli passes a Stack
    public void consumeParameters(Stack<String> rest, ArgSpec operand, CommandSpec spec) {
      List<String> all = spec.commandLine().getParseResult().originalArgs();
      int start = all.size() - rest.size();
      if (start == 0 || !all.get(start - 1).equals("--")) {
        throw new ParameterException(
            spec.commandLine(), "\"" + rest.peek() + "\" must stand after \"--\"");
      }
      operand.setValue(List.copyOf(all.subList(start, all.size())));
      rest.clear();
    }
  }
}
