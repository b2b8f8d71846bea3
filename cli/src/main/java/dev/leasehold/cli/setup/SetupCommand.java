// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cli.cluster.AcceptedRisks;
import dev.leasehold.cli.cluster.ClusterStores;
import dev.leasehold.cli.cluster.Configuration;
import dev.leasehold.cli.local.Audited;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.host.Mode;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.area.LockspaceAreaReader;
import dev.leasehold.console.area.LockspaceImage.Slot;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.daemon.config.BadOptionException;
import dev.leasehold.daemon.config.DaemonOption;
import dev.leasehold.daemon.config.DaemonOptions;
import dev.leasehold.daemon.config.SanlockConf;
import dev.leasehold.libvirt.check.ConfinementCheck;
import dev.leasehold.libvirt.check.HostEnvironment;
import dev.leasehold.libvirt.check.LocalDirectoriesCheck;
import dev.leasehold.libvirt.check.OutageCheck;
import dev.leasehold.libvirt.check.ReplicationCheck;
import dev.leasehold.libvirt.check.SwitchCheck;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.HostName;
import dev.leasehold.ondisk.HostNames;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** {@code leasehold setup}: shows the plan for this host, asks once, and carries the plan out. */
@Command(
    name = "setup",
    header = "set this host up: disk leases, high availability, a watchdog",
    description =
        """
        Run it as root on every host, with the directory that all of them share. It
        lists its changes and asks once. Guests keep running. Instead of a directory
        it takes a block device that all hosts see. One that is all zero is formatted;
        one that holds anything else than leases is refused.

        A new store becomes a cluster: its guests get disk leases and high availability
        (HA), and survive an outage of the storage. Each host gets the cluster key,
        with ssh from another host, a watchdog, an open UDP port, and ssh keys for
        migrations. With --locks-only a host gets only disk leases and a watchdog.

        A share has one store. If the directory has none, but another directory of
        its share does, the command names that one, and changes nothing.

        A host that joins an existing store takes the mode of that store. A site that
        has only locks becomes a cluster with --cluster.

        If the storage was replaced, restored or rolled back, the command says so, and
        recovers the cluster. Run it on each host, one after the other.

        Settings that are correct already stay, so a second run changes nothing.
        --remove restores the previous configuration.

        The exit code is that of "leasehold status" at the end: 0 if guests are
        protected. It is also 0 if a recovery only waits for other hosts, or if the
        only alarm is that HA guests are down. It is 1 if this host lacks the cluster
        key that it needs. With --dry-run it is 0 if nothing is to be changed or
        missing, else 1.
        """,
    footer =
        """
          leasehold setup /mnt/share/leases
              Sets the first host up.
          leasehold setup /mnt/share/leases --join kvm1
              Sets a further host up.
          leasehold setup --cluster /mnt/share/leases
              Makes a cluster of a site that has only locks.
          leasehold setup --yes --accept shared /srv/leases
              Sets up a host that shares its disks with no other one.
        """)
public final class SetupCommand extends Subcommand implements Audited {
  private final HostPrograms programs = HostPrograms.REAL;

  @Mixin final SetupOptions options = new SetupOptions();

  @Mixin final AcceptedRisks risks = new AcceptedRisks();

  @Parameters(index = "0", arity = "0..1", paramLabel = "DIRECTORY")
  Optional<String> storePath = Optional.empty();

  @Override
  public boolean asksForChange() {
    return !options.dryRun;
  }

  @Override
  public int run(Terminal terminal) throws Failure {
    if (options.remove == storePath.isPresent()) {
      throw new UsageException("give either the directory that all hosts share, or --remove");
    }
    LibvirtPart.requireHost();
    // With --remove there is no operand, and this path is not used.
    Path directory = Path.of(storePath.orElse("")).toAbsolutePath().normalize();
    LeaseDirectory leases = new LeaseDirectory(directory.toString(), LeaseDirectory.Origin.NAMED);
    return options.remove ? remove(terminal) : setUp(leases, terminal);
  }

  private int setUp(LeaseDirectory leases, Terminal terminal) throws Failure {
    Choices choices = Choices.of(options);
    ConfigFiles files = Configuration.readUsual();
    LeaseholdConfig config = files.config();
    HostEnvironment host = Configuration.host(() -> 0);
    LeaseStore store = leases.store();
    LibvirtPart.requireFit(host, config, store);
    Optional<String> preparation = ClusterStores.plan(store, config, risks.topics(), terminal);
    ClusterStores.requireSafe(ReplicationCheck.ofAllGuests(), risks.topics(), terminal);
    LibvirtPart.requireNoHoldersElsewhere(leases);

    SetupHost machine = machine(config.hostName().orElseGet(HostName::current), daemonUser());
    Settling settling = new Settling(machine, leases, terminal);
    RecoveryPart recovery = new RecoveryPart(machine, files, store, options, terminal);
    if (!recovery.run(settling.isRunningWithoutObstacle())) {
      return ExitCode.NO.number();
    }
    LibvirtPart.requireTogether(config, Path.of(leases.path()), terminal);
    List<String> proposed =
        machine.usesPlugin() || recovery.stillAwaited().isPresent()
            ? List.of()
            : LocalDirectoriesCheck.proposals(host, config, store.path());
    boolean asks = choices.isAttended() && !options.dryRun;
    List<String> local =
        LocalPart.confirm(
            options.local,
            proposed,
            config.localDisks(),
            question -> asks ? terminal.ask(question) : Optional.empty());
    SiteSurvey site = SiteSurvey.read(machine, files, store);
    if (!options.dryRun
        && ModePart.choose(site, choices) == Mode.CLUSTER
        && KeyPart.hasNobodyToAskYet(site, choices)) {
      site = settling.awaitFounder(site);
    }
    if (asks && choices.mail().isEmpty() && recovery.stillAwaited().isEmpty()) {
      choices = choices.mailing(MailPart.ask(site, ModePart.choose(site, choices), terminal::ask));
    }
    while (true) {
      Mode mode = ModePart.choose(site, choices);
      // The question comes before the list of hosts, whose names may be forged.
      if (asks
          && mode == Mode.CLUSTER
          && choices.join().isEmpty()
          && KeyPart.fetches(site, choices)) {
        choices =
            choices.joining(
                terminal
                    .ask("From which of your hosts shall ssh fetch the cluster key? ")
                    .map(String::strip)
                    .filter(it -> !it.isEmpty()));
      }
      Plan plan = planOfParts(site, choices, mode, preparation);
      printHosts(leases, terminal);
      LocalPart.addTo(plan, site, local, proposed);
      new LibvirtPart(programs).addTo(plan, site, host, leases);
      PoolPart.addTo(plan, machine, store.path(), options.pool, !options.yes, PoolPart::sharingOf);
      noteStorage(plan, site, StorePart.getsLeaseholdFormat(site, choices, mode), host);
      terminal.print(plan.isEmpty() && recovery.stillAwaited().isPresent() ? "" : plan.text());
      if (options.dryRun) {
        Settling.printToDo(plan.toDo(), terminal);
        return plan.exitCode((plan.isEmpty() ? ExitCode.OK : ExitCode.NO).number());
      }
      if (!askForConsent(plan, terminal)) {
        return ExitCode.NO.number();
      }
      plan.execute(terminal, settling::awaitJoin);
      if (!plan.isAbandoned()) {
        List<String> awaited = recovery.stillAwaited().orElse(List.of());
        int code = finish(plan, settling, awaited, terminal);
        if (awaited.isEmpty() && plan.toDo().isEmpty()) {
          terminal.print(
              MailPart.conclude(machine, mode, config, Configuration.readUsual().config()));
        }
        return code;
      }
      terminal.print("Another host has just created the cluster, so this host joins it.\n");
      site = settling.awaitFounder(site);
    }
  }

  /**
   * Plans all that must be in place before the daemon starts.
   *
   * @param preparation what has to be done to the storage first, in words; empty if nothing
   */
  static Plan planOfParts(SiteSurvey site, Choices choices, Mode mode, Optional<String> preparation)
      throws Failure {
    Plan plan = new Plan();
    StorePart.addTo(plan, site, choices, mode, preparation);
    if (!choices.options().noMountOptions) {
      new MountPart(site.machine()).addTo(plan, site.store().path());
    }
    HaPart.addRemovalTo(plan, site.machine());
    WatchdogPart.addTo(plan, site, choices);
    if (mode == Mode.LOCKS_ONLY) {
      ModePart.noteLocksOnly(plan, site, choices);
      MailPart.addTo(plan, site, choices, mode);
      return plan;
    }
    KeyPart.addTo(plan, site, choices);
    HaPart.addTo(plan, site, choices);
    MailPart.addTo(plan, site, choices, mode);
    FirewallPart.addTo(plan, site, choices);
    if (StorePart.getsLeaseholdFormat(site, choices, mode)) {
      LockRecoveryPart.addTo(plan, site, choices);
    }
    SshPart.addTo(plan, site, choices);
    if (site.isFounder()) {
      plan.step("", _ -> site.endFounding());
    }
    return plan;
  }

  /**
   * Prints the outcome of the setup, and returns its exit code. While a recovery awaits other
   * hosts, this host's daemon cannot join, and the setup succeeds without that join.
   */
  private static int finish(Plan plan, Settling settling, List<String> awaited, Terminal terminal)
      throws Failure {
    if (awaited.isEmpty()) {
      return settling.finish(plan);
    }
    terminal.print(
        "The recovery waits for %s. Run this command there next. For a host whose power is off, run it here with: --off HOST\n"
            .formatted(Printable.line(String.join(", ", awaited))));
    Settling.printToDo(plan.toDo(), terminal);
    return plan.exitCode(ExitCode.OK.number());
  }

  private static void noteStorage(
      Plan plan, SiteSurvey site, boolean survivesOutages, HostEnvironment host) {
    String store = site.store().path();
    List<Problem> found = new ArrayList<>(LocalDirectoriesCheck.of(host, site.config(), store));
    found.removeIf(it -> it.severity() == Severity.NOTICE);
    if (survivesOutages) {
      CheckResult.problems(OutageCheck.of(host, site.config(), store)).stream()
          .filter(it -> !OutageCheck.isLostLocksWarning(it))
          .forEach(found::add);
      if (site.isFounder()) {
        SwitchCheck.of(host.root(), site.config(), store, List.of()).ifPresent(found::add);
      }
    }
    ConfinementCheck.of(host.root()).ifPresent(found::add);
    found.forEach(it -> plan.note(it.cause() + "; " + it.remedy() + "."));
  }

  private int remove(Terminal terminal) throws Failure {
    LibvirtPart.requireNoHolders();
    SetupHost machine = machine(HostName.current(), OptionalInt.empty());
    Plan plan = new Plan();
    new LibvirtPart(programs).addRemovalTo(plan, machine);
    HaPart.addRemovalTo(plan, machine);
    WatchdogPart.addRemovalTo(plan, machine);
    FirewallPart.addRemovalTo(plan, machine);
    LockRecoveryPart.addRemovalTo(plan, machine);
    new MountPart(machine).addRemovalTo(plan);
    SshPart.addRemovalTo(plan, machine);
    MailPart.addRemovalTo(plan, machine);
    terminal.print(plan.text());
    if (plan.isEmpty()) {
      return ExitCode.OK.number();
    }
    if (options.dryRun || !askForConsent(plan, terminal)) {
      return ExitCode.NO.number();
    }
    // Check again, because the user may have taken long to answer.
    LibvirtPart.requireNoHolders();
    plan.execute(terminal, () -> {});
    terminal.print("Done.\n");
    return ExitCode.OK.number();
  }

  private SetupHost machine(String name, OptionalInt daemonUser) throws Failure {
    return new SetupHost(
        Path.of("/"),
        ConfigFiles.LEASEHOLD,
        StateDirectory.path(),
        name,
        LibvirtPart.usesPlugin(),
        daemonUser,
        programs);
  }

  /** The user that {@code uname} in sanlock.conf names; empty if it names none. */
  private static OptionalInt daemonUser() throws Failure {
    DaemonOptions.Builder options = new DaemonOptions.Builder();
    try {
      SanlockConf.read(SanlockConf.DEFAULT, options);
    } catch (BadOptionException e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, e.message(), e);
    }
    return options.build().text(DaemonOption.UNAME).flatMap(Account::ofUser).stream()
        .mapToInt(Account::uid)
        .filter(uid -> uid != 0)
        .findFirst();
  }

  private boolean askForConsent(Plan plan, Terminal terminal) throws Failure {
    if (plan.isEmpty() || options.yes) {
      return true;
    }
    Optional<String> answer = terminal.ask("Change that? [y/N] ");
    if (answer.isEmpty()) {
      throw new UsageException(
          "there is no terminal to ask for confirmation: add --yes, or --dry-run");
    }
    boolean isYes = Terminal.isYes(answer.get());
    if (!isYes) {
      terminal.print("Nothing was changed.\n");
    }
    return isYes;
  }

  /** Names the hosts that use the store, so that the administrator notices a wrong directory. */
  private static void printHosts(LeaseDirectory leases, Terminal terminal) throws Failure {
    List<String> names = hosts(leases);
    terminal.print(
        names.isEmpty()
            ? "No host has leases in "
                + leases.path()
                + " yet. If others are set up already, this is the wrong directory.\n"
            : leases.path() + " has the leases of " + String.join(", ", names) + ".\n");
  }

  private static List<String> hosts(LeaseDirectory directory) throws Failure {
    if (!directory.store().hasLockspace()) {
      return List.of();
    }
    List<Slot> slots =
        LockspaceAreaReader.readOnce(directory).notRetired(directory.store().records());
    return HostNames.ofCluster(slots.stream().map(slot -> slot.record().resourceName()));
  }
}
