// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cli.local.Audited;
import dev.leasehold.cli.local.WatchedRead;
import dev.leasehold.cli.view.StatusText;
import dev.leasehold.cli.view.Table;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.KnownStore;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.ListSyntax;
import dev.leasehold.cluster.config.OutageSettings;
import dev.leasehold.cluster.config.RestartPolicy.Scope;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.cluster.key.SealedSettings;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.DeadHostStall;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.LockspaceSnapshot;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.lease.Timing;
import dev.leasehold.linux.HostName;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.report.OutageText;
import dev.leasehold.report.json.Json;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import tools.jackson.databind.node.ObjectNode;

/** {@code leasehold settings}: shows or changes the settings that all hosts share. */
@Command(
    name = "settings",
    header = "show or change the settings that all hosts share",
    description =
        """
        The settings io_timeout, watchdog_fire_timeout,
        restart_guests, reboot_wait, outage_tolerance, isolation_tolerance,
        restart_first, restart_wait, memory_overcommit, migration_stream and
        notify_mail are kept once, in the lease store, and override each host's
        leasehold.conf. Without operands, the command shows them, and the values
        that each host has in effect.

        With KEY and VALUE it changes one; run that as root on one host. The value
        "unset" leaves the key to each host's file. Each host takes the new value by
        itself, while its guests keep running. The command waits up to 45 s for that,
        and names the hosts that have not done so yet. A host takes a new io_timeout
        only when its daemon is stopped and started while it has no guests.

        In a cluster, a change needs the cluster key. notify_mail and restart_guests
        need a cluster, and restart_guests cannot be unset.
        """,
    footer =
        """
          leasehold settings
              Shows the settings of the cluster and of each host.
          leasehold settings restart_guests all
              Enables high availability for every host, also for those that join
              later.
        """)
public final class SettingsCommand extends Subcommand implements Audited {
  /** The value which says that the cluster does not set a key. */
  private static final String UNSET = "unset";

  @Mixin final Configuration configuration = new Configuration();

  @Option(names = "--json", description = "Print the settings as JSON.")
  boolean json;

  @Parameters(index = "0", arity = "0..1", paramLabel = "KEY")
  Optional<String> givenKey = Optional.empty();

  @Parameters(index = "1", arity = "0..1", paramLabel = "VALUE")
  Optional<String> givenValue = Optional.empty();

  @Override
  public boolean asksForChange() {
    return givenValue.isPresent()
        && ClusterSettings.KEYS.stream().map(Key::text).anyMatch(givenKey.orElseThrow()::equals);
  }

  @Override
  public int run(Terminal terminal) throws Failure {
    List<String> operands = Stream.concat(givenKey.stream(), givenValue.stream()).toList();
    if (operands.size() == 1) {
      throw new UsageException("give a key and its value, or nothing");
    }
    if (operands.size() == 2 && operands.getFirst().equals(Key.RETIRED)) {
      terminal.print(Key.RETIRED_NOTICE + ". Nothing was changed.\n");
      return ExitCode.OK.number();
    }
    ConfigFiles files = configuration.read();
    LeaseholdConfig config = files.config();
    if (!operands.isEmpty()) {
      Key key = key(operands.getFirst());
      if (key == Key.RESTART_GUESTS) {
        requireHaDefault(config, operands.getLast());
      }
      if (key == Key.NOTIFY_MAIL && !Configuration.isMember(config)) {
        throw new Failure(
            ExitCode.BAD_CONFIGURATION,
            "a host with only locks keeps its own mail address\n"
                + "Run on each host: leasehold setup --mail ADDRESS "
                + config.diskLeaseDir());
      }
      if (key == Key.RESTART_FIRST && !operands.getLast().equals(UNSET)) {
        setRestartOrder(config, operands.getLast(), terminal);
      } else {
        set(config, key, operands.getLast(), terminal);
      }
      if (operands.getLast().equals(UNSET)) {
        terminal.print("Each host goes back to the value in its own files.\n");
        ClusterSettings own = ClusterSettings.allOf(files.withoutClusterSettings().config());
        awaitHere(new SettingWait(config, key, own.values().getOrDefault(key, "")), terminal);
      }
      return ExitCode.OK.number();
    }
    Work<String> read =
        (store, lockspace) ->
            text(ClusterSettings.read(store.records()).values(), hosts(store, lockspace));
    Optional<String> outage = WatchedRead.of(config, () -> terminal.print(inCluster(config, read)));
    if (outage.isPresent()) {
      terminal.printError(
          StatusText.notCurrent(outage)
              + "This is the copy of the cluster's settings that this host keeps.");
      Records memory =
          RecordDirectory.readableByAll(StateDirectory.path().resolve(ClusterSettings.MEMORY));
      ClusterSettings copy = ClusterSettings.remembered(memory, config.diskLeaseDir());
      terminal.print(text(copy.values(), Map.of()));
    }
    return ExitCode.OK.number();
  }

  private static void requireHaDefault(LeaseholdConfig config, String value) throws Failure {
    if (List.of("none", UNSET).contains(value.strip().toLowerCase(Locale.ROOT))) {
      throw new UsageException(
          "restart_guests is all, autostart or chosen. To turn HA off: leasehold ha off");
    }
    Configuration.requireCluster(config, "leasehold settings restart_guests");
  }

  private static void setRestartOrder(LeaseholdConfig config, String typed, Terminal terminal)
      throws Failure {
    RestartOrder order = inCluster(config, (_, _) -> RestartOrder.among(guestRecords(config)));
    List<String> names = order.namesIn(typed);
    set(config, Key.RESTART_FIRST, ListSyntax.GUESTS.format(names), terminal);
    order
        .warning(names)
        .ifPresent(it -> terminal.printError("warning: " + it.cause() + "; " + it.remedy()));
  }

  /** A host with only locks keeps no records of guests. */
  private static List<GuestRecord> guestRecords(LeaseholdConfig config) throws IOException {
    return ClusterKey.exists(ClusterKey.FILE)
        ? GuestStores.readOnly(config.diskLeaseDir()).records()
        : List.of();
  }

  /** Changes one setting of the cluster, and waits until the hosts have taken its new value. */
  public static void set(LeaseholdConfig config, Key key, String value, Terminal terminal)
      throws Failure {
    terminal.print(inCluster(config, (store, _) -> change(config, store, key, value, terminal)));
  }

  /** Reads the cluster's {@code restart_guests}, or takes this host's if the cluster sets none. */
  public static Scope restartGuests(LeaseholdConfig config) throws Failure {
    Work<ClusterSettings> read =
        (store, _) ->
            Files.isReadable(ClusterKey.FILE)
                ? accepted(store).settings()
                : ClusterSettings.read(store.records());
    return inCluster(config, read)
        .restartGuests()
        .map(Scope::of)
        .orElse(config.restarts().guests());
  }

  /** Waits until this host obeys a value, and says so if it does not. */
  private static void awaitHere(SettingWait wait, Terminal terminal) throws Failure {
    String own = wait.config().hostName().orElseGet(HostName::current);
    Map<String, Optional<HostRecord>> here =
        inCluster(wait.config(), (store, _) -> wait.await(store, own::equals, terminal));
    terminal.print(wait.laggards(here));
  }

  /**
   * Reads the host records of the lockspace's members whose names pass {@code isNamed}. A member
   * that is not live is listed without its record, because no daemon there applies a setting.
   */
  static Map<String, Optional<HostRecord>> members(
      LeaseStore store, Predicate<String> isNamed, LiveMembers live) throws IOException {
    Map<String, Optional<HostRecord>> hosts = new TreeMap<>();
    try {
      for (LeaderRecord member :
          store.lockspace().map(LockspaceSnapshot::members).orElse(List.of())) {
        Optional<HostRecord> record = recordOf(store, member);
        String name =
            record.map(HostRecord::name).orElse(HostNames.displayName(member.resourceName()));
        if (isNamed.test(name) && !HostNames.isRun(member.resourceName().toString())) {
          // A host that was reset may have left a further host id behind.
          hosts.merge(name, record.filter(_ -> live.has(member)), (a, b) -> a.or(() -> b));
        }
      }
    } catch (LeaseException e) {
      throw new IOException(e.getMessage(), e);
    }
    return hosts;
  }

  private static Optional<HostRecord> recordOf(LeaseStore store, LeaderRecord member)
      throws IOException {
    return HostRecord.read(store.records(), member.ownerId())
        .filter(record -> record.member().generation() == member.ownerGeneration());
  }

  @FunctionalInterface
  interface Work<T> {
    T in(LeaseStore store, LockspaceSnapshot lockspace) throws Failure, IOException;
  }

  /** Does some work in the lease store, and converts its errors into messages for the user. */
  static <T> T inCluster(LeaseholdConfig config, Work<T> work) throws Failure {
    LeaseStore store = LeaseStore.at(HostPorts.system(), config.store());
    try {
      return work.in(store, requireLockspace(store));
    } catch (ClusterKeyException e) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "the cluster's settings must be sealed with the cluster key, so nothing was changed: "
              + Reason.of(e),
          e);
    } catch (DamagedRecordException e) {
      String record = store.records().describe(ClusterSettings.RECORD);
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "%s is damaged: %s\nTo replace it by this host's copy, set any value: leasehold settings KEY VALUE"
              .formatted(record, Printable.line(String.valueOf(e.getMessage()))),
          e);
    } catch (IOException e) {
      throw new Failure(
          ExitCode.IO_ERROR,
          "the settings in %s: %s\nRun this as root, or as the user of uname if the server squashes root, and check that storage."
              .formatted(Printable.line(store.path()), Reason.of(e)),
          e);
    }
  }

  private static LockspaceSnapshot requireLockspace(LeaseStore store) throws Failure {
    try {
      store.requireAnswer();
      Optional<LockspaceSnapshot> lockspace = store.lockspace();
      if (lockspace.isEmpty()) {
        throw new Failure(
            ExitCode.NO_INPUT,
            "there is no cluster in %s\nMount its storage, or set this host up first: leasehold setup DIRECTORY"
                .formatted(Printable.line(store.path())));
      }
      new KnownStore(HostPorts.system(), store).requireSame(lockspace.get().identity());
      return lockspace.get();
    } catch (LeaseFailure e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, Printable.line(e.message()), e);
    } catch (LeaseException e) {
      throw new Failure(
          ExitCode.IO_ERROR, Faults.message(Printable.line(store.path()), e.code(), e.detail()), e);
    }
  }

  private static Key key(String text) throws UsageException {
    List<String> keys = ClusterSettings.KEYS.stream().map(Key::text).toList();
    if (!keys.contains(text)) {
      throw new UsageException(
          "the cluster has no setting \"%s\"; its settings are %s"
              .formatted(Printable.line(text), String.join(", ", keys)));
    }
    return ClusterSettings.KEYS.get(keys.indexOf(text));
  }

  /** Changes a setting, and returns the lines that say which hosts have taken its new value. */
  private static String change(
      LeaseholdConfig config, LeaseStore store, Key key, String value, Terminal terminal)
      throws Failure, IOException {
    boolean needsSeal =
        key == Key.RESTART_GUESTS || key == Key.NOTIFY_MAIL || key == Key.MIGRATION_STREAM;
    if (!ClusterKey.exists(ClusterKey.FILE) && (needsSeal || isSealed(store))) {
      ClusterKey _ = ClusterKey.read(ClusterKey.FILE); // This fails, and says how to get the key.
    }
    SealedSettings.Accepted accepted = accepted(store);
    ClusterSettings before = accepted.settings();
    ClusterSettings after;
    try {
      Optional<String> wanted = Optional.of(value).filter(text -> !text.equals(UNSET));
      after =
          key == Key.ISOLATION_TOLERANCE ? before.withIsolation(wanted) : before.with(key, wanted);
      if (key == Key.ISOLATION_TOLERANCE && after.isolation().isPositive()) {
        requireFitForIsolation(store, after.failsOverFast());
      }
      ClusterSettings _ =
          SealedSettings.of(store.records(), ClusterKey.FILE)
              .change(before, after, HostPorts.clock().wallTime());
      if (accepted.refusal().isPresent()) {
        terminal.printError(
            "the cluster's settings are damaged, unsealed or outdated, so this host's copy replaces"
                + " them");
      }
    } catch (ConfException e) {
      throw new UsageException(Printable.line(e.message()));
    }
    terminal.print(announcement(key, after.values().getOrDefault(key, UNSET)));
    if (key == Key.ISOLATION_TOLERANCE && !after.fireTimeout().equals(before.fireTimeout())) {
      terminal.print(
          "With it, the cluster's watchdog_fire_timeout is %s now.\n"
              .formatted(after.values().getOrDefault(Key.WATCHDOG_FIRE_TIMEOUT, UNSET)));
    }
    if (key == Key.ISOLATION_TOLERANCE && after.values().containsKey(key)) {
      // The configuration still has the cluster's former watchdog timeout.
      int unset =
          before.fireTimeout().isPresent()
              ? Timing.DEFAULT.watchdogFire()
              : config.watchdogFireTimeout();
      Timing timing = new Timing(config.ioTimeout(), after.fireTimeout().orElse(unset));
      Duration failover = OutageSettings.failoverTime(after.isolation(), timing);
      terminal.print(
          "The guests of a dead host then fail over after %d s, unless that host is fenced.\n"
              .formatted(failover.toSeconds()));
      Duration former = OutageSettings.failoverTime(before.isolation(), timing);
      if (former.compareTo(failover) > 0 && former.compareTo(timing.hostDead(0)) > 0) {
        terminal.print(
            "The hosts shorten their time gradually, so a failover may take longer during the next %d minutes.\n"
                .formatted(former.toMinutes() + 1));
      }
    }
    if (key == Key.IO_TIMEOUT) {
      terminal.print("A host takes it when its daemon is stopped and started without guests.\n");
    }
    return after.values().containsKey(key) ? awaitHosts(config, store, key, after, terminal) : "";
  }

  private static String awaitHosts(
      LeaseholdConfig config, LeaseStore store, Key key, ClusterSettings after, Terminal terminal)
      throws IOException {
    SettingWait wait = new SettingWait(config, key, after.values().getOrDefault(key, ""));
    Map<String, Optional<HostRecord>> hosts = wait.await(store, _ -> true, terminal);
    String text = wait.outcome(hosts);
    if (key == Key.ISOLATION_TOLERANCE && after.fireTimeout().isPresent()) {
      // One restart applies both, unless the host's watchdog keeps its timeout.
      String seconds = Integer.toString(after.fireTimeout().getAsInt());
      text += new SettingWait(config, Key.WATCHDOG_FIRE_TIMEOUT, seconds).laggards(hosts);
    }
    boolean hasLaggards = !wait.laggards(hosts).isEmpty();
    if (hasLaggards && (key == Key.RESTART_GUESTS || key == Key.NOTIFY_MAIL)) {
      text += "Each host needs the cluster key; \"leasehold key\" says whether it has it.\n";
    }
    return text;
  }

  /** Returns the settings that this host obeys, or is about to obey. */
  static SealedSettings.Accepted accepted(LeaseStore store) throws IOException {
    ClusterSettings copy =
        ClusterSettings.remembered(HostPorts.system().memory(ClusterSettings.MEMORY), store.path());
    try {
      return SealedSettings.of(store.records(), ClusterKey.FILE).acceptedOver(copy);
    } catch (DamagedRecordException e) {
      return new SealedSettings.Accepted(copy, Optional.of(Reason.of(e)));
    }
  }

  /** Whether the settings show that some host has a cluster key. */
  static boolean isSealed(LeaseStore store) throws IOException {
    try {
      return !SealedSettings.claimedKeyIds(store.records()).isEmpty();
    } catch (DamagedRecordException e) {
      return false;
    }
  }

  /** Returns the line that confirms a new value, and says what it means for HA. */
  private static String announcement(Key key, String value) {
    boolean isList = key == Key.RESTART_FIRST && !value.equals(UNSET);
    String shown = isList ? RestartOrder.quoted(ListSyntax.GUESTS.parse(value)) : value;
    String line = "The cluster's %s is now %s.".formatted(key.text(), shown);
    return key == Key.RESTART_GUESTS
        ? line + " " + describeHaDefault(Scope.of(value))
        : line + "\n";
  }

  /** Returns a line that explains the cluster's default for HA. */
  public static String describeHaDefault(Scope usual) {
    return switch (usual) {
      case NONE, CHOSEN -> "By default, guests have no HA.\n";
      case AUTOSTART -> "By default, the guests that have autostart enabled have HA.\n";
      case ALL -> "By default, all guests have HA.\n";
    };
  }

  private static void requireFitForIsolation(LeaseStore store, boolean isFast) throws Failure {
    Optional<DeadHostStall> stall = store.deadHostStall();
    if (isFast && stall.isPresent()) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "a fast failover is not possible with leases in %s: %s\nFor a fast failover, keep the leases on other storage, such as a block device."
              .formatted(Printable.line(store.path()), stall.get().againstFastFailover()));
    }
    if (!requireLockspace(store).first().hasLeaseholdFormat()) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "isolation_tolerance needs Leasehold's format, and %s has sanlock's\nIf no host runs sanlock's daemon, convert it first: %s"
              .formatted(Printable.line(store.path()), OutageText.CONVERT));
    }
  }

  /**
   * The settings in effect on each host that has not left. The io timeout is that of its delta
   * lease.
   */
  private static Map<String, Map<Key, String>> hosts(LeaseStore store, LockspaceSnapshot lockspace)
      throws IOException {
    Map<String, Map<Key, String>> hosts = new TreeMap<>();
    for (LeaderRecord member : lockspace.members()) {
      if (!HostNames.isRun(member.resourceName().toString())) {
        Map<Key, String> values = new TreeMap<>();
        recordOf(store, member).ifPresent(record -> values.putAll(record.settings().values()));
        values.put(Key.IO_TIMEOUT, Integer.toString(member.ioTimeout()));
        hosts.put(HostNames.displayName(member.resourceName()), values);
      }
    }
    return hosts;
  }

  private String text(Map<Key, String> cluster, Map<String, Map<Key, String>> hosts) {
    if (json) {
      List<ObjectNode> all = new ArrayList<>();
      hosts.forEach((host, values) -> all.add(json(values).put("host", host)));
      return Json.indented(new SettingsJson(json(cluster), all));
    }
    Table table = new Table(row("", Key::text));
    table.row(row("(cluster)", key -> cluster.getOrDefault(key, UNSET)));
    hosts.forEach((host, values) -> table.row(row(host, key -> values.getOrDefault(key, "?"))));
    return table.text().orElseThrow();
  }

  record SettingsJson(ObjectNode cluster, List<ObjectNode> hosts) {}

  private static ObjectNode json(Map<Key, String> values) {
    ObjectNode json = Json.object();
    ClusterSettings.KEYS.forEach(key -> json.put(key.text(), values.get(key)));
    return json;
  }

  private static String[] row(String name, Function<Key, String> cell) {
    return Stream.concat(Stream.of(name), ClusterSettings.KEYS.stream().map(cell))
        .toArray(String[]::new);
  }
}
