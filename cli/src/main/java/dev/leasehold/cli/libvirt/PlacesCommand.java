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
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.libvirt.disklease.LeaseDevices;
import dev.leasehold.libvirt.disklease.LeaseFailure;
import dev.leasehold.libvirt.disklease.PlaceChange;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** {@code leasehold places}. */
public final class PlacesCommand implements Command {
  /** How many operands there are, by the first. */
  private static final Map<String, Integer> WORDS = Map.of("", 0, "add", 2, "move", 3, "remove", 2);

  @Override
  public CommandSpec spec() {
    return CommandSpec.of(
            "places",
            "show where the cluster has its leases; add a place on another storage, move or remove"
                + " one")
        .described(
            "With a place on each storage, one that fails stops only the guests that have disks"
                + " there. The lease of a disk lies in the place on its own file system, else in"
                + " the first, which is disk_lease_dir. Run it as root on one host; all others"
                + " follow within seconds, and guests run on.",
            "add: DIRECTORY is empty, and has this path on all hosts. The lease of a disk moves"
                + " there when its guest is next started. From then on"
                + " sanlock, libvirt's plugin, former versions and \"leasehold run\" are refused"
                + " that disk.",
            "In its place a logical volume serves the disks in its volume group. It is formatted"
                + " if it is all zero; one that holds anything else is refused.",
            "move: a new directory or volume, the second operand, replaces a further place. Guests"
                + " run on and take their leases along; meanwhile none with a lease there is"
                + " started. Let migrations end first.",
            "remove: no guest may have a lease there. Its disks get new leases at their next"
                + " start.")
        .with(
            Configuration.CONFIG,
            CheckCommand.ACCEPT,
            Option.flag(
                "gone",
                "With remove: its storage is gone for good, and you have made sure that no guest"
                    + " with a lease there runs on any host."))
        .taking("[add|move|remove]", "[DIRECTORY]", "[NEW]")
        .example("leasehold places", "Shows the places, the first one first.")
        .example(
            "leasehold places add /mnt/fast/leases",
            "Disks on that storage have their leases there from now on.");
  }

  @Override
  public int run(Arguments arguments, Terminal terminal) throws Failure {
    List<String> operands = arguments.operands();
    String action = operands.isEmpty() ? "" : operands.getFirst();
    if (operands.size() != WORDS.getOrDefault(action, -1)) {
      throw new UsageException(
          "give add or remove, and a directory; move, and two; or nothing: " + spec().usage());
    }
    if (arguments.flag("gone") && !action.equals("remove")) {
      throw new UsageException("--gone is for remove");
    }
    LeaseholdConfig config = Configuration.read(arguments).config();
    List<String> paths =
        operands.stream()
            .skip(1)
            .map(it -> Path.of(it).toAbsolutePath().normalize().toString())
            .toList();
    try {
      switch (action) {
        case "add" -> add(config, paths.getFirst(), arguments, terminal);
        case "move" -> {
          requireGood(config, paths.getLast(), arguments, terminal);
          terminal.progress("waiting until all hosts have taken their leases along");
          change(config).move(paths.getFirst(), paths.getLast());
          done(
              paths.getLast()
                  + " is a place of the cluster; "
                  + paths.getFirst()
                  + " is none any more.",
              terminal);
        }
        case "remove" -> {
          terminal.progress("waiting until no host uses " + Printable.line(paths.getFirst()));
          change(config).remove(paths.getFirst(), arguments.flag("gone"));
          done(paths.getFirst() + " is no place of the cluster any more.", terminal);
        }
        default -> list(config, terminal);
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
    LocalHost host = LocalHost.ask(first);
    host.further().forEach(place -> terminal.print(place.shown() + "\n"));
    host.further().stream()
        .flatMap(place -> host.move(place).stream())
        .findAny()
        .ifPresent(terminal::say);
  }

  private static void add(
      LeaseholdConfig config, String path, Arguments arguments, Terminal terminal)
      throws Failure, LeaseFailure {
    requireGood(config, path, arguments, terminal);
    String words =
        change(config).add(path)
            ? " is a place of the cluster now. The lease of a disk on its storage moves there"
                + " when its guest is next started."
            : " is a place of the cluster already.";
    done(path + words, terminal);
  }

  private static void done(String words, Terminal terminal) {
    terminal.endProgress();
    terminal.print(Printable.line(words) + "\n");
  }

  private static void requireGood(
      LeaseholdConfig config, String path, Arguments arguments, Terminal terminal) throws Failure {
    Optional<String> missing = LeaseDevices.missing(path);
    if (missing.isPresent()) {
      throw new Failure(ExitCode.NO_INPUT, Printable.line(missing.get()));
    } else if (Place.isBelowDev(path)) {
      terminal.progress("reading " + path + ": a new volume must be all zero");
    } else if (Files.isDirectory(Path.of(path))) {
      SetupCommand.requireGood(
          Configuration.host(), config, Path.of(path), CheckCommand.accepted(arguments), terminal);
    } else {
      throw new Failure(
          ExitCode.NO_INPUT,
          Printable.line(path) + " is no directory\nMount its storage, and make it there.");
    }
  }
}
