// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cli.cluster.Configuration;
import dev.leasehold.cli.cluster.WritableGuests;
import dev.leasehold.cli.local.VisibleEffect;
import dev.leasehold.cli.view.OverrideEvidence;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.disk.OwnDirectory;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.ha.host.OpenImages;
import dev.leasehold.ha.host.ReturnCheck;
import dev.leasehold.ha.host.ThisMachine;
import dev.leasehold.ha.maintenance.Drain;
import dev.leasehold.ha.maintenance.Drain.HostedGuest;
import dev.leasehold.ha.maintenance.GuestMover;
import dev.leasehold.ha.maintenance.HostConnections;
import dev.leasehold.ha.maintenance.MigrationFailure;
import dev.leasehold.ha.maintenance.Mobility;
import dev.leasehold.ha.maintenance.StoragePace;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.placement.Homes;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.libvirt.client.Virsh;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.Signals;
import dev.leasehold.report.hostdaemon.DaemonInquiry;
import dev.leasehold.report.hostdaemon.DaemonReader;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.sanlock.client.SanlockException;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;

/** Connects a {@link Drain} to this host's libvirt, the guest records and the terminal. */
final class DrainSite implements Drain.DrainPort {

  private static final int SIGINT = 2;
  private static final int MAX_INQUIRIES = 6;

  /** Without a terminal, progress is printed only after this time without any other line. */
  private static final Duration PROGRESS_INTERVAL = Duration.ofSeconds(10);

  private final LeaseholdConfig config;
  private final ThisMachine machine;
  private final Terminal terminal;
  private final ReturnCheck returns;
  private final Optional<GuestStore> store;
  private final HostConnections connections;

  /** For each host that was tried, whether a migration can connect to it. */
  private final Map<String, Boolean> isConnected = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);

  /** The number of the signal that has interrupted the drain; 0 if there was none. */
  private final AtomicInteger signal = new AtomicInteger();

  private boolean handlesSignals;
  private boolean triesWayBack;
  private String lastLine = "";
  private long lastLineAt = System.nanoTime();
  private StoragePace lastPace = StoragePace.FAST;
  private Predicate<HostedGuest> isChosen = _ -> true;
  private BiConsumer<HostedGuest, String> moved = (_, _) -> {};

  private DrainSite(LeaseholdConfig config, ThisMachine machine, Terminal terminal) {
    this.config = config;
    this.machine = machine;
    this.terminal = terminal;
    this.returns = new ReturnCheck(Virsh.at(config.libvirtUri()), HostPorts.clock()::bootNanos);
    this.connections = new HostConnections(config.maintenance(), machine.name());
    this.store =
        config.restarts().isOn() ? Optional.of(WritableGuests.of(config)) : Optional.empty();
  }

  /** Work that moves guests, and returns the command's exit code. */
  @FunctionalInterface
  interface Work {
    int run(DrainSite host) throws IOException, Failure;
  }

  /** Runs work on this host, and turns its faults into messages. */
  static int run(Terminal terminal, Work work) throws Failure {
    if (!OwnDirectory.isRoot()) {
      throw new Failure(ExitCode.NO_PERMISSION, "only root can move guests\nRun this with sudo.");
    }
    LeaseholdConfig config = Configuration.read(Optional.empty()).config();
    try {
      ThisMachine machine =
          ThisMachine.of(StateDirectory.path(), config, HostPorts.system().networkCards());
      DrainSite host = new DrainSite(config, machine, terminal);
      Forwarding.whenSenderStops(() -> host.signal.compareAndSet(0, SIGINT));
      return work.run(host);
    } catch (ClusterKeyException e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, Reason.of(e), e);
    } catch (IOException e) {
      throw new Failure(
          ExitCode.IO_ERROR,
          "the command cannot continue: %s\nSee \"leasehold status\", and run this again."
              .formatted(Reason.of(e)),
          e);
    }
  }

  /** Runs work unless another command is moving guests off this host. */
  int exclusively(Work work) throws IOException, Failure {
    // The lock is not on the system disk, whose failure may be the reason for the drain.
    OpenDirectory.createWithParents(LastStart.directory()).close();
    Path lock = LastStart.directory().resolveSibling("drain.lock");
    try (FileChannel file =
        FileChannel.open(
            lock,
            Set.of(StandardOpenOption.CREATE, StandardOpenOption.WRITE),
            PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")))) {
      if (file.tryLock() == null) {
        throw new Failure(
            ExitCode.LEASE_BUSY,
            "another \"leasehold drain\" or \"leasehold migrate\" runs on this host\n"
                + "Wait for it, or interrupt it.");
      }
      return work.run(this);
    }
  }

  /** Limits {@link #guests}, and so the next drain, to some of this host's guests. */
  void choose(Predicate<HostedGuest> which) {
    isChosen = which;
  }

  /**
   * Prepares the moves of the chosen guests. A mistyped target is refused before anything is
   * changed. The cluster's records cannot tell, because the user may name a host that has no HA.
   */
  Drain prepare(Optional<String> target, boolean mayMoveCold) throws Failure {
    if (target.isPresent() && !unconnected(List.of(target.get())).isEmpty()) {
      throw new Failure(
          ExitCode.NO,
          "the connection to host %s fails, so nothing was changed"
              .formatted(Printable.line(target.get())));
    }
    return new Drain(this, machine.id(), target, mayMoveCold);
  }

  /**
   * Moves the guests until that is done or interrupted, and returns the names of those that stay.
   */
  List<String> execute(Drain drain, BiConsumer<HostedGuest, String> whenMoved) throws IOException {
    moved = whenMoved;
    handleSignals();
    List<String> staying = drain.run();
    awaitEffect();
    return staying;
  }

  /** Runs a command on another host; see {@link Forwarding#run}. */
  int forward(String host, String task, List<String> arguments) throws IOException, Failure {
    handleSignals();
    terminal.flush();
    return Forwarding.run(connections, host, task, arguments, this::isInterrupted);
  }

  /** Installs the signal handler only once, because two handlers would count one Ctrl-C twice. */
  private void handleSignals() {
    if (!handlesSignals) {
      handlesSignals = true;
      Signals.handle(this::interrupt);
    }
  }

  /** From now on, warns of hosts from which no guest could migrate back to this host. */
  void tryWayBackToo() {
    triesWayBack = true;
  }

  /** Returns the id of the machine that has last had a host name, in a cluster with HA. */
  String machineOf(String host) throws IOException, Failure {
    if (host.equalsIgnoreCase(machine.name())) {
      return machine.id();
    }
    return store
        .orElseThrow()
        .offerOf(host)
        .map(GuestStore.Offer::machine)
        .orElseThrow(
            () ->
                new Failure(
                    ExitCode.NO_INPUT,
                    "no host with HA is called %s\nSee \"leasehold status\"."
                        .formatted(Printable.line(host))));
  }

  /**
   * Reads the record of the guest that the user has given by its name or its UUID.
   *
   * @throws Failure if several guests have that name
   */
  Optional<GuestRecord> recordCalled(String guest) throws IOException, Failure {
    List<GuestRecord> all = store.isPresent() ? store.get().records() : List.of();
    List<GuestRecord> found =
        all.stream().filter(it -> it.isListed() && it.matchesName(guest)).toList();
    return found.isEmpty()
        ? Optional.empty()
        : Optional.of(GuestsCommand.one(Optional.of(guest), found));
  }

  /** Says where a recorded guest runs or may run; empty if it provably runs nowhere. */
  Optional<String> mayRun(GuestRecord record) throws IOException, Failure {
    return OverrideEvidence.refusal(
        record, config.diskLeaseDir(), store.orElseThrow().offers(), machine.id(), terminal);
  }

  /** Prints for how long slow storage will pause the chosen guests; false if the pause is short. */
  boolean announceLongPause() {
    Optional<String> warning = guests().isEmpty() ? Optional.empty() : pace().pauseWarning();
    warning.ifPresent(this::printLine);
    return warning.isPresent();
  }

  int exitCode(List<String> staying) {
    return isInterrupted()
        ? ExitCode.SIGNALLED + signal.get()
        : (staying.isEmpty() ? ExitCode.OK : ExitCode.NO).number();
  }

  void awaitEffect() {
    VisibleEffect.await(config.diskLeaseDir(), terminal);
  }

  LeaseholdConfig config() {
    return config;
  }

  ThisMachine machine() {
    return machine;
  }

  /** Returns the records of guests; empty in a cluster without HA. */
  Optional<GuestStore> store() {
    return store;
  }

  /**
   * Reads the homes of all guests; empty in a cluster without HA. All hosts count as alive, so that
   * a drain can be ended before the daemon has joined.
   */
  Optional<Homes> homes() throws IOException {
    return store.isEmpty()
        ? Optional.empty()
        : Optional.of(new Homes(FailoverInquiry.facts(store.get(), config, _ -> true)));
  }

  /**
   * Asks this host's daemon, several times if need be, because a host that moves guests is busy.
   */
  DaemonReport daemon() throws IOException {
    LeaseDirectory leases = new LeaseDirectory(config.diskLeaseDir(), false);
    for (int tries = 0; tries < MAX_INQUIRIES; tries++) {
      Optional<DaemonReport> report = DaemonInquiry.ask(leases, System.getenv()).joined();
      if (report.isPresent()) {
        return report.get();
      }
      pause("the daemon of this host");
    }
    throw new IOException("the daemon of this host does not answer, or has not joined the cluster");
  }

  private GuestMover moverOf(HostedGuest guest) {
    GuestMover.Ports ports =
        new GuestMover.Ports(
            HostPorts.clock(),
            HostPorts.pause(),
            Virsh::at,
            this::pace,
            StateDirectory.path(),
            (name, links) -> OpenImages.of(name, links, Path.of(config.diskLeaseDir())),
            this::progress,
            terminal::printError);
    return new GuestMover(guest, machine.id(), config, store, ports);
  }

  private <T> Optional<T> noted(HostedGuest guest, String host, Optional<T> failure) {
    if (failure.isEmpty()) {
      moved.accept(guest, host);
    }
    return failure;
  }

  private void interrupt(int number) {
    if (signal.compareAndSet(0, number)) {
      terminal.printError(
          "stopping: a migration is aborted, and a cold move is completed first\n"
              + "A second Ctrl-C ends this command at once, which may leave a guest shut off.");
    } else if (number == SIGINT) {
      // Only SIGINT counts as the second signal, because a closed terminal may send SIGHUP twice.
      Runtime.getRuntime().halt(ExitCode.SIGNALLED + number);
    }
  }

  private void progress(String line) {
    if (terminal.showsProgress()) {
      terminal.progress(line);
    } else if (!line.equals(lastLine)
        && System.nanoTime() - lastLineAt >= PROGRESS_INTERVAL.toNanos()) {
      printLine(line);
    }
  }

  void printLine(String line) {
    lastLine = line;
    lastLineAt = System.nanoTime();
    terminal.print(Printable.line(line) + "\n");
    terminal.flush();
  }

  @Override
  public List<HostedGuest> guests() {
    return LibvirtFiles.names(ConfigFiles.RUNNING_GUESTS).stream()
        .flatMap(name -> GuestFiles.of(name).stream())
        .map(
            guest ->
                new HostedGuest(
                    guest.uuid(),
                    guest.name(),
                    guest.pid(),
                    guest.memory(),
                    guest.status().migrates() || guest.status().is(DomainStatus.Operation.START)))
        .filter(isChosen)
        .toList();
  }

  @Override
  public Optional<Mobility> mobility(HostedGuest guest) {
    return GuestFiles.of(guest.name())
        .filter(it -> it.pid() == guest.pid())
        .map(files -> Mobility.of(files, config));
  }

  @Override
  public Optional<String> obstacleOn(HostedGuest guest, String host) {
    return moverOf(guest).obstacleOn(host);
  }

  @Override
  public Optional<String> obstacleToReturn(HostedGuest guest, String host) {
    return returns.obstacle(guest.uuid(), config.maintenance().uriOf(host));
  }

  @Override
  public Optional<FailoverFacts> facts() throws IOException {
    if (store.isEmpty()) {
      return Optional.empty();
    }
    return Optional.of(FailoverInquiry.facts(store.get(), config, daemon()));
  }

  @Override
  public List<String> unconnected(List<String> hosts) {
    List<String> untried = hosts.stream().filter(it -> !isConnected.containsKey(it)).toList();
    if (!untried.isEmpty() && !isInterrupted()) {
      terminal.progress("trying the connection to " + String.join(", ", untried));
      for (HostConnections.Attempt attempt : connections.attempt(untried, triesWayBack)) {
        isConnected.put(attempt.host(), attempt.outward().isEmpty());
        attempt
            .problems()
            .filter(_ -> !isInterrupted()) // Ctrl-C makes an attempt fail.
            .forEach(it -> terminal.printError(it.cause() + "\nTo mend that, " + it.remedy()));
      }
    }
    return hosts.stream().filter(it -> !isConnected.getOrDefault(it, false)).toList();
  }

  @Override
  public void doubtConnection(String host) {
    isConnected.remove(host);
  }

  @Override
  public StoragePace pace() {
    DaemonReader daemon = new DaemonReader(DaemonSocket.of(System.getenv()), DaemonReader.LIMIT);
    try {
      Optional<DaemonSpace> space = daemon.space(new LeaseDirectory(config.diskLeaseDir(), false));
      if (space.isPresent()) {
        lastPace =
            StoragePace.of(
                daemon.renewals(space.get()),
                Duration.ofSeconds(space.get().ioTimeout()),
                space.get().isRenewalOverdue());
      }
    } catch (IOException | SanlockException e) {
      // While the daemon is busy or restarts, its last answer counts.
    }
    return lastPace;
  }

  @Override
  public Optional<MigrationFailure> migrate(
      HostedGuest guest, String host, BooleanSupplier isCancelled) throws IOException {
    return noted(guest, host, moverOf(guest).migrate(host, isCancelled));
  }

  @Override
  public Optional<String> moveCold(
      HostedGuest guest, String host, Optional<GuestRecord> record, Drain.LastCheck check)
      throws IOException {
    GuestMover mover = moverOf(guest);
    return noted(
        guest,
        host,
        record.isPresent()
            ? mover.handOver(record.get(), host, check)
            : mover.restartOn(host, check));
  }

  @Override
  public boolean isInterrupted() {
    return signal.get() != 0;
  }

  @Override
  public void pause(String waitingFor) {
    progress("waiting for " + waitingFor);
    HostPorts.pause().sleep(Drain.PAUSE);
  }

  @Override
  public void report(HostedGuest guest, String outcome) {
    printLine("guest " + guest.name() + " " + outcome);
  }
}
