// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.console.Command;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Arguments;
import dev.leasehold.console.args.CommandSpec;
import dev.leasehold.console.args.Option;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.guests.maintenance.Drain;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** {@code leasehold drain}: moves all guests off this host, for its maintenance. */
public final class DrainCommand implements Command {

  @Override
  public CommandSpec spec() {
    return CommandSpec.of("drain", "move all guests off this host, for its maintenance")
        .described(
            "Migrates the running guests of this host to the other hosts, one after the other, and"
                + " chooses those hosts as a failover does. A guest that cannot move is named, and"
                + " keeps running here. libvirt reaches the other hosts by migrate_uri in"
                + " leasehold.conf, which must work without a password. Needs root.",
            "From then on, and over reboots, no failover and no drain brings a guest to this host,"
                + " until you run \"leasehold drain --end\". That command offers to bring the"
                + " guests back.",
            "Ctrl-C aborts the migration that is under way, and that guest keeps running here. The"
                + " exit code is 0 if no guest runs on this host any more.")
        .with(
            Option.flag("dry-run", "Show what would happen to each guest, and change nothing."),
            Option.flag(
                "cold", "Shut down each guest that cannot migrate, and start it on another host."),
            Option.value(
                "to", "HOST", "Move all guests to this host. A cluster without HA needs this."),
            Option.flag("end", "End the drain, so that this host takes guests again."),
            Option.flag(
                "bring-back",
                "With --end: bring back the guests that the drain has moved, without asking."))
        .example("leasehold drain --dry-run", "Shows what a drain would do.")
        .example("leasehold drain && reboot", "Reboots this host if all its guests have left.")
        .example("leasehold drain --end", "After the maintenance.");
  }

  @Override
  public int run(Arguments arguments, Terminal terminal) throws Failure {
    boolean ends = arguments.flag("end");
    if (ends && Stream.of("dry-run", "to").anyMatch(arguments::flag)) {
      throw new UsageException("--end takes neither --dry-run nor --to");
    }
    if (!ends && arguments.flag("bring-back")) {
      throw new UsageException("--bring-back needs --end");
    }
    return DrainSite.run(
        terminal,
        host ->
            ends
                ? host.exclusively(_ -> end(host, arguments, terminal))
                : begin(host, arguments, terminal));
  }

  private static int begin(DrainSite host, Arguments arguments, Terminal terminal)
      throws IOException, Failure {
    Optional<String> target = arguments.value("to");
    if (host.store().isEmpty() && target.isEmpty()) {
      throw new UsageException(
          "HA is not set up, so Leasehold does not know which host can take which guest\n"
              + "Name the host that is to get the guests: leasehold drain --to HOST");
    }
    if (target.filter(host.machine().name()::equalsIgnoreCase).isPresent()) {
      throw new UsageException("--to names this host; name another one");
    }
    Drain drain = host.prepare(_ -> true, target, arguments.flag("cold"));
    return arguments.flag("dry-run")
        ? dryRun(host, drain)
        : host.exclusively(_ -> drain(host, drain, terminal));
  }

  private static int dryRun(DrainSite host, Drain drain) throws IOException {
    String name = host.machine().name();
    List<String> staying = drain.dryRun();
    host.say(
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
        moved.clear();
      }
      mark(host, true);
      host.say(
          "Host %s is drained: it takes no guests until you run \"leasehold drain --end\"."
              .formatted(name));
    }
    List<String> staying = host.carryOut(drain, (guest, to) -> moved.add(guest, to, terminal::say));
    host.say(
        staying.isEmpty()
            ? "Host %s is empty.".formatted(name)
            : "Host %s is NOT empty: it still has %s.".formatted(name, String.join(", ", staying)));
    return host.exitCode(staying);
  }

  /** Records for the other hosts whether this host is drained. */
  private static void mark(DrainSite host, boolean isDrained) throws IOException {
    host.store().orElseThrow().change(host.machine().id(), it -> it.withDrained(isDrained));
    host.awaitEffect();
  }

  private static int end(DrainSite host, Arguments arguments, Terminal terminal)
      throws IOException {
    String name = host.machine().name();
    if (host.store().isPresent()) {
      mark(host, false);
      host.say("Host %s takes guests again.".formatted(name));
    } else {
      host.say(
          "Host %s has no HA, so the drain is not recorded for the other hosts.".formatted(name));
    }
    DrainedGuests moved = new DrainedGuests(StateDirectory.path());
    List<DrainedGuests.Moved> away = moved.stillAway(host);
    if (away.isEmpty() || !(arguments.flag("bring-back") || wantsBack(away, host, terminal))) {
      return ExitCode.OK.number();
    }
    Relocation relocation = new Relocation(host, arguments.flag("cold"), false);
    for (DrainedGuests.Moved guest : away) {
      try {
        int _ = relocation.bringBack(guest);
      } catch (Failure e) {
        terminal.say(String.valueOf(e.getMessage()));
      }
    }
    host.awaitEffect();
    return (moved.stillAway(host).isEmpty() ? ExitCode.OK : ExitCode.NO).number();
  }

  private static boolean wantsBack(
      List<DrainedGuests.Moved> away, DrainSite host, Terminal terminal) {
    host.say(
        "The drain has moved away: "
            + String.join(", ", away.stream().map(DrainedGuests.Moved::name).toList())
            + ".");
    if (terminal
        .ask("Bring these guests back now? [y/N] ")
        .filter(it -> it.strip().matches("(?i)y|yes"))
        .isPresent()) {
      return true;
    }
    host.say("To bring these guests back: leasehold drain --end --bring-back");
    return false;
  }
}
