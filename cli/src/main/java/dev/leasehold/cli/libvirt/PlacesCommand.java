// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cli.view.LocalHost;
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
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.libvirt.check.Finding.Topic;
import dev.leasehold.libvirt.check.Surroundings;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.libvirt.disklease.LeaseDevices;
import dev.leasehold.libvirt.disklease.LeaseFailure;
import dev.leasehold.libvirt.disklease.PlaceChange;
import dev.leasehold.linux.HostName;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** {@code leasehold places}. */
public final class PlacesCommand implements Command {
  @Override
  public CommandSpec spec() {
    return CommandSpec.of(
            "places",
            "show where the cluster has its leases; add a place on another storage, or remove one")
        .described(
            "With a place on each storage, one that fails stops only the guests that have disks"
                + " there. The lease of a disk lies in the place on its own file system, else in"
                + " the first, which is disk_lease_dir. Run it as root on one host; all others"
                + " follow within seconds, and guests run on.",
            "add: DIRECTORY is empty, and has this path on all hosts. The lease of a disk moves"
                + " there when its guest is next started, resumed or migrated. From then on"
                + " sanlock, libvirt's plugin, former versions and \"leasehold run\" are refused"
                + " that disk.",
            "In its place a logical volume serves the disks in its volume group. It is formatted"
                + " if it is all zero; one that holds anything else is refused.",
            "remove: no guest may have a lease there. Its disks get new leases at their next"
                + " start.")
        .with(
            Configuration.CONFIG,
            CheckCommand.ACCEPT,
            Option.flag(
                "gone",
                "With remove: its storage is gone for good, and you have made sure that no guest"
                    + " with a lease there runs on any host."))
        .taking("[add|remove]", "[DIRECTORY]")
        .example("leasehold places", "Shows the places, the first one first.")
        .example(
            "leasehold places add /mnt/fast/leases",
            "Disks on that storage have their leases there from now on.");
  }

  @Override
  public int run(Arguments arguments, Terminal terminal) throws Failure {
    List<String> operands = arguments.operands();
    String action = operands.isEmpty() ? "" : operands.getFirst();
    if (!operands.isEmpty()
        && (operands.size() != 2 || !List.of("add", "remove").contains(action))) {
      throw new UsageException(
          "give add or remove, and a directory; or nothing: " + spec().usage());
    }
    if (arguments.flag("gone") && !action.equals("remove")) {
      throw new UsageException("--gone is for remove");
    }
    LeaseholdConfig config = Configuration.read(arguments).config();
    try {
      if (operands.isEmpty()) {
        list(config, terminal);
      } else {
        String path = Path.of(operands.getLast()).toAbsolutePath().normalize().toString();
        if (action.equals("add")) {
          add(config, path, CheckCommand.accepted(arguments), terminal);
        } else {
          terminal.progress("waiting until no host uses " + Printable.line(path));
          change(config).remove(path, arguments.flag("gone"));
          terminal.endProgress();
          terminal.print(Printable.line(path) + " is no place of the cluster any more.\n");
        }
      }
    } catch (LeaseFailure e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, Printable.line(e.words()), e);
    } finally {
      terminal.endProgress();
    }
    return ExitCode.OK.number();
  }

  private static PlaceChange change(LeaseholdConfig config) {
    return new PlaceChange(
        config,
        HostPorts.storage(),
        StateDirectory.path(),
        HostPorts.clock(),
        HostPorts.pause()::sleep);
  }

  private static void list(LeaseholdConfig config, Terminal terminal) {
    LeaseDirectory first = new LeaseDirectory(config.diskLeaseDir(), LeaseDirectory.Origin.DAEMON);
    terminal.print(first.shown() + "\n");
    LocalHost.ask(first).further().forEach(place -> terminal.print(place.shown() + "\n"));
  }

  private static void add(
      LeaseholdConfig config, String path, Set<Topic> accepted, Terminal terminal)
      throws Failure, LeaseFailure {
    Optional<String> missing = LeaseDevices.missing(path);
    if (missing.isPresent()) {
      throw new Failure(ExitCode.NO_INPUT, Printable.line(missing.get()));
    } else if (Place.isBelowDev(path)) {
      terminal.progress("reading " + path + ": a new volume must be all zero");
    } else if (Files.isDirectory(Path.of(path))) {
      Surroundings host =
          Surroundings.here(
              StateDirectory.path(), HostPorts.storage(), HostName.current(), () -> 0);
      SetupCommand.requireGood(host, config, Path.of(path), accepted, terminal);
    } else {
      throw new Failure(
          ExitCode.NO_INPUT,
          Printable.line(path) + " is no directory\nMount its storage, and make it there.");
    }
    boolean isNew = change(config).add(path);
    terminal.endProgress();
    terminal.print(
        Printable.line(path)
            + (isNew
                ? " is a place of the cluster now. The lease of a disk on its storage moves there"
                    + " when its guest is next started, resumed or migrated.\n"
                : " is a place of the cluster already.\n"));
  }
}
