// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cli.cluster.AcceptedRisks;
import dev.leasehold.cli.cluster.ClusterStores;
import dev.leasehold.cli.cluster.Configuration;
import dev.leasehold.cli.cluster.KeyCommand;
import dev.leasehold.cli.cluster.StoresCommand;
import dev.leasehold.cli.cluster.WritableGuests;
import dev.leasehold.cli.view.LocalHost;
import dev.leasehold.cluster.KnownStore;
import dev.leasehold.cluster.PrimaryChange;
import dev.leasehold.cluster.StoreFormat;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Finding;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.DeadHostStall;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.Command;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.area.LockspaceAreaReader;
import dev.leasehold.console.args.Arguments;
import dev.leasehold.console.args.CommandSpec;
import dev.leasehold.console.args.Option;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.hostdaemon.DaemonAnswer;
import dev.leasehold.console.hostdaemon.DaemonInquiry;
import dev.leasehold.console.hostdaemon.DaemonReport;
import dev.leasehold.console.hostdaemon.DaemonSpace.Health;
import dev.leasehold.console.report.ProblemKind;
import dev.leasehold.guests.RunningGuest;
import dev.leasehold.guests.check.Doctor;
import dev.leasehold.guests.check.LocalDirectoriesCheck;
import dev.leasehold.guests.check.LockSocket;
import dev.leasehold.guests.check.ReplicationCheck;
import dev.leasehold.guests.check.Surroundings;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.UUID;

/**
 * {@code leasehold setup}: configures a host with libvirt so that each guest has a lease for each
 * disk. It changes what {@code leasehold check} would complain of, and nothing else.
 */
public final class SetupCommand implements Command {
  private static final ConfLine DIRECTORY = new ConfLine(ConfigFiles.LEASEHOLD, "disk_lease_dir");
  private static final ConfLine MANAGER =
      new ConfLine(ConfigFiles.LIBVIRT.resolve("qemu.conf"), "lock_manager");

  private static final ConfLine PLUGIN = new ConfLine(ConfigFiles.QEMU_SANLOCK, "disk_lease_dir");

  private static final String LOCKD = "lockd";
  private static final String SANLOCK = "sanlock";
  private static final String SERVICE = "leasehold.service";
  private static final Path TAKE_OVER = Path.of("/usr/lib/leasehold/take-over");

  /** The systemd drop-ins that {@link #TAKE_OVER} creates. */
  private static final List<String> DROP_INS =
      List.of(
          "/etc/systemd/system/virtlockd.socket.d/leasehold.conf",
          "/etc/systemd/system/virtlockd.service.d/leasehold.conf");

  /** How long to wait for the daemon, whose join takes several io timeouts. */
  private static final Duration PATIENCE = Duration.ofSeconds(90);

  /** One change of this host. */
  private record Step(String words, Work work) {}

  @FunctionalInterface
  private interface Work {
    void run() throws Failure;
  }

  @Override
  public CommandSpec spec() {
    return CommandSpec.of("setup", "set this host up, so that its guests get disk leases")
        .described(
            "Run it as root on every host, with the directory that all of them share. It lists its"
                + " changes and asks once. Then it configures the lease directory, makes libvirt"
                + " ask Leasehold for leases, and starts the daemon, now and at boot. Guests keep"
                + " running.",
            "Instead of a directory it takes a block device that all hosts see. One that is all"
                + " zero is formatted; one that holds anything else than leases is refused.",
            "Settings that are correct already stay, so a second run changes nothing. --remove"
                + " restores the previous configuration.",
            "The exit code is that of \"leasehold status\" at the end: 0 if guests are protected."
                + " With --dry-run it is 0 if nothing is to be changed, else 1.")
        .with(
            Option.flag("yes", "Do not ask for confirmation."),
            Option.flag("dry-run", "Show what would be changed, and change nothing."),
            Option.flag(
                "survive-outages",
                "Give the store Leasehold's format: guests outlive an outage of the storage, each"
                    + " host opens the UDP port 7655, and hosts with sanlock's daemon cannot"
                    + " join."),
            Option.flag("remove", "Undo the setup. Give no directory with this option."),
            AcceptedRisks.OPTION)
        .taking("[DIRECTORY]")
        .example("leasehold setup /mnt/share/leases", "Sets this host up.")
        .example(
            "leasehold setup --yes --accept shared /srv/leases",
            "Sets up a host that shares its disks with no other one.");
  }

  @Override
  public int run(Arguments arguments, Terminal terminal) throws Failure {
    boolean remove = arguments.flag("remove");
    if (remove == !arguments.operands().isEmpty()) {
      throw new UsageException(
          "give either the directory that all hosts share, or --remove: " + spec().usage());
    }
    requireHost();
    // With --remove there is no operand, and this path is not used.
    Path directory = Path.of(String.join("", arguments.operands())).toAbsolutePath().normalize();
    LeaseDirectory leases = new LeaseDirectory(directory.toString(), LeaseDirectory.Origin.NAMED);
    List<Step> steps;
    List<String> guests = List.of();
    if (remove) {
      requireNobody(leases);
      steps = back();
    } else {
      ConfigFiles files = Configuration.read(Optional.empty());
      LeaseholdConfig config = files.config();
      Surroundings host = Configuration.host();
      requireDriver(host, config, directory);
      LeaseStore store = leases.store();
      requireSupported(store);
      List<Step> making =
          ClusterStores.plan(store, config, AcceptedRisks.of(arguments), terminal).stream()
              .map(work -> new Step(work, () -> prepare(store, config, terminal)))
              .toList();
      ClusterStores.requireSafe(
          ReplicationCheck.ofAllGuests(), AcceptedRisks.of(arguments), terminal);
      requireNobodyElsewhere(leases);
      requireTogether(config, directory, terminal);
      List<String> hosts = hosts(leases);
      terminal.print(inWords(hosts, leases));
      for (LeaseDirectory additional : LeaseDirectories.additional(leases, true)) {
        terminal.print(
            additional.shown() + " is an additional store of that cluster; mount it, too.\n");
      }
      for (Finding note : LocalDirectoriesCheck.of(host, config, leases.path())) {
        terminal.print("Note: " + Printable.line(note.words() + "; " + note.remedy()) + ".\n");
      }
      guests = withoutLeases(leases);
      steps = new ArrayList<>(making);
      timeoutStep(store, files, terminal).ifPresent(steps::add);
      keyStep(hosts, terminal).ifPresent(steps::add);
      steps.addAll(forth(host, config, leases));
      formatStep(leases, config, arguments.flag("survive-outages"), terminal).ifPresent(steps::add);
    }
    if (!steps.isEmpty() || !guests.isEmpty()) {
      terminal.print("To be changed on this host:\n");
      steps.forEach(step -> terminal.print("  * " + step.words + "\n"));
      guests.forEach(
          guest -> terminal.print("  * guest " + guest + " gets its leases while it runs\n"));
      if (arguments.flag("dry-run")) {
        return ExitCode.NO.number();
      }
      if (!arguments.flag("yes") && !isAgreed(terminal)) {
        terminal.print("Nothing was changed.\n");
        return ExitCode.NO.number();
      }
      if (remove) {
        requireNobody(leases); // Check again, because the user may have taken long to answer.
      }
      for (Step step : steps) {
        terminal.progress(step.words);
        step.work.run();
      }
      terminal.endProgress();
      terminal.print("Done.\n");
    } else {
      terminal.print("Nothing is to be changed on this host.\n");
    }
    return remove || arguments.flag("dry-run")
        ? ExitCode.OK.number()
        : verdict(leases, guests, terminal);
  }

  private static boolean isAgreed(Terminal terminal) throws Failure {
    Optional<String> answer = terminal.ask("Change that? [y/N] ");
    if (answer.isEmpty()) {
      throw new UsageException(
          "there is no terminal to ask for confirmation: add --yes, or --dry-run");
    }
    return List.of("y", "yes").contains(answer.get().strip().toLowerCase(Locale.ROOT));
  }

  private static void requireHost() throws Failure {
    if (!"root".equals(System.getProperty("user.name"))) {
      throw new Failure(ExitCode.NO_PERMISSION, "only root can set a host up: use sudo");
    }
    if (!Files.exists(TAKE_OVER) || !Files.isDirectory(Path.of("/run/systemd/system"))) {
      throw wrong(
          "this needs the package of Leasehold (there is no "
              + TAKE_OVER
              + ") and a host with systemd: see \"Two hosts with libvirt\" in the README");
    }
    if (!Files.exists(MANAGER.file())) {
      throw wrong(
          "libvirt's QEMU driver is not installed here (there is no %s): install it first"
              .formatted(MANAGER.file()));
    }
  }

  /** A failure with the exit code for a wrong configuration. */
  private static Failure wrong(String words) {
    return new Failure(ExitCode.BAD_CONFIGURATION, words);
  }

  private static void requireSupported(LeaseStore store) throws Failure {
    if (MANAGER.is(SANLOCK) && !store.supports(LeaseStore.Use.SANLOCK_PLUGIN)) {
      throw wrong(
          ("libvirt's sanlock plugin needs a directory, and %s is a %s; end all guests, set"
                  + " lock_manager = \"lockd\" in %s, and run this again")
              .formatted(store.path(), store.noun(), MANAGER.file()));
    }
  }

  private static void prepare(LeaseStore store, LeaseholdConfig config, Terminal terminal)
      throws Failure {
    try {
      store.prepare(
          UUID.randomUUID(),
          config,
          percent -> terminal.progress("reading " + store.path() + ": " + percent + " %"));
    } catch (LeaseFailure e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, e.words(), e);
    }
  }

  /**
   * Checks libvirt's lock driver. Without the right one libvirt protects nothing, or starts no
   * guest.
   */
  private static void requireDriver(Surroundings host, LeaseholdConfig config, Path directory)
      throws Failure {
    if (!MANAGER.is(SANLOCK)) {
      Optional<Finding> fault = Doctor.lockdDriver(host, config).stream().findFirst();
      if (fault.isPresent()) {
        throw wrong(fault.get().words() + "\n" + fault.get().remedy());
      }
      return;
    }
    String plugins = PLUGIN.value().orElse(LeaseholdConfig.USUAL_DIRECTORY);
    if (!Path.of(plugins).equals(directory)) {
      throw wrong(
          ("libvirt asks through its sanlock plugin, which has its leases in %s (%s)\n"
               + "Name that directory; or end all guests, set lock_manager = \"lockd\" in %s, and"
               + " run this again.")
              .formatted(plugins, PLUGIN.file(), MANAGER.file()));
    }
  }

  /**
   * Fails if other hosts still use this host's former store. Hosts that do not see each other's
   * leases could start the same guest.
   */
  private static void requireTogether(LeaseholdConfig config, Path directory, Terminal terminal)
      throws Failure {
    terminal.progress(
        "checking whether other hosts still use this host's previous lease directory");
    HostSystem host = HostPorts.system();
    KnownStore next = KnownStore.at(host, StoreAddress.primary(directory.toString()));
    try {
      new PrimaryChange(host, next, config.timing(), HostPorts.pause()::sleep)
          .requireFormerDeserted();
    } catch (LeaseFailure e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, e.words(), e);
    }
    terminal.endProgress();
  }

  /**
   * Fails if holders on this host have leases in another directory. Those leases stay there until
   * the holders end, so hosts in the new directory could start the same guests.
   */
  private static void requireNobodyElsewhere(LeaseDirectory directory) throws Failure {
    HolderNames holders = LocalHost.ask(directory).elsewhere();
    if (!holders.isEmpty()) {
      String them = holders.them();
      throw new Failure(
          ExitCode.LEASE_BUSY,
          """
          %s leases in another directory, and hosts with leases in %s could start %s, too
          Shut %s down first, or save %s until this host has changed over: virsh managedsave \
          GUEST, and when this command has ended, virsh start GUEST.\
          """
              .formatted(holders.words("has", "have"), directory.path(), them, them, them));
    }
  }

  private static List<String> hosts(LeaseDirectory directory) throws Failure {
    List<String> names = List.of();
    if (directory.store().hasLockspace()) {
      try (LockspaceAreaReader reader = LockspaceAreaReader.open(directory, HostPorts.storage())) {
        names =
            HostNames.ofCluster(
                reader.read().notRetired(directory.store().records()).stream()
                    .map(slot -> slot.record().resourceName()));
      }
    }
    return names;
  }

  /**
   * Returns the step that raises the cluster's io timeout, on storage that a dead host stalls. A
   * timeout that an administrator has set stays, with a note if it is too short.
   */
  private static Optional<Step> timeoutStep(LeaseStore store, ConfigFiles files, Terminal terminal)
      throws Failure {
    Optional<DeadHostStall> stall = store.deadHostStall();
    if (stall.isEmpty()) {
      return Optional.empty();
    }
    OptionalInt chosen = settingsIn(store).ioTimeout();
    Finding found = stall.get().judge(chosen.orElse(files.config().ioTimeout()));
    if (found.level() == Finding.Level.OK) {
      return Optional.empty();
    }
    if (chosen.isPresent() || files.place(Key.IO_TIMEOUT).isPresent()) {
      terminal.print("Note: " + found.words() + "; " + found.remedy() + ".\n");
      return Optional.empty();
    }
    int seconds = stall.get().ioTimeout();
    String words =
        "the io timeout of all hosts is %d s, because %s".formatted(seconds, stall.get().words());
    return Optional.of(new Step(words, () -> setIoTimeout(store, seconds)));
  }

  private static ClusterSettings settingsIn(LeaseStore store) throws Failure {
    try {
      return ClusterSettings.read(store.records());
    } catch (IOException e) {
      throw wrong(
          "the cluster's settings in %s cannot be read: %s\n\"leasehold settings\" says more."
              .formatted(store.path(), Reason.of(e)));
    }
  }

  private static void setIoTimeout(LeaseStore store, int seconds) throws Failure {
    try {
      ClusterSettings settings =
          settingsIn(store).with(Key.IO_TIMEOUT, Optional.of(Integer.toString(seconds)));
      if (store.hasLockspace()) {
        settings.write(store.records());
      } else {
        // The daemon starts from this host's copy, and writes it to the store that it creates.
        settings.remember(HostPorts.system().memory(ClusterSettings.MEMORY), store.path());
      }
    } catch (ConfException | IOException e) {
      throw wrong(
          "the cluster's settings in %s cannot be written: %s\nCheck that storage, and try again."
              .formatted(store.path(), Reason.of(e)));
    }
  }

  /**
   * Returns the step that creates the cluster key, if this is the first host of the cluster. On any
   * other host without the key, it prints how to get the key.
   */
  private static Optional<Step> keyStep(List<String> hosts, Terminal terminal) {
    if (ClusterKey.exists(ClusterKey.FILE)) {
      return Optional.empty();
    }
    if (hosts.isEmpty()) {
      String words = "a cluster key is created, for high availability (" + ClusterKey.FILE + ")";
      return Optional.of(new Step(words, () -> KeyCommand.write(ClusterKey.generate())));
    }
    terminal.print(
        "Note: for high availability this host needs the cluster key: " + ClusterKey.FETCH + "\n");
    return Optional.empty();
  }

  /**
   * Returns the step that converts the store to Leasehold's format, if that is asked for. Otherwise
   * it prints a note about the format.
   */
  private static Optional<Step> formatStep(
      LeaseDirectory leases, LeaseholdConfig config, boolean isAsked, Terminal terminal) {
    String port = "UDP port " + config.outages().listen().orElse("(none: witness_listen is empty)");
    if (ClusterStores.hasLeaseholdFormat(leases.store())) {
      terminal.print(
          "Note: to outlive outages of the storage, this host opens "
              + port
              + " to the other hosts.\n");
      return Optional.empty();
    }
    if (!isAsked) {
      terminal.print(
          ("Note: an outage of the storage of more than %d s stops the guests. If no host runs"
                  + " sanlock's daemon, add --survive-outages; each host then opens %s.\n")
              .formatted(config.timing().renewalFail().toSeconds(), port));
      return Optional.empty();
    }
    String words =
        "guests outlive outages of the storage: each host opens %s, and sanlock's daemon cannot join"
            .formatted(port);
    return Optional.of(
        new Step(
            words,
            () -> {
              boolean _ = isJoined(leases); // the daemon creates the lockspace
              StoresCommand.convert(leases.store(), StoreFormat.LEASEHOLD, terminal);
            }));
  }

  private static String inWords(List<String> names, LeaseDirectory directory) {
    return names.isEmpty()
        ? "No host has leases in "
            + directory.path()
            + " yet. If others are set up already, this is the wrong directory.\n"
        : directory.path() + " has the leases of " + String.join(", ", names) + ".\n";
  }

  /**
   * Copies the cluster's settings, so that a new host has them at the first start of its daemon.
   */
  private static void takeSettings(LeaseholdConfig config, LeaseDirectory primary) throws Failure {
    try {
      Records records = primary.store().records();
      // If the store has no settings, this host keeps its copy, from which the
      // daemon restores them.
      if (records.read(ClusterSettings.RECORD).isPresent()) {
        Records memory = HostPorts.system().memory(ClusterSettings.MEMORY);
        // If a value is refused, the daemon refuses it too, and reports the cause.
        ClusterSettings.read(records)
            .acceptedOver(
                ClusterSettings.remembered(memory, primary.path()),
                WritableGuests.haSetting(config, primary.store(), primary.store().lockspace()))
            .settings()
            .remember(memory, primary.path());
      }
    } catch (IOException | LeaseException e) {
      throw wrong(
          "the cluster's settings in %s cannot be taken: %s\n\"leasehold settings\" says more."
              .formatted(primary.path(), Reason.of(e)));
    }
  }

  private static List<Step> forth(Surroundings host, LeaseholdConfig config, LeaseDirectory leases)
      throws Failure {
    String directory = leases.path();
    List<Step> steps = new ArrayList<>();
    boolean isFirstOfList =
        !config.additionalStores().isEmpty() && config.diskLeaseDir().equals(directory);
    boolean moved = !isFirstOfList && !DIRECTORY.is(directory);
    if (moved) {
      String words = "leases are in " + directory + " (" + DIRECTORY.file() + ")";
      steps.add(new Step(words, () -> DIRECTORY.set(directory)));
    }
    boolean served = !LockSocket.startsVirtlockd();
    if (!served) {
      steps.add(
          new Step("Leasehold answers libvirt, not virtlockd", () -> must(TAKE_OVER.toString())));
    }
    boolean asked = MANAGER.is(LOCKD) || MANAGER.is(SANLOCK);
    if (!service("is-enabled")) {
      steps.add(
          new Step("the daemon starts at boot", () -> must("systemctl", "-q", "enable", SERVICE)));
    }
    // The daemon may have been started before the directory was set, by hand or by a failed setup.
    if (moved || !service("is-active") || !DaemonInquiry.uses(leases)) {
      steps.add(
          new Step(
              "the daemon is started",
              () -> {
                takeSettings(config, leases);
                must("systemctl", "restart", SERVICE);
              }));
    }
    // This comes only after the daemon's restart, because from here on the daemon gives running
    // guests leases in its directory.
    if (!asked) {
      steps.add(
          new Step("libvirt asks for leases (" + MANAGER.file() + ")", () -> MANAGER.set(LOCKD)));
    }
    if (!served || !asked || Doctor.isLibvirtOutdated(host)) {
      steps.add(
          new Step("libvirt is restarted; guests keep running", SetupCommand::restartLibvirt));
    }
    return steps;
  }

  /** Guests that run and write to disks, and have no leases of the daemon. */
  private static List<String> withoutLeases(LeaseDirectory directory) {
    LocalHost host = LocalHost.ask(directory);
    return RunningGuest.allWriters(ConfigFiles.RUNNING_GUESTS).stream()
        .filter(guest -> !host.hasLeases(guest))
        .map(RunningGuest::name)
        .toList();
  }

  /**
   * Fails if guests or other holders run here. The daemon would not stop while leases are held, and
   * guests would keep running unprotected.
   */
  private static void requireNobody(LeaseDirectory directory) throws Failure {
    HolderNames holders = LocalHost.ask(directory).everybody();
    RunningGuest.allWriters(ConfigFiles.RUNNING_GUESTS)
        .forEach(guest -> holders.addGuest(guest.name()));
    if (!holders.isEmpty()) {
      throw new Failure(
          ExitCode.LEASE_BUSY,
          ("the daemon cannot be stopped, since %s here, and other hosts could take the disks:"
                  + " shut %s down first")
              .formatted(holders.words("runs", "run"), holders.them()));
    }
  }

  private static List<Step> back() throws Failure {
    List<Step> steps = new ArrayList<>();
    for (ConfLine line : List.of(MANAGER, DIRECTORY)) {
      if (line.isOurs()) {
        steps.add(new Step(line.key() + " is in " + line.file() + " as before", line::restore));
      }
    }
    // If libvirt used its lockd driver before the setup, virtlockd answered it.
    if (!MANAGER.isOurs() && MANAGER.is(LOCKD) && isServing()) {
      steps.add(new Step("virtlockd answers libvirt, as before", SetupCommand::giveBack));
    }
    if (service("is-enabled") || service("is-active")) {
      steps.add(
          new Step(
              "the daemon is stopped, and not started at boot",
              () -> must("systemctl", "--quiet", "disable", "--now", SERVICE)));
    }
    if (!steps.isEmpty()) {
      steps.add(new Step("libvirt is restarted", SetupCommand::restartLibvirt));
    }
    return steps;
  }

  private static boolean isServing() {
    return DROP_INS.stream()
        .anyMatch(link -> Files.exists(Path.of(link), LinkOption.NOFOLLOW_LINKS));
  }

  private static void giveBack() throws Failure {
    must("rm", "-f", DROP_INS.getFirst(), DROP_INS.getLast());
    must("systemctl", "daemon-reload");
  }

  /**
   * Restarts libvirtd or virtqemud if it runs; else the next connection starts it. The names are
   * patterns, because a pattern without a match is no error.
   */
  private static void restartLibvirt() throws Failure {
    must("systemctl", "try-restart", "virtqemu[d].service", "libvirt[d].service");
  }

  /**
   * Waits until this host has joined, prints the first line of {@code leasehold status}, and
   * returns the exit code.
   *
   * @param guests the guests that have no leases yet
   */
  private static int verdict(LeaseDirectory directory, List<String> guests, Terminal terminal)
      throws Failure {
    terminal.progress("joining the other hosts, which takes some ten seconds");
    boolean joined = isJoined(directory);
    long end = System.nanoTime() + PATIENCE.toNanos();
    while (joined && lacksLeases(directory, guests) && System.nanoTime() < end) {
      HostPorts.pause().sleep(Duration.ofMillis(200)); // until the guests have their leases
    }
    while (joined
        && MANAGER.is(LOCKD)
        && reports(directory, ProblemKind.GUEST_WITHOUT_LEASES)
        && !reports(directory, ProblemKind.SPLIT_BRAIN)
        && System.nanoTime() < end) {
      HostPorts.pause().sleep(Duration.ofSeconds(1)); // the daemon checks only periodically
    }
    Said status = ask("leasehold", "status");
    terminal.endProgress();
    if (!joined && !guests.isEmpty()) {
      terminal.say(
          "still without leases: "
              + String.join(", ", guests)
              + "; when \"leasehold status\" says that this host has joined, run this again");
    }
    terminal.print(status.text.lines().findFirst().orElse("") + "\n");
    // The configuration is read again, because it now has the cluster's settings.
    LeaseholdConfig config = Configuration.read(Optional.empty()).config();
    for (Finding missing : FailoverInquiry.missingHere(directory, config)) {
      String remedy = missing.remedy().isEmpty() ? "" : "; " + missing.remedy();
      terminal.print("Still to do: " + Printable.line(missing.words() + remedy) + "\n");
    }
    return joined || guests.isEmpty() ? status.code : ExitCode.NO.number();
  }

  /**
   * Waits until the daemon has joined, and returns false after a timeout or an obstacle. No guest
   * can get a lease before the join.
   */
  private static boolean isJoined(LeaseDirectory directory) {
    long end = System.nanoTime() + PATIENCE.toNanos();
    while (true) {
      DaemonAnswer daemon = DaemonInquiry.ask(directory, System.getenv());
      boolean hindered = daemon.said().flatMap(DaemonReport::obstacle).isPresent();
      boolean well = daemon.here().filter(space -> space.health() == Health.WELL).isPresent();
      if (hindered || well || System.nanoTime() > end) {
        return well && !hindered;
      }
      HostPorts.pause().sleep(Duration.ofSeconds(1));
    }
  }

  /** Whether one of these guests is still waiting for its leases, and may get them. */
  private static boolean lacksLeases(LeaseDirectory directory, List<String> guests) throws Failure {
    return MANAGER.is(LOCKD)
        && withoutLeases(directory).stream().anyMatch(guests::contains)
        && !reports(directory, ProblemKind.SPLIT_BRAIN);
  }

  /** Whether the daemon reports a problem of this kind now. */
  private static boolean reports(LeaseDirectory directory, ProblemKind kind) {
    return !DaemonInquiry.ask(directory, System.getenv()).problems(kind).isEmpty();
  }

  /** The exit code and the output of a system program. */
  private record Said(int code, String text) {}

  private static Said ask(String... command) {
    try {
      Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
      process.getOutputStream().close();
      String text = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
      return new Said(process.waitFor(), text.strip());
    } catch (IOException e) {
      return new Said(ExitCode.COMMAND_NOT_FOUND.number(), Reason.of(e));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return new Said(ExitCode.INTERNAL.number(), "interrupted");
    }
  }

  /** Asks systemctl about the daemon's unit, e.g. {@code is-active}. */
  private static boolean service(String question) {
    return ask("systemctl", "--quiet", question, SERVICE).code == 0;
  }

  private static void must(String... command) throws Failure {
    Said said = ask(command);
    if (said.code != 0) {
      throw wrong(
          String.join(" ", command)
              + " failed, and what comes after it was not done; fix that and try again\n"
              + said.text);
    }
  }
}
