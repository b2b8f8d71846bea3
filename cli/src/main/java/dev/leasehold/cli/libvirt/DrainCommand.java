// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.ha.maintenance.Convergence;
import dev.leasehold.ha.maintenance.Drain;
import dev.leasehold.ha.placement.Homes;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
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
  /** How long the end of a drain waits for its host, before it tries to bring the guests back. */
  private static final Duration RETURN = Duration.ofMinutes(5);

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
      description = "With --end: bring back the guests whose home is that host, without asking.")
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
    return DrainSite.run(terminal, host -> ends ? end(host, terminal) : begin(host, terminal));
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
    Drain drain = host.prepare(target, cold);
    if (host.announceLongPause()
        && !dryRun
        && mayAsk()
        && !agrees(terminal, "Drain this host now?")) {
      host.printLine("Nothing was changed.");
      return ExitCode.NO.number();
    }
    return dryRun ? dryRun(host, drain) : host.exclusively(_ -> drain(host, drain));
  }

  /** Returns the arguments for the drain on another host, which drains itself. */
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

  private static int drain(DrainSite host, Drain drain) throws IOException {
    String name = host.machine().name();
    if (host.store().isPresent()) {
      adoptHomeless(host);
      mark(host, host.machine().id(), true);
      host.printLine(
          "Host %s is drained: it takes no guests until you run \"leasehold drain%s --end\"."
              .formatted(name, Forwarding.isForwarded() ? " " + name : ""));
    }
    List<UUID> recorded =
        host.store().isPresent()
            ? host.store().get().records().stream().map(GuestRecord::uuid).toList()
            : List.of();
    List<String> waysBack = new ArrayList<>();
    List<String> staying =
        host.execute(
            drain,
            (guest, to) -> {
              if (!recorded.contains(guest.uuid())) {
                waysBack.add(
                    "Guest %s has no record, and so no home. To bring it back, run on %s: leasehold migrate %s %s"
                        .formatted(
                            guest.name(), to, ShellWord.of(guest.name()), ShellWord.of(name)));
              }
            });
    waysBack.forEach(host::printLine);
    host.printLine(
        staying.isEmpty()
            ? "Host %s is empty.".formatted(name)
            : "Host %s is NOT empty: it still has %s.".formatted(name, String.join(", ", staying)));
    return host.exitCode(staying);
  }

  /** Makes this host the home of its guests whose home was retired, so that they come back. */
  private static void adoptHomeless(DrainSite host) throws IOException {
    Homes homes = host.homes().orElseThrow();
    for (GuestRecord guest : homes.facts().running()) {
      if (guest.run().machine().equals(host.machine().id()) && homes.of(guest).isEmpty()) {
        HomeCommand.assign(host, guest, host.machine().name());
      }
    }
  }

  /** Records for the other hosts whether a machine is drained. */
  private static void mark(DrainSite host, String machine, boolean isDrained) throws IOException {
    host.store().orElseThrow().change(machine, it -> it.withDrained(isDrained));
    host.awaitEffect();
  }

  private int end(DrainSite host, Terminal terminal) throws IOException, Failure {
    String name = named.orElse(host.machine().name());
    if (host.store().isPresent()) {
      int _ =
          host.exclusively(
              _ -> {
                mark(host, host.machineOf(name), false);
                return ExitCode.OK.number();
              });
      host.printLine("Host %s takes guests again.".formatted(name));
    } else {
      host.printLine(
          "Host %s has no HA, so the drain is not recorded for the other hosts.".formatted(name));
    }
    List<GuestRecord> away = host.homes().map(it -> it.awayFrom(name)).orElse(List.of());
    if (away.isEmpty() || !(bringBack || wantsBack(away, name, host, terminal))) {
      return ExitCode.OK.number();
    }
    awaitReturn(host, name);
    return HomeCommand.send(away, new Relocation(host, cold, false), terminal);
  }

  /** Gives a host that has just booted the time to join the cluster. */
  private static void awaitReturn(DrainSite host, String name) {
    long end = HostPorts.clock().bootNanos() + RETURN.toNanos();
    while (!takesGuests(host, name) && HostPorts.clock().bootNanos() < end) {
      host.pause("host %s to be ready, for at most %d minutes".formatted(name, RETURN.toMinutes()));
    }
  }

  private static boolean takesGuests(DrainSite host, String name) {
    try {
      return host.facts().orElseThrow().liveOffers().stream()
          .anyMatch(it -> it.host().equalsIgnoreCase(name) && it.obstacle().isEmpty());
    } catch (IOException e) {
      return false; // This host may be the one that has yet to join.
    }
  }

  private static boolean wantsBack(
      List<GuestRecord> away, String name, DrainSite host, Terminal terminal) {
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
