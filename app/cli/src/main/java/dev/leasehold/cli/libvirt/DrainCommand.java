// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cli.cluster.Configuration;
import dev.leasehold.cli.cluster.WritableGuests;
import dev.leasehold.cli.view.VisibleEffect;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.console.Command;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Arguments;
import dev.leasehold.console.args.CommandSpec;
import dev.leasehold.console.args.Option;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.disk.OwnDirectory;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.console.hostdaemon.DaemonInquiry;
import dev.leasehold.console.hostdaemon.DaemonReport;
import dev.leasehold.guests.domain.DomainStatus;
import dev.leasehold.guests.domain.LibvirtFiles;
import dev.leasehold.guests.host.GuestFiles;
import dev.leasehold.guests.host.ThisMachine;
import dev.leasehold.guests.libvirt.LibvirtException;
import dev.leasehold.guests.libvirt.Virsh;
import dev.leasehold.guests.maintenance.Drain;
import dev.leasehold.guests.maintenance.Drain.Tenant;
import dev.leasehold.guests.maintenance.Mobility;
import dev.leasehold.guests.placement.FailoverFacts;
import dev.leasehold.guests.record.GuestRecord;
import dev.leasehold.guests.record.GuestStore;
import dev.leasehold.linux.Signals;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;

/** {@code leasehold drain}: moves all guests off this host, for its maintenance. */
public final class DrainCommand implements Command {
  private static final int SIGINT = 2;

  @Override
  public CommandSpec spec() {
    return CommandSpec.of("drain", "move all guests off this host, for its maintenance")
        .described(
            "Migrates the running guests of this host to the other hosts, one after the other, and"
                + " chooses those hosts as a failover does. A guest that cannot move is named, and"
                + " keeps running here. libvirt reaches the other hosts by migrate_uri in"
                + " leasehold.conf, which must work without a password. Needs root.",
            "From then on, and over reboots, no failover and no drain brings a guest to this host,"
                + " until you run \"leasehold drain --end\". Guests do not move back by"
                + " themselves.",
            "Ctrl-C aborts the migration that is under way, and that guest keeps running here. The"
                + " exit code is 0 if no guest runs on this host any more.")
        .with(
            Option.flag("dry-run", "Show what would happen to each guest, and change nothing."),
            Option.flag(
                "cold", "Shut down each guest that cannot migrate, and start it on another host."),
            Option.value(
                "to", "HOST", "Move all guests to this host. A cluster without HA needs this."),
            Option.flag("end", "End the drain, so that this host takes guests again."))
        .example("leasehold drain --dry-run", "Shows what a drain would do.")
        .example("leasehold drain && reboot", "Reboots this host if all its guests have left.")
        .example("leasehold drain --end", "After the maintenance.");
  }

  @Override
  public int run(Arguments arguments, Terminal terminal) throws Failure {
    if (arguments.flag("end") && Stream.of("dry-run", "cold", "to").anyMatch(arguments::flag)) {
      throw new UsageException("--end takes no other option");
    }
    if (!OwnDirectory.isRoot()) {
      throw new Failure(ExitCode.NO_PERMISSION, "only root can drain a host\nRun this with sudo.");
    }
    LeaseholdConfig config = Configuration.read(Optional.empty()).config();
    Optional<String> target = arguments.value("to");
    if (!config.restarts().isOn() && target.isEmpty() && !arguments.flag("end")) {
      throw new UsageException(
          "HA is not set up, so Leasehold does not know which host can take which guest\n"
              + "Name the host that is to get the guests: leasehold drain --to HOST");
    }
    try {
      ThisMachine machine =
          ThisMachine.of(StateDirectory.path(), config, HostPorts.system().networkCards());
      if (target.filter(machine.name()::equalsIgnoreCase).isPresent()) {
        throw new UsageException("--to names this host; name another one");
      }
      if (target.isPresent()) {
        requireReachable(target.get(), config);
      }
      ThisHost host = new ThisHost(config, machine, terminal);
      Drain drain = new Drain(host, machine.id(), target, arguments.flag("cold"));
      if (arguments.flag("dry-run")) {
        return host.dryRun(drain);
      }
      Path lock = StateDirectory.path().resolve("failover").resolve("drain.lock");
      try (FileChannel file =
          FileChannel.open(
              lock,
              Set.of(StandardOpenOption.CREATE, StandardOpenOption.WRITE),
              PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")))) {
        if (file.tryLock() == null) {
          throw new Failure(
              ExitCode.LEASE_BUSY,
              "another \"leasehold drain\" runs on this host\nWait for it, or interrupt it.");
        }
        return arguments.flag("end") ? host.end() : host.drain(drain);
      }
    } catch (ClusterKeyException e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, Reason.of(e), e);
    } catch (IOException e) {
      throw new Failure(
          ExitCode.IO_ERROR,
          "the drain cannot continue: %s\nSee \"leasehold status\", and run this again."
              .formatted(Reason.of(e)),
          e);
    }
  }

  /**
   * Refuses a mistyped host before this host is marked as drained. The cluster's records cannot
   * tell, because the user may name a host that has no HA.
   */
  private static void requireReachable(String host, LeaseholdConfig config) throws Failure {
    try {
      Virsh.at(config.maintenance().uriOf(host)).ping();
    } catch (LibvirtException e) {
      throw new Failure(
          ExitCode.NO,
          "libvirt on host %s cannot be reached, so nothing was changed: %s\nCheck the name after --to."
              .formatted(Printable.line(host), Printable.line(e.words())),
          e);
    }
  }

  /** Connects a {@link Drain} to this host's libvirt, the guest records and the terminal. */
  private static final class ThisHost implements Drain.Site {
    private final LeaseholdConfig config;
    private final ThisMachine machine;
    private final Terminal terminal;
    private final Optional<GuestStore> store;

    /** The number of the signal that has interrupted the drain; 0 if there was none. */
    private final AtomicInteger signal = new AtomicInteger();

    ThisHost(LeaseholdConfig config, ThisMachine machine, Terminal terminal) {
      this.config = config;
      this.machine = machine;
      this.terminal = terminal;
      this.store =
          config.restarts().isOn() ? Optional.of(WritableGuests.of(config)) : Optional.empty();
    }

    int dryRun(Drain drain) throws IOException {
      List<String> staying = drain.dryRun();
      say(
          staying.isEmpty()
              ? "Host %s would be empty, unless libvirt refuses a migration. Nothing was changed."
                  .formatted(machine.name())
              : "Host %s would keep %s. Nothing was changed."
                  .formatted(machine.name(), String.join(", ", staying)));
      return (staying.isEmpty() ? ExitCode.OK : ExitCode.NO).number();
    }

    int drain(Drain drain) throws IOException {
      Signals.handle(this::interrupt);
      if (mark(true)) {
        say(
            "Host %s is drained: it takes no guests until you run \"leasehold drain --end\"."
                .formatted(machine.name()));
      }
      List<String> staying = drain.run();
      VisibleEffect.await(config.diskLeaseDir(), terminal);
      say(
          staying.isEmpty()
              ? "Host %s is empty.".formatted(machine.name())
              : "Host %s is NOT empty: it still has %s."
                  .formatted(machine.name(), String.join(", ", staying)));
      return isInterrupted()
          ? ExitCode.SIGNALLED + signal.get()
          : (staying.isEmpty() ? ExitCode.OK : ExitCode.NO).number();
    }

    int end() throws IOException {
      String words =
          mark(false)
              ? "Host %s takes guests again."
              : "Host %s has no HA, so the drain is not recorded for the other hosts.";
      say(words.replace("%s", machine.name()));
      return ExitCode.OK.number();
    }

    /**
     * Records for the other hosts whether this host is drained. Returns false and records nothing
     * in a cluster without HA, in which no guest comes to a host by itself.
     */
    private boolean mark(boolean isDrained) throws IOException {
      if (store.isPresent()) {
        store.get().change(machine.id(), policy -> policy.withDrained(isDrained));
        VisibleEffect.await(config.diskLeaseDir(), terminal);
      }
      return store.isPresent();
    }

    private void interrupt(int number) {
      if (signal.compareAndSet(0, number)) {
        terminal.say(
            "stopping: a migration is aborted, and a cold move is completed first\n"
                + "A second Ctrl-C ends this command at once, which may leave a guest shut off.");
      } else if (number == SIGINT) {
        // Only SIGINT counts as the second signal, because a closed terminal may send SIGHUP twice.
        Runtime.getRuntime().halt(ExitCode.SIGNALLED + number);
      }
    }

    private void say(String line) {
      terminal.print(Printable.line(line) + "\n");
      terminal.flush();
    }

    @Override
    public List<Tenant> guests() {
      return LibvirtFiles.names(ConfigFiles.RUNNING_GUESTS).stream()
          .flatMap(name -> GuestFiles.of(name).stream())
          .map(
              guest ->
                  new Tenant(
                      guest.uuid(),
                      guest.name(),
                      guest.pid(),
                      guest.memory(),
                      guest.status().migrates() || guest.status().is(DomainStatus.Operation.START)))
          .toList();
    }

    @Override
    public Optional<Mobility> mobility(Tenant guest) {
      return GuestFiles.of(guest.name())
          .filter(it -> it.pid() == guest.pid())
          .map(files -> Mobility.of(files, config));
    }

    @Override
    public Optional<String> obstacleOn(Tenant guest, String host) {
      return new GuestMover(guest, config, store, terminal).obstacleOn(host);
    }

    @Override
    public Optional<FailoverFacts> facts() throws IOException {
      if (store.isEmpty()) {
        return Optional.empty();
      }
      LeaseDirectory leases = new LeaseDirectory(config.diskLeaseDir(), false);
      DaemonReport daemon =
          DaemonInquiry.ask(leases, System.getenv())
              .joined()
              .orElseThrow(
                  () -> new IOException("the daemon of this host has not joined the cluster"));
      return Optional.of(FailoverInquiry.facts(store.get(), config, daemon));
    }

    @Override
    public Optional<String> migrate(Tenant guest, String host, BooleanSupplier isCalledOff)
        throws IOException {
      return new GuestMover(guest, config, store, terminal).migrate(host, isCalledOff);
    }

    @Override
    public Optional<String> moveCold(
        Tenant guest, String host, Optional<GuestRecord> record, Drain.LastCheck check)
        throws IOException {
      GuestMover mover = new GuestMover(guest, config, store, terminal);
      return record.isPresent()
          ? mover.handOver(record.get(), host, check)
          : mover.restartOn(host, check);
    }

    @Override
    public boolean isInterrupted() {
      return signal.get() != 0;
    }

    @Override
    public void pause(String waitingFor) {
      terminal.progress("waiting for " + waitingFor);
      HostPorts.pause().sleep(Duration.ofMillis(500));
    }

    @Override
    public void tell(Tenant guest, String outcome) {
      say("guest " + guest.name() + " " + outcome);
    }
  }
}
