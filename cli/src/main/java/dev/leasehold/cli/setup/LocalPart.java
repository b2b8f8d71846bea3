// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.ListSyntax;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.ondisk.ShellWord;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Plans {@code local_directories}. No host can prove that a directory is local, so a person or an
 * option confirms each one.
 */
final class LocalPart {

  private LocalPart() {}

  static ConfLine line(SetupHost machine) {
    return new ConfLine(machine.conf(), Key.LOCAL_DIRECTORIES.text(), Key.LOCAL_DIRECTORIES.text());
  }

  /**
   * Asks about each proposed directory, and returns those that are confirmed.
   *
   * @param named the directories of the option, which need no question
   * @param ask returns a person's answer; empty if nobody can be asked
   */
  static List<String> confirm(
      List<String> named,
      List<String> proposed,
      LocalDisks disks,
      Function<String, Optional<String>> ask)
      throws Failure {
    Set<String> confirmed = new LinkedHashSet<>();
    for (String given : named) {
      String directory = Path.of(given).toAbsolutePath().normalize().toString();
      Optional<String> fault = disks.exposure(directory).or(() -> faultOfName(given, directory));
      if (fault.isPresent()) {
        throw new Failure(
            ExitCode.BAD_CONFIGURATION,
            "--local %s is refused, because it is %s\nName another directory, or leave the option out."
                .formatted(Printable.line(given), fault.get()));
      }
      confirmed.add(directory);
    }
    for (String directory : proposed) {
      String question =
          "%s looks local, so its guests could run without the shared storage.\nAnswer yes only if no other host can reach its files or a replica of them. Is it local? [y/N] "
              .formatted(Printable.line(directory));
      if (ListSyntax.PATHS.canHold(directory)
          && confirmed.stream().noneMatch(Path.of(directory)::startsWith)
          && ask.apply(question).filter(Terminal::isYes).isPresent()) {
        confirmed.add(directory);
      }
    }
    confirmed.removeAll(disks.directories());
    return List.copyOf(confirmed);
  }

  private static Optional<String> faultOfName(String given, String directory) {
    if (given.isEmpty() || !Files.exists(Path.of(directory))) {
      return Optional.of("missing");
    }
    return ListSyntax.PATHS.canHold(directory)
        ? Optional.empty()
        : Optional.of("named so that local_directories would take it for a list");
  }

  static void addTo(Plan plan, SiteSurvey site, List<String> confirmed, List<String> proposed) {
    for (String directory : proposed) {
      if (confirmed.stream().noneMatch(Path.of(directory)::startsWith)) {
        plan.note(
            "%s looks local. If no other host can reach it, add --local %s: its guests then start and run without the lease store."
                .formatted(directory, ShellWord.of(directory)));
      }
    }
    if (!confirmed.isEmpty()) {
      String all =
          ListSyntax.PATHS.format(
              Stream.concat(site.config().localDirectories().stream(), confirmed.stream())
                  .toList());
      plan.step(
          "guests in %s are local: from their next start on, they need no lease store and have no HA (%s)"
              .formatted(String.join(", ", confirmed), site.machine().conf()),
          _ -> line(site.machine()).set(all));
      plan.restartDaemon();
    }
  }
}
