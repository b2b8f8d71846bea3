// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cli.local.Audited;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.ha.placement.Homes;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.Home;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code leasehold home}: sends guests to their homes, or gives a guest another home. */
@Command(
    name = "home",
    header = "send guests back to their hosts after a drain or a failover",
    description =
        """
        A guest's home is the host where you last put it, by a start or a migration,
        or that you have named with --set. A drain and a failover do not change it,
        and no guest goes home by itself.

        This moves each GUEST, or else all guests that are away, as "leasehold
        migrate" does. Run it on any host. The exit code is 1 if a guest stays away.
        Needs root and a cluster.
        """,
    footer =
        """
          leasehold home
              Sends all guests home.
          leasehold home web1 --set kvm2
              Makes kvm2 the home of web1, and moves nothing.
        """)
public final class HomeCommand extends Subcommand implements Audited {

  @Mixin MoveOptions options = new MoveOptions();

  @Option(
      names = "--host",
      paramLabel = "HOST",
      description = "Move only the guests whose home is this host.")
  Optional<String> onlyHome = Optional.empty();

  @Option(
      names = "--set",
      paramLabel = "HOST",
      description = "Make this host the home of each GUEST, and move nothing.")
  Optional<String> newHome = Optional.empty();

  @Parameters(arity = "0..*", paramLabel = "GUEST")
  List<String> names = new ArrayList<>();

  @Override
  public boolean asksForChange() {
    return !options.dryRun;
  }

  @Override
  public List<String> namedGuests() {
    return names;
  }

  @Override
  public int run(Terminal terminal) throws Failure {
    if (newHome.isPresent()
        && (names.isEmpty() || !options.flags().isEmpty() || onlyHome.isPresent())) {
      throw new UsageException("--set needs a GUEST, and takes no other option");
    }
    if (onlyHome.isPresent() && !names.isEmpty()) {
      throw new UsageException("give either GUEST or --host");
    }
    return Requester.run("leasehold home", terminal, this::execute);
  }

  private int execute(Requester host) throws IOException, Failure {
    Homes homes = new Homes(host.facts());
    List<GuestRecord> guests = new ArrayList<>();
    for (String name : names) {
      guests.add(host.recordCalled(name).orElseThrow(() -> withoutRecord(name)));
    }
    if (newHome.isPresent()) {
      String home = known(newHome.get(), homes);
      for (GuestRecord guest : guests) {
        assign(host, guest, home);
      }
      host.awaitEffect();
      return ExitCode.OK.number();
    }
    if (names.isEmpty()) {
      guests.addAll(
          onlyHome.isPresent() ? homes.awayFrom(known(onlyHome.get(), homes)) : homes.away());
    }
    if (guests.isEmpty()) {
      host.printLine("No guest is away from %s.".formatted(onlyHome.orElse("home")));
    }
    return new Relocation(host, options.flags()).sendHome(guests);
  }

  private static Failure withoutRecord(String guest) {
    return new Failure(
        ExitCode.NO_INPUT,
        "guest %s has no record, and so no home\n\"leasehold guests\" shows those that are known."
            .formatted(Printable.line(guest)));
  }

  static String known(String name, Homes homes) throws Failure {
    Optional<String> host = homes.hostCalled(name);
    if (host.isEmpty()) {
      throw new Failure(
          ExitCode.NO_INPUT,
          "the cluster has no host %s\n\"leasehold status\" shows the hosts."
              .formatted(Printable.line(name)));
    }
    return host.get();
  }

  /** Writes a home into a guest's policy. */
  static void assign(Requester host, GuestRecord guest, String home) throws IOException {
    Home.Assignment assignment = new Home.Assignment(home, UUID.randomUUID());
    host.store().change(guest.uuid().toString(), it -> it.withHome(assignment));
    host.printLine("The home of guest %s is now %s.".formatted(guest.guest().name(), home));
  }
}
