// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.leasehold.cli.local.Audited;
import dev.leasehold.cli.local.VisibleEffect;
import dev.leasehold.cli.local.WatchedRead;
import dev.leasehold.cli.view.StatusText;
import dev.leasehold.cli.view.Table;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.cluster.key.SealedSettings;
import dev.leasehold.cluster.key.SshFiles;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.LockspaceSnapshot;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.lease.Member;
import dev.leasehold.linux.HostName;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.json.Json;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/**
 * {@code leasehold key}, which shows, copies and changes the cluster key
 * (docs/guide/cluster-key.md).
 */
@Command(
    name = "key",
    header = "show, copy or change the cluster key",
    description =
        """
        The hosts of a cluster authenticate their messages with a key that only they
        have, and encrypt the definitions of their guests on the shared storage with
        it. "leasehold setup" creates it on the first host, and fetches it on the
        others. A host with only locks has none. Without an ACTION, the command shows
        the id of the key of each host. It needs root, and no action stops a guest.

        "export" prints the secret key, and "import" takes it from standard input.
        "new" creates a key. If there is one already, the old key stays in use beside
        the new one. Bring both to the other hosts, and then run "retire" on each
        host: from then on no record that is sealed with the old key is accepted.
        """,
    footer =
        """
          leasehold key
              Shows which key each host has.
          ssh kvm1 leasehold key export | leasehold key import
              Brings the key from kvm1 to this host.
        """)
public final class KeyCommand extends Subcommand implements Audited {
  private static final String PUSH = "leasehold key export | ssh HOST leasehold key import";

  @Option(
      names = "--stolen",
      description =
          "With \"new\": somebody may have the old key. Drop it at once, with all records of"
              + " guests, because they may be forged. Running guests are recorded again. A stopped"
              + " guest loses the recorded copy of its UEFI variables and TPM state, and then"
              + " starts only on its last host. Each \"ha GUEST on\" ends; \"ha GUEST off\","
              + " pauses, drains and groups are kept.")
  boolean stolen;

  @Option(
      names = "--force",
      description =
          "With \"retire\": do not wait for hosts that are off, have left the cluster, or publish"
              + " no key. Such a host needs the import when it is back. With \"new --stolen\": also"
              + " discard the records that may be the only copy of a definition or of firmware"
              + " state.")
  boolean force;

  @Mixin final Configuration configuration = new Configuration();

  @Option(names = "--json", description = JSON_HELP)
  boolean json;

  @Parameters(index = "0", arity = "0..1", paramLabel = "export|import|new|retire")
  String action = "";

  @Override
  public boolean asksForChange() {
    return List.of("import", "new", "retire").contains(action);
  }

  @Override
  public int run(Terminal terminal) throws Failure {
    if (json && !action.isEmpty()) {
      throw new UsageException("--json goes with no action: leasehold key --json");
    }
    if (stolen && !action.equals("new")) {
      throw new UsageException("--stolen goes only with the action new");
    }
    if (force && !stolen && !action.equals("retire")) {
      throw new UsageException("--force goes only with the action retire, or with new --stolen");
    }
    boolean changesKey = asksForChange();
    boolean hadOnlyLocks = changesKey && hasOnlyLocks();
    try {
      switch (action) {
        case "" -> show(terminal);
        case "export" -> terminal.print(ClusterKey.read(ClusterKey.FILE).text());
        case "import" -> importKey(terminal);
        case "new" -> {
          if (stolen) {
            replaceStolen(terminal);
          } else {
            create(terminal);
          }
        }
        case "retire" -> retire(terminal);
        default ->
            throw new UsageException(
                "there is no action \"%s\"; the actions are export, import, new and retire"
                    .formatted(Printable.line(action)));
      }
      if (hadOnlyLocks) {
        // A daemon chooses its mode when it starts, and the setup restarts it.
        terminal.print("Next, run on this host: leasehold setup --cluster DIRECTORY\n");
      } else if (changesKey) {
        awaitPublished(terminal);
      }
      return ExitCode.OK.number();
    } catch (IOException e) {
      throw GuestStores.failure(
          e,
          "the records of the guests cannot be read or written: %s\nRun this again as root, with the lease directory mounted."
              .formatted(Printable.line(Reason.of(e))));
    }
  }

  private boolean hasOnlyLocks() {
    try {
      return !Configuration.isMember(configuration.read().config());
    } catch (Failure e) {
      return false; // A key may be imported on a host whose configuration is still wrong.
    }
  }

  /** Waits until this host's record names its keys, which "key retire" on other hosts reads. */
  private void awaitPublished(Terminal terminal) throws IOException {
    LeaseholdConfig config;
    try {
      config = configuration.read().config();
    } catch (Failure e) {
      return; // A key may be imported on a host whose configuration is still wrong.
    }
    List<String> ids = ClusterKey.read(ClusterKey.FILE).ids();
    String name = config.hostName().orElseGet(HostName::current);
    LeaseStore leaseStore = LeaseStore.at(HostPorts.system(), config.store());
    VisibleEffect.await(leaseStore.path(), _ -> isPublished(leaseStore, name, ids), terminal);
  }

  /** A host without a record has not joined yet, and publishes its keys when it joins. */
  static boolean isPublished(LeaseStore leaseStore, String host, List<String> ids) {
    try {
      List<HostRecord> own =
          HostRecord.readAll(leaseStore.records()).stream()
              .filter(record -> record.name().equals(host))
              .toList();
      return own.isEmpty() || own.stream().anyMatch(record -> record.facts().keys().equals(ids));
    } catch (IOException e) {
      return true; // The key is changed all the same, and the status reports the storage.
    }
  }

  private GuestStore store() throws Failure {
    return GuestStores.writable(configuration.read().config());
  }

  private void show(Terminal terminal) throws Failure, IOException {
    Optional<String> outage =
        WatchedRead.of(configuration.read().config(), () -> readAndShow(terminal));
    if (outage.isPresent()) {
      List<String> ids = ClusterKey.read(ClusterKey.FILE).ids();
      terminal.printError(
          StatusText.notCurrent(outage) + "The keys of the other hosts cannot be read.");
      if (json) {
        terminal.print(Json.indented(new KeysJson(ids, List.of(), List.of(), outage)));
      } else {
        terminal.print("This host has " + describe(ids) + ".\n");
      }
    }
  }

  /** Opens the sealed records with this host's key, to see whether that key fits. */
  private void readAndShow(Terminal terminal) throws Failure, IOException {
    GuestStore store = store();
    List<String> own = store.keyIds();
    GuestStore.Survey survey = store.survey();
    List<String> foreign = survey.foreignKeys();
    Instant now = HostPorts.clock().wallTime();
    List<HostKeys> hosts = hosts(survey.offers(), now);
    if (json) {
      terminal.print(Json.indented(new KeysJson(own, hosts, foreign, Optional.empty())));
      return;
    }
    terminal.print("This host has " + describe(own) + ".\n");
    Table table = new Table("HOST", "KEY", "OLD KEY");
    for (HostKeys host : hosts) {
      List<String> ids = host.keys().stream().map(Printable::line).toList();
      table.row(
          nameOf(host, now),
          ids.isEmpty() ? "none published" : ids.getFirst(),
          ids.size() > 1 ? ids.getLast() : "");
    }
    table.text().ifPresent(terminal::print);
    if (!foreign.isEmpty()) {
      terminal.print("Warning: " + store.mismatch(foreign) + ".\n");
    }
  }

  private List<HostKeys> hosts(List<Offer> offers, Instant now) throws Failure, IOException {
    LeaseStore leaseStore = leaseStore();
    List<String> own = ClusterKey.read(ClusterKey.FILE).ids();
    return hosts(leaseStore, LiveMembers.askDaemon(leaseStore), own, offers, now);
  }

  /**
   * Reads which keys the hosts have. A host that has left the store counts until it is retired,
   * because it may be rebooting.
   *
   * @param own the ids in this host's key file, which its record follows only after some seconds
   */
  static List<HostKeys> hosts(
      LeaseStore leaseStore,
      Optional<DaemonReport> daemon,
      List<String> own,
      List<Offer> offers,
      Instant now)
      throws IOException {
    LiveMembers members = LiveMembers.of(daemon);
    Set<Member> live = new HashSet<>();
    try {
      for (LeaderRecord lease :
          leaseStore.lockspace().map(LockspaceSnapshot::members).orElse(List.of())) {
        if (members.has(lease)) {
          live.add(new Member(lease.ownerId(), lease.ownerGeneration()));
        }
      }
    } catch (LeaseException e) {
      throw new IOException(e.detail(), e);
    }
    List<HostRecord> records = HostRecord.readAll(leaseStore.records());
    List<String> here =
        records.stream()
            .filter(record -> daemon.filter(it -> it.isOwn(record.member())).isPresent())
            .map(HostRecord::name)
            .toList();
    return HostKeys.of(records, it -> live.contains(it.member()), offers, now).stream()
        .map(it ->
            here.contains(it.host()) ? new HostKeys(it.host(), own, true, it.lastOffer()) : it)
        .toList();
  }

  private static String nameOf(HostKeys host, Instant now) {
    String absence =
        host.lastOffer()
            .map(at -> "last seen " + ClockTime.of(at, now))
            .orElse("off or unresponsive");
    return Printable.line(host.host()) + (host.isLive() ? "" : " (" + absence + ")");
  }

  private static String describe(List<String> ids) {
    return "the cluster key "
        + ids.getFirst()
        + (ids.size() > 1 ? ", and still the old key " + ids.getLast() : "");
  }

  private static void importKey(Terminal terminal) throws Failure, IOException {
    if (Terminal.isTerminal(0)) {
      terminal.printError(
          "paste what \"leasehold key export\" prints on another host, and press Ctrl-D");
    }
    String text =
        new String(System.in.readNBytes(ClusterKey.MAX_TEXT_LENGTH), StandardCharsets.UTF_8);
    String mistake =
        "the input is %s, so nothing was changed\nAs root on both hosts: %s"
            .formatted(text.isBlank() ? "empty" : "no cluster key", ClusterKey.FETCH);
    ClusterKey key =
        ClusterKey.parse(text).orElseThrow(() -> new Failure(ExitCode.BAD_DATA, mistake));
    boolean isReplaced = keepIfReplaced(key, terminal);
    write(key, ClusterKey.FILE);
    if (isReplaced) {
      endLogins(terminal);
    }
    terminal.print("This host has " + describe(key.ids()) + ".\n");
  }

  /**
   * Saves a key that an import replaces, so that an import in the wrong direction does not destroy
   * the only copy of the right key. Returns whether the import replaces a key.
   */
  private static boolean keepIfReplaced(ClusterKey next, Terminal terminal) throws Failure {
    ClusterKey former;
    try {
      former = ClusterKey.read(ClusterKey.FILE);
    } catch (ClusterKeyException e) {
      return false; // This host has no usable key that could be lost.
    }
    String id = former.ids().getFirst();
    if (!next.ids().contains(id)) {
      Path copy = Path.of(ClusterKey.storedIn(ClusterKey.FILE) + ".replaced-" + id);
      write(former, copy);
      terminal.printError(
          "this host had another key, %s; if that was the right one: leasehold key import <%s"
              .formatted(id, copy));
    }
    return !next.ids().contains(id);
  }

  /**
   * Deletes the ssh logins for migrations that the former cluster key has vouched for. The daemon
   * would do that too, but it may be stopped.
   */
  private static void endLogins(Terminal terminal) {
    try {
      SshFiles.HERE.endLogins();
    } catch (IOException e) {
      terminal.printError(
          "the ssh logins of the old key last for up to an hour, unless you remove %s: %s"
              .formatted(SshFiles.HERE.authorizedKeys(), Reason.of(e)));
    }
  }

  /**
   * Replaces a stolen key. The guest records are removed instead of resealed, because the thief may
   * have forged some.
   */
  private void replaceStolen(Terminal terminal) throws Failure, IOException {
    GuestStore store = store();
    LeaseStore leaseStore = leaseStore();
    if (!force) {
      StolenKey.requireNoOnlyCopies(store, offers -> hosts(offers, HostPorts.clock().wallTime()));
    }
    StolenKey before = StolenKey.read(store, HostPorts.clock().wallTime());
    ClusterKey key = ClusterKey.generate();
    write(key, ClusterKey.FILE);
    endLogins(terminal);
    try {
      store.removeAllBut(before.kept());
      ClusterSettings settings = SettingsCommand.accepted(leaseStore).settings();
      sealSettings(leaseStore, settings.withMutes(List.of()), key); // The thief may have muted.
    } catch (IOException e) {
      // Without the old key, a second run cannot read the settings that were to be kept.
      throw new Failure(
          ExitCode.IO_ERROR,
          ("this host has the new key, but the records in %s were not all replaced: %s%nCheck the"
                  + " storage, run this command again, and then repeat by hand the settings that"
                  + " it was to keep. This was its plan:%n%s")
              .formatted(store.directory(), Reason.of(e), before.consequences().strip()),
          e);
    }
    terminal.print(before.consequences());
    terminal.print(
        "The ssh keys for migrations end with the old key. If the thief may have other ssh keys,"
            + " remove them from /root/.ssh/authorized_keys on each host, and then run this"
            + " again.\n");
    terminal.print(
        "This host has %s.\nBring it to each other host now, because they still accept the old key: %s\n"
            .formatted(describe(key.ids()), PUSH));
  }

  private LeaseStore leaseStore() throws Failure {
    return LeaseStore.at(HostPorts.system(), configuration.read().config().store());
  }

  private static void sealSettings(LeaseStore leaseStore, ClusterSettings settings, ClusterKey key)
      throws IOException {
    if (leaseStore.records().read(ClusterSettings.RECORD).isPresent()) {
      new SealedSettings(leaseStore.records(), Optional.of(key)).restore(settings);
    }
  }

  /** Installs a key in the file of a host's cluster key. */
  public static void write(ClusterKey key, Path file) throws Failure {
    try {
      key.write(file);
    } catch (IOException e) {
      throw new Failure(
          ExitCode.CANNOT_CREATE,
          "the cluster key %s cannot be written: %s\nRun this as root, and see that the file system has room."
              .formatted(file, Reason.of(e)),
          e);
    }
  }

  private void create(Terminal terminal) throws Failure, IOException {
    GuestStore store = store();
    LeaseStore leaseStore = leaseStore();
    if (!ClusterKey.exists(ClusterKey.FILE)) {
      if (store.hasRecords() || SettingsCommand.isSealed(leaseStore)) {
        throw new Failure(
            ExitCode.BAD_CONFIGURATION,
            ("%1$s has records, so another host has a cluster key already\nBring it here: %2$s\nIf"
                    + " the key is lost on all hosts: leasehold key new --stolen")
                .formatted(store.directory(), ClusterKey.FETCH));
      }
      ClusterKey first = ClusterKey.generate();
      ClusterSettings settings = SettingsCommand.accepted(leaseStore).settings();
      write(first, ClusterKey.FILE);
      sealSettings(leaseStore, settings, first);
      terminal.print(
          "This host has %s.\nBring it to each other host: %s\n"
              .formatted(describe(first.ids()), PUSH));
      return;
    }
    ClusterKey old = ClusterKey.read(ClusterKey.FILE);
    if (old.ids().size() > 1) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "the key is being changed already: this host has %s\nEnd that change first: leasehold key retire"
              .formatted(describe(old.ids())));
    }
    ClusterKey both = old.withNewKey();
    write(both, ClusterKey.FILE);
    store.sealAllWith(both);
    sealSettings(leaseStore, SettingsCommand.accepted(leaseStore).settings(), both);
    terminal.print(
        """
        This host has %s.
        1. Bring both to each other host: %s
        2. Then run on each host: leasehold key retire
        """
            .formatted(describe(both.ids()), PUSH));
  }

  private void retire(Terminal terminal) throws Failure, IOException {
    GuestStore store = store();
    ClusterKey both = ClusterKey.read(ClusterKey.FILE);
    ClusterKey newest = both.withoutOldKey();
    if (both.ids().size() == 1) {
      terminal.print(
          "This host has only " + describe(newest.ids()) + ", so nothing was changed.\n");
      return;
    }
    Instant now = HostPorts.clock().wallTime();
    List<HostKeys> hosts = hosts(store.offers(), now);
    if (hosts.isEmpty() && !force) {
      throw new Failure(
          ExitCode.NO,
          "%s has no records of hosts, so it is not known which hosts have the new key\nSee that the storage is mounted and the daemon runs, and try again."
              .formatted(store.directory()));
    }
    requireOnAllHosts(newest.ids().getFirst(), hosts, now, force);
    store.sealAllWith(newest);
    LeaseStore leaseStore = leaseStore();
    sealSettings(leaseStore, SettingsCommand.accepted(leaseStore).settings(), newest);
    write(newest, ClusterKey.FILE);
    terminal.print("This host has only " + describe(newest.ids()) + " now.\n");
  }

  /**
   * Fails if a host lacks a key. A host that is not live counts too, because it may be rebooting.
   *
   * @param force whether the hosts that {@linkplain HostKeys#mayBeSkipped may be skipped} do not
   *     count
   */
  static void requireOnAllHosts(String keyId, List<HostKeys> hosts, Instant now, boolean force)
      throws Failure {
    List<HostKeys> lacking =
        hosts.stream()
            .filter(host -> !host.keys().contains(keyId) && !(force && host.mayBeSkipped()))
            .toList();
    if (!lacking.isEmpty()) {
      throw new Failure(
          ExitCode.NO,
          "the old key is still needed, because these hosts lack the new one: %s\nBring it there, wait some seconds, and try again: %s%s"
              .formatted(
                  lacking.stream().map(it -> nameOf(it, now)).collect(Collectors.joining(", ")),
                  PUSH,
                  lacking.stream().noneMatch(HostKeys::mayBeSkipped)
                      ? ""
                      : "\n"
                          + "To continue without the hosts that are off or publish no key:"
                          + " leasehold key retire --force"));
    }
  }

  record KeysJson(
      List<String> keys,
      List<HostKeys> hosts,
      List<String> foreignKeys,
      @JsonInclude(JsonInclude.Include.NON_ABSENT) Optional<String> fault) {}
}
