// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.fencing;

import dev.leasehold.cli.local.Audited;
import dev.leasehold.cli.local.DaemonInquiry;
import dev.leasehold.cli.local.JournaledHolders;
import dev.leasehold.cli.local.Reports;
import dev.leasehold.cli.local.VisibleEffect;
import dev.leasehold.cli.view.StatusText;
import dev.leasehold.cli.view.View;
import dev.leasehold.cluster.KnownStore;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.area.LockspaceAreaReader;
import dev.leasehold.console.area.LockspaceImage;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.lease.FencedHost;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.RunningGuest;
import dev.leasehold.linux.HostName;
import dev.leasehold.ondisk.DeltaHostName;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.report.hostdaemon.DaemonSighting;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.status.Detail;
import dev.leasehold.report.status.LeaseQuery;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.StorageException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code leasehold fenced HOST}: confirms that a host is powered off, and frees its leases. */
@Command(
    name = "fenced",
    header = "confirm that a host is powered off, which frees its disks",
    description =
        """
        Confirms that HOST is fenced, and frees its leases. HOST is a host's name or
        host id from "leasehold status --all". Without this command other hosts wait
        for them until the watchdog of HOST must have reset it: 140 s with the usual
        io timeout. With it they wait for 32 s, during which the command verifies that
        HOST writes no heartbeat.

        Power HOST off first, and make sure that it is off. A host that has only lost
        its network or its storage may still write: then its guests and those that are
        started elsewhere damage the same disks. A host that renews its lease is left
        alone.

        A host may name the host id that it had before it was reset or reinstalled.
        You then confirm that no other copy of this machine runs anywhere.
        """,
    footer =
        """
          leasehold fenced kvm2
              Shows what kvm2 holds, asks whether it is off, and frees its leases.
        """)
public final class FencedCommand extends Subcommand implements Audited {
  private static final Duration TIMEOUT = Duration.ofSeconds(10);

  /** How often the daemon is asked, because it may miss a time limit on a busy host. */
  private static final int MAX_INQUIRIES = 3;

  @Option(names = "--lease-dir", paramLabel = "DIR", description = LeaseDirectories.OPTION_HELP)
  Optional<String> leaseDir = Optional.empty();

  @Option(names = "--yes", description = "Do not ask whether the host is powered off. For scripts.")
  boolean yes;

  @Parameters(index = "0", paramLabel = "HOST")
  String hostName = "";

  @Override
  public int run(Terminal terminal) throws Failure {
    LeaseDirectory directory = LeaseDirectories.withHosts(leaseDir, DaemonInquiry::uses);
    fence(readHosts(directory, terminal), hostName, yes, terminal);
    VisibleEffect.await(directory.path(), terminal);
    return ExitCode.OK.number();
  }

  /** Reads the hosts from the storage, or fails. */
  static View readHosts(LeaseDirectory directory, Terminal terminal) throws Failure {
    Reports reports = Reports.fromStorage(directory);
    return View.of(reports, Detail.HOSTS, LeaseQuery.NOTHING, terminal).requireCurrent();
  }

  /** Frees the leases of the named host, once it is confirmed as fenced. */
  static void fence(View view, String wanted, boolean yes, Terminal terminal) throws Failure {
    List<SeenHost> named = named(view, wanted);
    view.observe(seen -> named.stream().anyMatch(host -> host.hostId() == seen.hostId()));
    List<SeenHost> hosts = named(view, wanted);
    requireUnresponsive(view, hosts);
    String name = hosts.getFirst().name();
    List<SeenHost> joined = withoutClaims(view, hosts, terminal);
    if (joined.isEmpty()) {
      throw new Failure(ExitCode.LEASE_BUSY, "nothing was changed");
    }
    requireUnheard(view, joined);
    show(
        view.again(Detail.ALL_LEASES, LeaseQuery.NOTHING).requireCurrent(), name, joined, terminal);
    if (!yes) {
      confirm(terminal, name);
      requireUnheard(view, joined); // Check again, because the user may have taken long to answer.
    }
    free(view, name, joined, terminal);
  }

  /** Leaves out the records of unfinished joins, which {@link FencedHost} refuses. */
  private static List<SeenHost> withoutClaims(View view, List<SeenHost> hosts, Terminal terminal)
      throws Failure {
    List<SeenHost> joined = new ArrayList<>();
    for (SeenHost host : hosts) {
      if (LockspaceAreaReader.readOnce(view.directory()).slot(host.hostId()).record().isClaim()) {
        terminal.printError(
            ("%s failed while it joined %s, and has no leases under that host id. The host id stays"
                    + " in use for up to 35 minutes, because another host that has lost the storage"
                    + " may have it and still run guests")
                .formatted(described(host), view.directory().displayPath()));
      } else {
        joined.add(host);
      }
    }
    return joined;
  }

  /**
   * Finds the records of the named host: its daemon's, and one for each {@code leasehold run}.
   * Fails if several daemons match, which can happen because names may be truncated or not unique.
   */
  private static List<SeenHost> named(View view, String wanted) throws Failure {
    List<SeenHost> found =
        view.hosts(false).stream().filter(host -> isNamed(host, wanted)).toList();
    if (found.isEmpty()) {
      throw new Failure(ExitCode.NO_INPUT, notFound(view, wanted));
    }
    if (found.stream().filter(host -> !HostNames.isRun(host.signed())).count() > 1) {
      throw new Failure(
          ExitCode.USAGE,
          "several hosts may be called %s%nGive the host id of the one that is off:%s"
              .formatted(Printable.line(wanted), list(found)));
    }
    return found;
  }

  private static String notFound(View view, String wanted) {
    if (view.hosts().stream().anyMatch(host -> isNamed(host, wanted))) {
      return "host " + Printable.line(wanted) + " has left: it holds no lease";
    }
    String others =
        view.hosts(false).isEmpty() ? "" : "\nThese hosts use it:" + list(view.hosts(false));
    return "no host " + Printable.line(wanted) + " uses " + view.directory().displayPath() + others;
  }

  private static String list(List<SeenHost> hosts) {
    return hosts.stream()
        .map(host -> "\n  " + host.hostId() + "  " + Printable.line(host.name()))
        .collect(Collectors.joining());
  }

  /**
   * Whether {@code wanted} names this host. A record that is marked as fenced bears the name of the
   * fencing host, so only its host id matches.
   */
  private static boolean isNamed(SeenHost host, String wanted) {
    boolean marked = HostNames.fencer(Name.of(host.signed())).isPresent();
    return wanted.equals(Long.toString(host.hostId()))
        || (!marked && (wanted.equalsIgnoreCase(host.name()) || wanted.equals(host.signed())));
  }

  private static void requireUnresponsive(View view, List<SeenHost> hosts) throws Failure {
    for (SeenHost host : hosts) {
      String which = described(host);
      if (view.run(host).isPresent()
          || view.belongsToDaemon(host)
          || (DeltaHostName.in(host.signed()).standsFor(HostName.current())
              && !isFromEarlierBoot(view, host))) {
        throw new Failure(
            ExitCode.USAGE,
            which
                + " has the name of this host, which is not off\n"
                + "For a former host id of this host, start its daemon, and end its guests that"
                + " have no leases.");
      }
      if (host.isDamaged()) {
        throw new Failure(
            ExitCode.BAD_DATA,
            "the record of %s is damaged: %s"
                .formatted(which, Printable.line(host.fault().orElse(""))));
      }
      if (!host.isUnresponsive()) {
        throw new Failure(
            ExitCode.LEASE_BUSY,
            ("%s is alive: last heartbeat %s%nNothing was changed. Power it off first, or stop"
                    + " its guests there.")
                .formatted(which, host.renewed("more than ")));
      }
    }
  }

  /**
   * Whether this is the delta lease that this host had before it was booted. A host that is itself
   * a virtual machine cannot prove that no other copy of it runs, but its administrator may know.
   */
  private static boolean isFromEarlierBoot(View view, SeenHost host) {
    KnownStore known = KnownStore.at(HostPorts.system(), view.directory().address());
    String boot = HostPorts.processes().bootId();
    // A reinstalled host has forgotten its former host id. Its new daemon knows all its guests.
    return known.wasBefore(boot, host.member())
        || (view.report().daemon().answers()
            && !HostNames.isRun(host.signed())
            && known.self(boot).filter(it -> it.member().equals(host.member())).isEmpty()
            && RunningGuest.allWriters(ConfigFiles.RUNNING_GUESTS).stream()
                .allMatch(JournaledHolders.read()::hasLeases));
  }

  /**
   * Fails if one of these hosts was heard on the network, and so is alive: if it renews on another
   * replica of split storage, or if it cannot renew and has asked this host for a promise.
   */
  private static void requireUnheard(View view, List<SeenHost> hosts) throws Failure {
    DaemonAnswer daemon = wholeAnswer(() -> DaemonInquiry.ask(view.directory()));
    for (SeenHost host : hosts) {
      if (daemon.problems(ProblemKind.STORAGE_SPLIT).stream()
          .filter(split -> Boolean.parseBoolean(split.get(Field.REACHABLE)))
          .anyMatch(split -> DeltaHostName.in(host.signed()).standsFor(split.get(Field.HOST)))) {
        throw new Failure(
            ExitCode.LEASE_BUSY,
            ("%s is alive: it answers over the network, and renews its lease on another replica"
                    + " of the storage%nNothing was changed. Its guests have written data that only"
                    + " its replica has, so first follow storage_split in troubleshooting.md.")
                .formatted(described(host)));
      }
      Duration promised =
          daemon
              .joined()
              .map(it -> it.hosts().get(host.hostId()))
              .map(DaemonSighting::promised)
              .orElse(Duration.ZERO);
      if (promised.isPositive()) {
        Instant now = HostPorts.clock().wallTime();
        throw new Failure(
            ExitCode.LEASE_BUSY,
            ("%s has lost the storage, but was heard on the network, and may keep its guests"
                    + " until %s by a promise of this host%nNothing was changed. Power it off, and"
                    + " run this again after that time.")
                .formatted(described(host), ClockTime.of(now.plus(promised), now)));
      }
    }
  }

  /**
   * Asks this host's daemon, and fails if a daemon runs but does not say which hosts it has heard.
   */
  static DaemonAnswer wholeAnswer(Supplier<DaemonAnswer> daemon) throws Failure {
    for (int i = 0; i < MAX_INQUIRIES; i++) {
      DaemonAnswer answer = daemon.get();
      if (answer.isComplete()) {
        return answer;
      }
    }
    throw new Failure(
        ExitCode.IO_ERROR,
        "this host's daemon does not say whether it hears the other host on the network\n"
            + "Nothing was changed. \"leasehold status\" says why. Mend that, or use another"
            + " host.");
  }

  private static String described(SeenHost host) {
    return "host " + Printable.line(host.name()) + " (host id " + host.hostId() + ")";
  }

  private static void show(View view, String name, List<SeenHost> hosts, Terminal terminal) {
    for (SeenHost host : hosts) {
      terminal.print(described(host) + ": last heartbeat " + host.renewed("more than ") + "\n");
    }
    Optional<String> leases = StatusText.leasesOf(view, hosts).map(table -> "\n" + table);
    terminal.print(leases.orElse(Printable.line(name) + " holds no lease") + "\n");
  }

  private static void confirm(Terminal terminal, String name) throws Failure {
    String question =
        ("If %s still runs, its guests and those that start elsewhere damage the same disks.%n"
                + "Is its power off? Type its name to confirm: ")
            .formatted(name);
    Optional<String> answer = terminal.ask(question);
    if (answer.isEmpty()) {
      throw new UsageException(
          "there is no terminal to ask whether " + name + " is off; give --yes if that is certain");
    }
    if (!answer.get().strip().equalsIgnoreCase(name)) {
      throw new Failure(ExitCode.USAGE, "not confirmed; nothing was changed");
    }
  }

  private static void free(View view, String name, List<SeenHost> hosts, Terminal terminal)
      throws Failure {
    LockspaceImage image = LockspaceAreaReader.readOnce(view.directory());
    List<LeaderRecord> records = new ArrayList<>();
    for (SeenHost host : hosts) {
      records.add(asShown(host, image.slot(host.hostId()).record()));
    }
    Duration watched =
        Duration.ofSeconds(hosts.stream().mapToLong(host -> host.age().age()).min().orElse(0));
    String path = view.directory().lockspacePath();
    Optional<Member> by = view.store().here().map(DaemonSpace::member);
    AtomicReference<String> ifItLives = new AtomicReference<>("Nothing was changed.");
    try (BlockStore store = HostPorts.storage().open(path, TIMEOUT)) {
      FencedHost fenced =
          new FencedHost(
              new LeaseArea(store, 0, image.geometry()),
              Name.of(LeaseDirectory.LOCKSPACE),
              by,
              HostName.current(),
              TIMEOUT,
              HostPorts.clock(),
              HostPorts.pause());
      fenced.run(
          records,
          watched,
          step -> {
            ifItLives.set(after(step));
            report(step, name, hosts, terminal);
          });
    } catch (StorageException e) {
      throw Faults.of(e);
    } catch (LeaseException e) {
      if (e.code() == ErrorCode.HOSTID_BUSY) {
        String then = ifItLives.get();
        throw new Failure(ExitCode.LEASE_BUSY, Printable.lines(e.detail()) + "\n" + then, e);
      }
      throw Faults.of(path, e);
    }
  }

  /** Fails if the host has written to its record since it was shown, because then it is not off. */
  private static LeaderRecord asShown(SeenHost host, LeaderRecord now) throws Failure {
    if (host.timestamp() != now.timestamp()
        || host.generation() != now.ownerGeneration()
        || !now.resourceName().toString().equals(host.signed())) {
      throw new Failure(
          ExitCode.LEASE_BUSY,
          described(host)
              + " is alive: it has written to its record meanwhile\nNothing was changed.");
    }
    return now;
  }

  private static String after(FencedHost.Step last) {
    return last == FencedHost.Step.MARKED
        ? "None of its leases was given away. If it reads in its record that it was fenced, it"
            + " stops its guests."
        : "ITS LEASES ARE FREE, and its guests may still write: power it off now.";
  }

  private static void report(
      FencedHost.Step step, String name, List<SeenHost> hosts, Terminal terminal) {
    int slowest = hosts.stream().mapToInt(host -> host.ioTimeout()).max().orElse(0);
    Instant now = HostPorts.clock().wallTime();
    String then = ClockTime.of(now.plus(FencedHost.interval(slowest)), now);
    String host = Printable.line(name);
    switch (step) {
      case MARKED ->
          terminal.printError(
              "the leases of %s will be free at %s, unless it renews them before"
                  .formatted(name, then));
      case FREE -> {
        terminal.print(
            "the leases of %s are free since %s; \"leasehold status\" says which of its guests are down%n"
                .formatted(host, ClockTime.of(now, now)));
        terminal.flush();
        terminal.printError("watching for late writes from " + name + " until " + then);
      }
      case REVIVED ->
          terminal.printError(
              ("A LATE WRITE OF %s HAS ARRIVED: make sure that it is off. Its leases were set free"
                      + " again")
                  .formatted(name));
    }
  }
}
