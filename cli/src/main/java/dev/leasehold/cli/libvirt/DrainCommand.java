// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cli.local.Audited;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.ha.placement.Homes;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.worker.Convergence;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code leasehold drain [HOST]}: moves all guests off a host, for its maintenance. */
@Command(
    name = "drain",
    header = "move all guests off a host, for its maintenance",
    description =
        """
        Migrates the running guests of this host to the other hosts, one after the
        other, and chooses those hosts as a failover does. A guest that cannot move is
        named, and keeps running here. libvirt reaches the other hosts by migrate_uri
        in leasehold.conf, which must work without a password. The dry run tries that
        login, also on this host. With HOST, that host is drained. Needs root.

        From then on, and over reboots, no failover and no drain brings a guest to
        this host, until you run "leasehold drain --end". That command offers to bring
        the guests back.

        The daemon does the work, and continues if this command is killed. Ctrl-C
        and --end abort the migration that is under way, and that guest keeps running.
        The exit code is 0 if all guests have arrived, and none runs here any more.
        """
            + Convergence.RULE,
    footer =
        """
          leasehold drain --dry-run
              Shows what a drain would do.
          leasehold drain && reboot
              Reboots this host if all its guests have left.
          leasehold drain --end
              After the maintenance.
        """)
public final class DrainCommand extends Subcommand implements Audited {
  /** How long the end of a drain waits for its host, before it tries to bring the guests back. */
  private static final Duration RETURN = Duration.ofMinutes(5);

  @Mixin MoveOptions options = new MoveOptions();

  @Option(names = "--to", paramLabel = "HOST", description = "Move all guests to this host.")
  Optional<String> target = Optional.empty();

  @Option(names = "--yes", description = "Do not ask if slow storage would pause the guests.")
  boolean yes;

  @Option(names = "--end", description = "End the drain, so that this host takes guests again.")
  boolean ends;

  @Option(
      names = "--bring-back",
      description = "With --end: bring back the guests whose home is that host, without asking.")
  boolean bringBack;

  @Parameters(index = "0", arity = "0..1", paramLabel = "HOST")
  Optional<String> named = Optional.empty();

  @Override
  public boolean asksForChange() {
    return !options.dryRun;
  }

  @Override
  public int run(Terminal terminal) throws Failure {
    if (ends && (options.dryRun || target.isPresent())) {
      throw new UsageException("--end takes neither --dry-run nor --to");
    }
    if (!ends && bringBack) {
      throw new UsageException("--bring-back needs --end");
    }
    return Requester.run(
        "leasehold drain", terminal, host -> ends ? end(host, terminal) : begin(host, terminal));
  }

  private int begin(Requester host, Terminal terminal) throws IOException, Failure {
    String name = named.orElse(host.machine().name());
    if (target.filter(name::equalsIgnoreCase).isPresent()) {
      throw new UsageException("--to names the host that is drained; name another one");
    }
    if (target.isPresent()) {
      String _ = host.machineOf(target.get()); // Refuses a mistyped name before any change.
    }
    Requester.Host source = host.daemonOf(name);
    if (host.announceLongPause()
        && !options.dryRun
        && mayAsk()
        && !agrees(terminal, "Drain this host now?")) {
      host.printLine("Nothing was changed.");
      return ExitCode.NO.number();
    }
    if (!options.dryRun) {
      adoptHomeless(host, source);
      mark(host, source.addressee().machine(), true);
      host.printLine(
          "Host %s takes no new guests until you run \"leasehold drain%s --end\"."
              .formatted(source.name(), host.isHere(name) ? "" : " " + source.name()));
    }
    // The question above may have taken long, so the daemon is addressed anew.
    return host.ask(
        host.daemonOf(name), Request.Kind.DRAIN, Request.ALL_GUESTS, target, options.flags());
  }

  /** Whether a person would see a question. A job or a unit of systemd must not wait for one. */
  private boolean mayAsk() {
    return !yes && Terminal.isTerminal(0) && Terminal.isTerminal(1) && Terminal.isTerminal(2);
  }

  private static boolean agrees(Terminal terminal, String question) {
    return Terminal.isYes(terminal.ask(question + " [y/N] ").orElse(""));
  }

  /** Makes a host the home of its guests whose home was retired, so that they come back. */
  private static void adoptHomeless(Requester host, Requester.Host source) throws IOException {
    Homes homes = host.homes();
    for (GuestRecord guest : homes.facts().running()) {
      if (guest.run().machine().equals(source.addressee().machine()) && homes.of(guest).isEmpty()) {
        HomeCommand.assign(host, guest, source.name());
      }
    }
  }

  /** Records for the other hosts whether a machine is drained. */
  private static void mark(Requester host, String machine, boolean isDrained) throws IOException {
    host.store().change(machine, it -> it.withDrained(isDrained));
    host.awaitEffect();
  }

  private int end(Requester host, Terminal terminal) throws IOException, Failure {
    String name = named.orElse(host.machine().name());
    mark(host, host.machineOf(name), false);
    host.printLine("Host %s takes guests again.".formatted(name));
    List<GuestRecord> away = host.homes().awayFrom(name);
    if (away.isEmpty() || !(bringBack || wantsBack(away, name, host, terminal))) {
      return ExitCode.OK.number();
    }
    awaitReturn(host, name);
    return new Relocation(host, options.flags()).sendHome(away);
  }

  /** Gives a host that has just booted the time to join the cluster. */
  private static void awaitReturn(Requester host, String name) {
    long end = HostPorts.clock().bootNanos() + RETURN.toNanos();
    while (!takesGuests(host, name) && HostPorts.clock().bootNanos() < end) {
      host.pause("host %s to be ready, for at most %d minutes".formatted(name, RETURN.toMinutes()));
    }
  }

  private static boolean takesGuests(Requester host, String name) {
    try {
      return host.facts().liveOffers().stream()
          .anyMatch(it -> it.host().equalsIgnoreCase(name) && it.obstacle().isEmpty());
    } catch (IOException e) {
      return false; // This host may be the one that has yet to join.
    }
  }

  private static boolean wantsBack(
      List<GuestRecord> away, String name, Requester host, Terminal terminal) {
    host.printLine(
        "Away from %s: %s."
            .formatted(
                name, String.join(", ", away.stream().map(it -> it.guest().name()).toList())));
    if (agrees(terminal, "Bring these guests back now?")) {
      return true;
    }
    host.printLine("To bring these guests back: leasehold home --host " + ShellWord.of(name));
    return false;
  }
}
