// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cli.cluster.Configuration;
import dev.leasehold.cli.cluster.GuestStores;
import dev.leasehold.cli.cluster.SettingsCommand;
import dev.leasehold.cli.local.Audited;
import dev.leasehold.cli.local.DaemonInquiry;
import dev.leasehold.cli.local.VisibleEffect;
import dev.leasehold.cli.local.WatchedRead;
import dev.leasehold.cli.view.StatusText;
import dev.leasehold.cli.view.Table;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.Values;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.PlacementRules;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonReport;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeSet;
import java.util.UUID;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** {@code leasehold ha}: enables or disables high availability, and sets the placement rules. */
@Command(
    name = "ha",
    header = "enable or disable high availability, and set rules on where guests run",
    description =
        """
        A guest with high availability (HA) is restarted when its QEMU crashes, and
        fails over to another host when its host dies. With GUEST, which is a name or
        a UUID, the choice belongs to that guest and follows it from host to host.
        "default" leaves it to the cluster again.

        Without GUEST the command sets the cluster's default, which is the setting
        restart_guests: "on" for all guests, "autostart" for those that have autostart
        enabled, and "off" for no guest. A guest's own choice overrides the default.
        Rules hold for every failover, move and start by Leasehold. It never breaks
        --only or a reservation. A failover breaks --together and --apart only if the
        guest would otherwise stay down. Setting a rule moves no guest.

        Without operands it shows the default, the exceptions and the rules. Needs root and the
        cluster key.
        """,
    footer =
        """
          leasehold ha on
              Gives all guests high availability.
          leasehold ha test1 off
              Exempts the guest test1.
          leasehold ha db1 --apart db
              Keeps db1 off the hosts that run another guest of the group db.
          leasehold ha erp --only kvm1,kvm2
              Lets erp run on no other host, even if it then stays down.
        """)
public final class HaCommand extends Subcommand implements Audited {
  @Mixin RuleOptions rules = new RuleOptions();

  @Parameters(index = "0", arity = "0..1", paramLabel = "GUEST")
  Optional<String> subject = Optional.empty();

  @Parameters(index = "1", arity = "0..1", paramLabel = "on|off|default")
  Optional<String> setting = Optional.empty();

  @Override
  public boolean asksForChange() {
    return subject.isPresent() || rules.areOfHost();
  }

  @Override
  public List<String> namedGuests() {
    return setting.isEmpty() && !rules.areOfGuest() ? List.of() : subject.stream().toList();
  }

  @Override
  public int run(Terminal terminal) throws Failure {
    LeaseholdConfig config = Configuration.readUsual().config();
    rules.validate(subject.isPresent());
    Configuration.requireCluster(config, "leasehold ha");
    GuestStore store = GuestStores.writable(config);
    try {
      if (rules.areOfHost()) {
        rules.applyToHost(store, factsOf(store, config), terminal);
        VisibleEffect.await(config.diskLeaseDir(), terminal);
      } else if (subject.isEmpty()) {
        show(config, store, terminal);
      } else if (setting.isEmpty() && !rules.areOfGuest()) {
        SettingsCommand.set(config, Key.RESTART_GUESTS, defaultOf(subject.orElseThrow()), terminal);
      } else {
        change(config, store, terminal);
      }
      return ExitCode.OK.number();
    } catch (IOException e) {
      throw GuestStores.failure(e, config);
    }
  }

  /** Returns the value of {@code restart_guests} for a word of this command. */
  private static String defaultOf(String word) throws UsageException {
    return switch (word) {
      case "on" -> "all";
      case "autostart" -> "autostart";
      case "off" -> "chosen";
      default ->
          throw new UsageException(
              "give on, off or autostart for the cluster, or for one guest: leasehold ha %s on"
                  .formatted(ShellWord.of(Printable.line(word))));
    };
  }

  private static Optional<Boolean> choiceOf(String word) throws UsageException {
    Optional<Boolean> choice = Values.bool(word);
    if (choice.isEmpty() && !word.equals("default")) {
      throw new UsageException(
          "HA of a guest is on, off or default, and not \"" + Printable.line(word) + "\"");
    }
    return choice;
  }

  private void change(LeaseholdConfig config, GuestStore store, Terminal terminal)
      throws Failure, IOException {
    String name = Printable.line(subject.orElseThrow());
    boolean switches = setting.isPresent();
    Optional<Boolean> choice = switches ? choiceOf(setting.orElseThrow()) : Optional.empty();
    UUID uuid = find(subject.orElseThrow(), store);
    String guest = uuid.toString();
    if (choice.orElse(false) || rules.restrict()) {
      requireNotLocal(subject.orElseThrow(), config, choice.orElse(false) ? "HA" : "rules");
    }
    if (rules.areOfGuest()) {
      rules.applyToGuest(uuid, subject.orElseThrow(), store, factsOf(store, config), terminal);
    }
    if (switches) {
      store.change(guest, policy -> policy.withHa(choice));
    }
    VisibleEffect.await(config.diskLeaseDir(), terminal);
    if (switches) {
      String state =
          choice.map(isOn -> isOn ? "on" : "off").orElse("left to the cluster's default");
      String limit =
          choice.orElse(false)
              ? obstacle(uuid, config, store).map(", but it cannot fail over: "::concat).orElse("")
              : "";
      terminal.print("HA of guest %s is %s%s.\n".formatted(name, state, Printable.line(limit)));
    }
  }

  /**
   * Reads the cluster. Rules can be set while no daemon runs, and all hosts then count as alive.
   */
  private static FailoverFacts factsOf(GuestStore store, LeaseholdConfig config)
      throws IOException {
    Optional<DaemonReport> daemon =
        DaemonInquiry.ask(new LeaseDirectory(config.diskLeaseDir(), false)).joined();
    return daemon.isPresent()
        ? FailoverInquiry.facts(store, config, daemon.get())
        : FailoverInquiry.facts(store, config, _ -> true);
  }

  /** A local guest has no record, so HA would not even restart it after a crash. */
  private static void requireNotLocal(String name, LeaseholdConfig config, String wanted)
      throws Failure {
    Optional<String> disk =
        name.contains("/") ? Optional.empty() : GuestDisks.localDiskOf(name, config.localDisks());
    if (disk.isPresent()) {
      throw new Failure(
          ExitCode.NO,
          "guest %s cannot have %s, because its disk %s is local\nMove its disks to the shared storage first: see \"Local guests\" in libvirt.md of the manual."
              .formatted(Printable.line(name), wanted, Printable.line(disk.get())));
    }
  }

  /** Says why a guest could not fail over now, as far as its record and the daemon tell. */
  private static Optional<String> obstacle(UUID guest, LeaseholdConfig config, GuestStore store)
      throws IOException {
    String binding = store.record(guest).map(it -> it.guest().hostBinding()).orElse("");
    if (!binding.isEmpty()) {
      return Optional.of("it has " + binding);
    }
    return VisibleEffect.freshReport(config.diskLeaseDir()).stream()
        .flatMap(it -> it.guests().stream())
        .filter(it -> it.uuid().equals(Optional.of(guest)) && it.ha() == Report.Guest.Ha.BLOCKED)
        .map(Report.Guest::cause)
        .findFirst();
  }

  /** Finds a guest on this host, or else among those that have run anywhere in the cluster. */
  private static UUID find(String name, GuestStore store) throws Failure, IOException {
    Optional<UUID> here = GuestsCommand.uuidInLibvirt(name);
    if (here.isPresent()) {
      return here.get();
    }
    Optional<GuestRecord> known = GuestsCommand.listed(name, store.records());
    if (known.isEmpty()) {
      throw new Failure(
          ExitCode.NO_INPUT,
          ("there is no guest %s on this host, and none of that name has run in the"
                  + " cluster%nRun this on a host where \"virsh list --all\" shows it.")
              .formatted(Printable.line(name)));
    }
    return known.get().uuid();
  }

  private static void show(LeaseholdConfig config, GuestStore store, Terminal terminal)
      throws Failure, IOException {
    Optional<String> outage = WatchedRead.of(config, () -> readAndShow(config, store, terminal));
    if (outage.isPresent()) {
      terminal.print(SettingsCommand.describeHaDefault(config.restarts().guests()));
      terminal.printError(
          StatusText.notCurrent(outage) + "\"leasehold guests\" shows which guests have HA.");
    }
  }

  private static void readAndShow(LeaseholdConfig config, GuestStore store, Terminal terminal)
      throws Failure, IOException {
    terminal.print(SettingsCommand.describeHaDefault(SettingsCommand.restartGuests(config)));
    Map<String, Policy> policies = store.policies();
    Table table = new Table("GUEST", "HA", "RULES");
    for (GuestRecord guest : GuestsCommand.byName(store.records())) {
      Policy policy = policies.getOrDefault(guest.uuid().toString(), Policy.DEFAULT);
      List<String> phrases = policy.rules().phrases();
      if (policy.ha().isPresent() || !phrases.isEmpty()) {
        table.row(
            guest.guest().name(),
            policy.ha().map(isOn -> isOn ? "on" : "off").orElse("default"),
            phrases.isEmpty() ? "-" : String.join("; ", phrases));
      }
    }
    table.text().ifPresent(text -> terminal.printWrapped("\n" + text));
    for (String subject : new TreeSet<>(policies.keySet())) {
      if (policies.getOrDefault(subject, Policy.DEFAULT).rules().isReserved()) {
        PlacementRules.hostOf(subject)
            .ifPresent(it ->
                terminal.print(
                    "Host %s is reserved for its own guests.\n".formatted(Printable.line(it))));
      }
    }
  }
}
