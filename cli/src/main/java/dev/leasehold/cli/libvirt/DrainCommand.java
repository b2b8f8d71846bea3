// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.ha.maintenance.Convergence;
import dev.leasehold.ha.maintenance.Drain;
import dev.leasehold.ha.maintenance.DrainedGuests;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import picocli.CommandLine.Command;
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
        in both directions. With HOST, the drain runs on that host, by ssh. Needs root.

        From then on, and over reboots, no failover and no drain brings a guest to
        this host, until you run "leasehold drain --end". That command offers to bring
        the guests back.

        Ctrl-C aborts the migration that is under way, and that guest keeps running
        here. The exit code is 0 if no guest runs on this host any more.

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
public final class DrainCommand extends Subcommand {

  @Option(
      names = "--dry-run",
      description = "Show what would happen to each guest, and change nothing.")
  boolean dryRun;

  @Option(
      names = "--cold",
      description = "Shut down each guest that cannot migrate, and start it on another host.")
  boolean cold;

  @Option(
      names = "--to",
      paramLabel = "HOST",
      description = "Move all guests to this host. A cluster without HA needs this.")
  Optional<String> target = Optional.empty();

  @Option(names = "--yes", description = "Do not ask if slow storage would pause the guests.")
  boolean yes;

  @Option(names = "--end", description = "End the drain, so that this host takes guests again.")
  boolean ends;

  @Option(
      names = "--bring-back",
      description = "With --end: bring back the guests that the drain has moved, without asking.")
  boolean bringBack;

  @Parameters(index = "0", arity = "0..1", paramLabel = "HOST")
  Optional<String> named = Optional.empty();

  @Override
  public int run(Terminal terminal) throws Failure {

    if (ends && (dryRun || target.isPresent())) {
      throw new UsageException("--end takes neither --dry-run nor --to");
    }
    if (!ends && bringBack) {
      throw new UsageException("--bring-back needs --end");
    }
    return DrainSite.run(
        terminal,
        host -> ends ? host.exclusively(_ -> end(host, terminal)) : begin(host, terminal));
  }

  private int begin(DrainSite host, Terminal terminal) throws IOException, Failure {
    if (named.isPresent() && !named.get().equalsIgnoreCase(host.machine().name())) {
      return host.forward(named.get(), "send its guests itself", forwardedArguments());
    }
    if (host.store().isEmpty() && target.isEmpty()) {
      throw new UsageException(
          "HA is not set up, so Leasehold does not know which host can take which guest\n"
              + "Name the host that is to get the guests: leasehold drain --to HOST");
    }
    if (target.filter(host.machine().name()::equalsIgnoreCase).isPresent()) {
      throw new UsageException("--to names this host; name another one");
    }
    host.tryWayBackToo();
    Drain drain = host.prepare(_ -> true, target, cold);
    if (host.announceLongPause()
        && !dryRun
        && mayAsk()
        && !agrees(terminal, "Drain this host now?")) {
      host.printLine("Nothing was changed.");
      return ExitCode.NO.number();
    }
    return dryRun ? dryRun(host, drain) : host.exclusively(_ -> drain(host, drain, terminal));
  }

  /** The host's name is left out, because version 0.4.0 does not take it. */
  private List<String> forwardedArguments() {
    List<String> arguments = new ArrayList<>(List.of("drain"));
    if (dryRun) {
      arguments.add("--dry-run");
    }
    if (cold) {
      arguments.add("--cold");
    }
    target.ifPresent(it -> arguments.addAll(List.of("--to", it)));
    return arguments;
  }

  /** Whether a person would see a question. A job or a unit of systemd must not wait for one. */
  private boolean mayAsk() {
    return !yes && Terminal.isTerminal(0) && Terminal.isTerminal(1) && Terminal.isTerminal(2);
  }

  private static boolean agrees(Terminal terminal, String question) {
    return terminal.ask(question + " [y/N] ").orElse("").strip().matches("(?i)y|yes");
  }

  private static int dryRun(DrainSite host, Drain drain) throws IOException {
    String name = host.machine().name();
    List<String> staying = drain.dryRun();
    if (staying.size() < host.guests().size()) {
      host.printLine(Convergence.RULE.strip().replace('\n', ' '));
    }
    host.printLine(
        staying.isEmpty()
            ? "Host %s would be empty, unless libvirt refuses a migration. Nothing was changed."
                .formatted(name)
            : "Host %s would keep %s. Nothing was changed."
                .formatted(name, String.join(", ", staying)));
    return host.exitCode(staying);
  }

  private static int drain(DrainSite host, Drain drain, Terminal terminal) throws IOException {
    String name = host.machine().name();
    DrainedGuests moved = new DrainedGuests(StateDirectory.path());
    if (host.store().isPresent()) {
      if (!host.store().get().policy(host.machine().id()).drained()) {
        moved.clear(terminal::printError);
      }
      mark(host, host.machine().id(), true);
      host.printLine(
          "Host %s is drained: it takes no guests until you run \"leasehold drain%s --end\"."
              .formatted(name, Forwarding.isForwarded() ? " " + name : ""));
    }
    List<String> staying =
        host.execute(drain, (guest, to) -> moved.add(guest, to, terminal::printError));
    host.printLine(
        staying.isEmpty()
            ? "Host %s is empty.".formatted(name)
            : "Host %s is NOT empty: it still has %s.".formatted(name, String.join(", ", staying)));
    return host.exitCode(staying);
  }

  /** Records for the other hosts whether a machine is drained. */
  private static void mark(DrainSite host, String machine, boolean isDrained) throws IOException {
    host.store().orElseThrow().change(machine, it -> it.withDrained(isDrained));
    host.awaitEffect();
  }

  private int end(DrainSite host, Terminal terminal) throws IOException, Failure {
    String name = named.orElse(host.machine().name());
    if (host.store().isPresent()) {
      mark(host, host.machineOf(name), false);
      host.printLine("Host %s takes guests again.".formatted(name));
    } else {
      host.printLine(
          "Host %s has no HA, so the drain is not recorded for the other hosts.".formatted(name));
    }
    List<DrainedGuests.Moved> away = host.stillAway();
    if (away.isEmpty() || !(bringBack || wantsBack(away, host, terminal))) {
      return ExitCode.OK.number();
    }
    Relocation relocation = new Relocation(host, cold, false);
    for (DrainedGuests.Moved guest : away) {
      try {
        int _ = relocation.bringBack(guest);
      } catch (Failure e) {
        terminal.printError(String.valueOf(e.getMessage()));
      }
    }
    host.awaitEffect();
    return (host.stillAway().isEmpty() ? ExitCode.OK : ExitCode.NO).number();
  }

  private static boolean wantsBack(
      List<DrainedGuests.Moved> away, DrainSite host, Terminal terminal) {
    host.printLine(
        "The drain has moved away: "
            + String.join(", ", away.stream().map(DrainedGuests.Moved::name).toList())
            + ".");
    if (agrees(terminal, "Bring these guests back now?")) {
      return true;
    }
    host.printLine("To bring these guests back: leasehold drain --end --bring-back");
    return false;
  }
}
