// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.ondisk.ShellWord;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Plans a storage pool of libvirt on the shared storage. Without one, Cockpit and virt-manager
 * offer only local directories for the disks of a new guest, which then cannot fail over.
 */
final class PoolPart {
  private static final String NAME = "shared";
  private static final String POOLS = "/etc/libvirt/storage";
  private static final Pattern TARGET = Pattern.compile("<target>\\s*<path>(/[^<]*)</path>");

  private PoolPart() {}

  /**
   * Adds the pool that an option asks for, or else offers one if the share has none.
   *
   * @param store the path of the lease store
   * @param sharing tells whether other hosts see a path
   */
  static void addTo(
      Plan plan,
      SetupHost machine,
      String store,
      Optional<String> wanted,
      Function<String, Sharing> sharing)
      throws Failure {
    Map<String, String> pools = targetsByName(machine.file(POOLS));
    if (wanted.isPresent()) {
      String directory = Path.of(wanted.get()).toAbsolutePath().normalize().toString();
      addPool(plan, machine, directory, pools, sharing);
    } else if (!store.startsWith("/dev/")
        && sharing.apply(store) != Sharing.LOCAL
        && pools.values().stream()
            .allMatch(it -> it.startsWith("/dev") || sharing.apply(it) == Sharing.LOCAL)) {
      Path beside = Path.of(store).resolveSibling("images");
      String example =
          sharing.apply(beside.toString()) != Sharing.LOCAL
              ? ShellWord.of(beside.toString())
              : "DIRECTORY";
      plan.note(
          "libvirt has no storage pool on the share, so new guests get local disks and cannot fail"
              + " over. To create one, add on each host: --pool "
              + example);
    }
  }

  private static void addPool(
      Plan plan,
      SetupHost machine,
      String directory,
      Map<String, String> pools,
      Function<String, Sharing> sharing)
      throws Failure {
    if (sharing.apply(directory) == Sharing.LOCAL) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "--pool %s is refused, because no other host sees that directory\nMount the share, and name a directory on it."
              .formatted(Printable.line(directory)));
    }
    Optional<String> existing =
        pools.keySet().stream().filter(it -> directory.equals(pools.get(it))).findFirst();
    if (existing.isEmpty() && pools.containsKey(NAME)) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "libvirt has a storage pool \"%s\" already, in %s\nName that directory, or leave --pool out."
              .formatted(NAME, Printable.line(pools.get(NAME))));
    }
    String name = existing.orElse(NAME);
    // Autostart is set last, so that a setup which was interrupted continues here.
    if (!Files.exists(machine.file(POOLS + "/autostart/" + name + ".xml"))) {
      plan.stepAfterJoin(
          "libvirt starts the storage pool \"%s\" in %s, now and at boot; choose it for the disks of new guests"
              .formatted(name, directory),
          _ -> {
            Files.createDirectories(machine.file(directory));
            HostPrograms programs = machine.programs();
            if (existing.isEmpty()) {
              programs.runOrFail(virsh("pool-define-as", name, "dir", "--target", directory));
            }
            String active = programs.run(virsh("pool-list", "--name")).out();
            if (active.lines().map(String::strip).noneMatch(name::equals)) {
              programs.runOrFail(virsh("pool-start", name));
            }
            programs.runOrFail(virsh("pool-autostart", name));
          });
    }
  }

  /** Tells whether other hosts see a path, or would see it once it is created. */
  static Sharing sharingOf(String path) {
    Path existing = Path.of(path);
    while (!Files.exists(existing) && existing.getParent() != null) {
      existing = Objects.requireNonNull(existing.getParent());
    }
    return Sharing.ofFile(existing.toString());
  }

  private static String[] virsh(String... arguments) {
    return Stream.concat(Stream.of("virsh", "-c", "qemu:///system"), Stream.of(arguments))
        .toArray(String[]::new);
  }

  private static Map<String, String> targetsByName(Path directory) {
    Map<String, String> targets = new TreeMap<>();
    for (String name : LibvirtFiles.names(directory)) {
      Matcher target =
          TARGET.matcher(String.join("", ProcFile.linesOrEmpty(directory.resolve(name + ".xml"))));
      if (target.find()) {
        targets.put(name, target.group(1));
      }
    }
    return targets;
  }
}
