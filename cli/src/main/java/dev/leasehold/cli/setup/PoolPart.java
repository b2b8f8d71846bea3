// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Plans libvirt's storage pools on the shared storage. Cockpit and virt-install create the disk of
 * a new guest in the pool "default", and the guest can fail over only if that pool is on the share
 * (docs/spec/libvirt-api.md).
 *
 * <p>libvirt allows one pool for each directory, and guests on any host may refer to the pool of
 * the share by its name. So that pool is never renamed, and "default" gets a subdirectory of it.
 * That gives all hosts the same names and paths, whenever they were set up.
 */
final class PoolPart {
  private static final String SHARED = "shared";
  private static final String DEFAULT = "default";

  /** The new name of a pool "default" that lies on this host's own disk. */
  private static final String LOCAL = "local";

  private static final String POOLS = "/etc/libvirt/storage";
  private static final Pattern TARGET = Pattern.compile("<target>\\s*<path>(/[^<]*)</path>");
  private static final Pattern VOLUME_OF_DEFAULT = Pattern.compile("\\spool=['\"]default['\"]");

  /**
   * A storage pool that libvirt has defined.
   *
   * @param directory empty if the volumes are devices or network disks
   */
  private record DefinedPool(String xml, Optional<String> directory) {
    /** Whether libvirt neither mounts nor activates anything for this pool. */
    boolean isPlainDirectory() {
      return xml.contains("<pool type='dir'");
    }
  }

  /** Whether the pool "default" can be put on the share. */
  private sealed interface DefaultPoolCheck {}

  private record Possible() implements DefaultPoolCheck {}

  private record Blocked(String causeAndRemedy) implements DefaultPoolCheck {}

  private final Plan plan;
  private final SetupHost machine;
  private final boolean asks;
  private final Function<String, Sharing> sharing;
  private final Map<String, DefinedPool> pools;

  private PoolPart(Plan plan, SetupHost machine, boolean asks, Function<String, Sharing> sharing) {
    this.asks = asks;
    this.plan = plan;
    this.machine = machine;
    this.sharing = sharing;
    this.pools = poolsByName(machine.file(POOLS));
  }

  /**
   * Adds the pools that an option asks for, or else offers them if new guests get local disks.
   *
   * @param store the path of the lease store
   * @param asks whether a person reads the plan, and is asked to confirm it
   * @param sharing tells whether other hosts see a path
   */
  static void addTo(
      Plan plan,
      SetupHost machine,
      String store,
      Optional<String> wanted,
      boolean asks,
      Function<String, Sharing> sharing)
      throws Failure {
    PoolPart part = new PoolPart(plan, machine, asks, sharing);
    if (wanted.isPresent()) {
      Path directory = Path.of(wanted.get()).toAbsolutePath().normalize();
      part.addSharedPool(directory.toString());
      part.addDefaultPool(directory.resolve(DEFAULT).toString());
    } else if (!store.startsWith("/dev/") && part.isShared(store)) {
      part.offerPools(store);
    }
  }

  private void offerPools(String store) {
    DefinedPool present = pools.get(DEFAULT);
    if (present != null && present.directory().stream().allMatch(this::isShared)) {
      return;
    }
    String example =
        Stream.concat(
                pools.values().stream().flatMap(pool -> pool.directory().stream()),
                Stream.of(Path.of(store).resolveSibling("images").toString()))
            .filter(this::isShared)
            .findFirst()
            .map(ShellWord::of)
            .orElse("DIRECTORY");
    plan.note(
        "Cockpit and virt-install give new guests local disks, with which they cannot fail over. To"
            + " have those disks created on the share, add on each host: --pool "
            + example);
  }

  private void addSharedPool(String directory) throws Failure {
    requireShared(directory);
    Optional<String> existing = poolIn(directory);
    DefinedPool namesake = pools.get(SHARED);
    if (existing.isEmpty() && namesake != null) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "libvirt has a storage pool \"%s\" already, in %s\nName that directory, or leave --pool out."
              .formatted(SHARED, Printable.line(namesake.directory().orElse("other storage"))));
    }
    String name = existing.orElse(SHARED);
    if (!hasAutostart(name)) {
      plan.stepAfterJoin(
          "libvirt starts the storage pool \"%s\" in %s, now and at boot"
              .formatted(name, directory),
          _ -> createPool(name, directory));
    }
  }

  private void addDefaultPool(String directory) throws Failure {
    DefinedPool present = pools.get(DEFAULT);
    if (present != null && present.directory().filter(this::isShared).isPresent()) {
      if (present.directory().equals(Optional.of(directory)) && !hasAutostart(DEFAULT)) {
        addDefaultStep(directory);
      }
      return;
    }
    requireShared(directory); // The writer of the share may have put a link there.
    if (checkDefault(directory) instanceof Blocked(String causeAndRemedy)) {
      plan.note(
          "Cockpit and virt-install keep creating disks where they do now, because "
              + causeAndRemedy);
      return;
    }
    // If the share refuses the directory, that shows before the local pool loses its name.
    plan.stepAfterJoin("", _ -> createDirectory(directory));
    if (present != null) {
      plan.stepAfterJoin(
          "the storage pool \"%s\" in %s is renamed to \"%s\"; its volumes keep their paths"
              .formatted(DEFAULT, present.directory().orElseThrow(), LOCAL),
          _ -> renameDefault(present));
      if (hasVolumes(present)) {
        plan.note(
            "do not confirm this if Terraform manages a volume of the pool \"default\". It would"
                + " DELETE that volume and make it anew, because the name of its pool changes.");
      }
    } else if (Files.exists(renamedDefinition())) {
      plan.stepAfterJoin(
          "the former storage pool \"%s\" comes back as \"%s\"".formatted(DEFAULT, LOCAL),
          _ -> finishRenaming());
    }
    addDefaultStep(directory);
  }

  private void addDefaultStep(String directory) {
    plan.stepAfterJoin(
        "Cockpit and virt-install create new disks in %s, which becomes the storage pool \"%s\""
            .formatted(directory, DEFAULT),
        _ -> createPool(DEFAULT, directory));
  }

  /** Finds out whether the pool "default" can be put into a directory without harm. */
  private DefaultPoolCheck checkDefault(String directory) {
    Optional<String> occupant = poolIn(directory);
    if (occupant.isPresent()) {
      return new Blocked(
          "the storage pool \"%s\" lies in %s. Name another directory with --pool"
              .formatted(occupant.get(), directory));
    }
    DefinedPool present = pools.get(DEFAULT);
    if (present == null) {
      return new Possible();
    }
    if (!present.isPlainDirectory() || present.directory().isEmpty()) {
      return new Blocked(
          "the storage pool \"default\" is no plain directory. To change that, give the pool"
              + " another name, and repeat this command");
    }
    if (pools.containsKey(LOCAL)) {
      return new Blocked(
          "the storage pool \"default\" cannot be renamed to \"local\", which exists. Give one of"
              + " them another name, and repeat this command");
    }
    List<String> guests = guestsWithVolumesOfDefault();
    if (!guests.isEmpty()) {
      return new Blocked(
          ("these guests or their snapshots refer to the storage pool \"default\" by its name: %s."
                  + " To change that, give their disks by path (docs/guide/libvirt.md), and repeat"
                  + " this command")
              .formatted(String.join(", ", guests)));
    }
    if (hasVolumes(present) && !asks) {
      return new Blocked(
          "the storage pool \"default\" has volumes, and is renamed only if a person confirms"
              + " that. Repeat this command without --yes");
    }
    return new Possible();
  }

  private boolean hasVolumes(DefinedPool pool) {
    try (Stream<Path> files = Files.list(machine.file(pool.directory().orElseThrow()))) {
      return files.anyMatch(it -> !it.endsWith("lost+found"));
    } catch (IOException e) {
      return !(e instanceof NoSuchFileException);
    }
  }

  /** Returns the guests that would lose a disk or a medium if the pool "default" were renamed. */
  private List<String> guestsWithVolumesOfDefault() {
    List<Path> directories =
        List.of(machine.file("/etc/libvirt/qemu"), machine.file("/run/libvirt/qemu"));
    Path snapshots = machine.file("/var/lib/libvirt/qemu/snapshot");
    return directories.stream()
        .flatMap(directory -> LibvirtFiles.names(directory).stream())
        .distinct()
        .filter(guest ->
            directories.stream().anyMatch(directory -> namesDefault(directory, guest))
                || anyNamesDefault(snapshots.resolve(guest)))
        .sorted()
        .toList();
  }

  private static boolean anyNamesDefault(Path directory) {
    return LibvirtFiles.names(directory).stream().anyMatch(name -> namesDefault(directory, name));
  }

  private static boolean namesDefault(Path directory, String name) {
    return LibvirtFiles.read(directory, name).filter(VOLUME_OF_DEFAULT.asPredicate()).isPresent();
  }

  /**
   * libvirt cannot rename a pool, and refuses the new one while the old one exists. The new
   * definition is saved first, so that a setup which is interrupted between the two loses no pool.
   */
  private void renameDefault(DefinedPool pool) throws Failure, IOException {
    String xml = pool.xml().replace("<name>" + DEFAULT + "</name>", "<name>" + LOCAL + "</name>");
    Files.createDirectories(machine.state());
    AtomicFile.replace(renamedDefinition(), xml.getBytes(StandardCharsets.UTF_8), 0600);
    if (isActive(DEFAULT)) {
      virsh("pool-destroy", DEFAULT); // This only stops the pool, and touches no volume.
    }
    virsh("pool-undefine", DEFAULT);
    finishRenaming();
  }

  private void finishRenaming() throws Failure, IOException {
    virsh("pool-define", renamedDefinition().toString());
    // A pool whose directory is missing cannot start, and has no volume to show.
    if (directoryOf(Files.readString(renamedDefinition()))
        .filter(directory -> Files.isDirectory(machine.file(directory)))
        .isPresent()) {
      startNowAndAtBoot(LOCAL);
    }
    Files.delete(renamedDefinition());
  }

  private Path renamedDefinition() {
    return machine.state().resolve("renamed-pool.xml");
  }

  private void createPool(String name, String directory) throws Failure {
    createDirectory(directory);
    if (poolIn(directory).isEmpty()) {
      virsh("pool-define-as", name, "dir", "--target", directory);
    }
    startNowAndAtBoot(name);
  }

  /** QEMU's user must be able to enter the directory, whatever the administrator's umask is. */
  private void createDirectory(String directory) throws Failure {
    machine.programs().runOrFail("mkdir", "-p", "-m", "755", directory);
  }

  /** Autostart is set last, so that a setup which was interrupted continues with this pool. */
  private void startNowAndAtBoot(String name) throws Failure {
    if (!isActive(name)) {
      virsh("pool-start", name);
    }
    virsh("pool-autostart", name);
  }

  private boolean isActive(String name) {
    String active = machine.programs().run(virshCommand("pool-list", "--name")).out();
    return active.lines().map(String::strip).anyMatch(name::equals);
  }

  private boolean hasAutostart(String name) {
    return Files.exists(machine.file(POOLS + "/autostart/" + name + ".xml"));
  }

  private Optional<String> poolIn(String directory) {
    return pools.entrySet().stream()
        .filter(pool -> pool.getValue().directory().equals(Optional.of(directory)))
        .map(Map.Entry::getKey)
        .findFirst();
  }

  private boolean isShared(String path) {
    return sharing.apply(path) != Sharing.LOCAL;
  }

  private void requireShared(String directory) throws Failure {
    if (!isShared(directory)) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "--pool is refused, because no other host sees the directory %s\nMount the share, and name a directory on it."
              .formatted(Printable.line(directory)));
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

  private void virsh(String... arguments) throws Failure {
    machine.programs().runOrFail(virshCommand(arguments));
  }

  private static String[] virshCommand(String... arguments) {
    return Stream.concat(Stream.of("virsh", "-c", "qemu:///system"), Stream.of(arguments))
        .toArray(String[]::new);
  }

  private static Map<String, DefinedPool> poolsByName(Path directory) {
    Map<String, DefinedPool> pools = new TreeMap<>();
    for (String name : LibvirtFiles.names(directory)) {
      String xml = String.join("\n", ProcFile.linesOrEmpty(directory.resolve(name + ".xml")));
      pools.put(name, new DefinedPool(xml, directoryOf(xml)));
    }
    return pools;
  }

  private static Optional<String> directoryOf(String poolXml) {
    Matcher target = TARGET.matcher(poolXml);
    if (!target.find() || Path.of(target.group(1)).startsWith("/dev")) {
      return Optional.empty();
    }
    return Optional.of(target.group(1));
  }
}
