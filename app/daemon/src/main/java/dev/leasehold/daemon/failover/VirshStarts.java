// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.daemon.DaemonContext;
import dev.leasehold.daemon.command.ConfiguredCommand;
import dev.leasehold.guests.domain.Domain;
import dev.leasehold.guests.domain.LibvirtFiles;
import dev.leasehold.guests.failover.GuestArchive;
import dev.leasehold.guests.failover.GuestFiles;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestStore;
import dev.leasehold.guests.failover.PathLinks;
import dev.leasehold.guests.failover.ThisMachine;
import dev.leasehold.guests.failover.UefiVariables;
import dev.leasehold.linux.SystemProgram;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.BooleanSupplier;

/**
 * Starts guests with {@code virsh}, as an administrator does. It first saves a copy of any
 * definition or UEFI variables of this host that it replaces.
 *
 * @param directory a directory for root alone, on this host's own disk
 * @param calledOff whether the daemon is ending
 */
record VirshStarts(
    DaemonContext context, LeaseholdConfig config, Path directory, BooleanSupplier calledOff) {

  /** The time limit of virsh. A start may wait for a lease, and libvirt itself may be starting. */
  private static final long MOST_SECONDS = 600;

  private static final String VIRSH =
      """
      v() { virsh -q -c "$LEASEHOLD_URI" "$@"; }
      for try in $(seq 60); do v uri >/dev/null 2>&1 && break; sleep 1; done
      """;

  /**
   * The script of a failover. It uses {@code create}, because {@code start} would restore stale
   * memory state that was saved on this host.
   */
  private static final String RESTART =
      """
      cd "$LEASEHOLD_FILES" || exit
      if [ -e defined.xml ]; then v define defined.xml || exit; fi
      if [ -e autostart ]; then v autostart "$LEASEHOLD_GUEST" || exit; fi
      v create running.xml
      """;

  /**
   * While this file exists, libvirt autostarts no guest. If the daemon creates it, it lists the
   * guests that are still to be started.
   */
  private static final Path AUTOSTARTED = ConfigFiles.RUNNING_GUESTS.resolve("autostarted");

  // ---- lost guests ----

  /**
   * Creates the process that is to start a lost guest, but does not run it yet.
   *
   * @param isAfterReboot see {@link GuestRecord#isAfterRebootOf}
   */
  ConfiguredCommand restart(GuestRecord guest, boolean isAfterReboot) throws IOException {
    Optional<String> start = isAfterReboot ? RebootStart.command(guest) : Optional.empty();
    String script = start.map(verb -> "v " + verb + " \"$LEASEHOLD_GUEST\"").orElse(RESTART);
    return command("leasehold-restart-" + guest.uuid(), script, guest.uuid().toString());
  }

  private ConfiguredCommand command(String unit, String script, String guest) throws IOException {
    return new ConfiguredCommand(
        unit,
        VIRSH + script,
        Map.of(
            "LEASEHOLD_URI", config.libvirtUri(),
            "LEASEHOLD_GUEST", guest,
            "LEASEHOLD_FILES", directory.resolve(guest).toString()));
  }

  /**
   * Prepares the guest's files, and lets the process start the guest.
   *
   * @param isHome whether the guest was lost on this host, whose own files are then the newest
   */
  ConfiguredCommand.Result run(ConfiguredCommand restart, GuestStore.Kept kept, boolean isHome)
      throws IOException {
    Path files = Files.createDirectories(directory.resolve(kept.record().uuid().toString()));
    try {
      clear(files);
      prepare(files, kept.record(), kept.archive(), isHome);
      return restart.run(MOST_SECONDS, calledOff);
    } finally {
      clear(files);
      Files.delete(files);
    }
  }

  private void prepare(Path files, GuestRecord record, GuestArchive archive, boolean isHome)
      throws IOException {
    String name = record.guest().name();
    if (GuestFiles.of(name).isPresent()) {
      throw new IOException(
          "a guest of that name has a process here; if that is a suspended old copy, end it: virsh"
              + " destroy "
              + ShellWord.of(name));
    }
    if (!GuestFiles.devices(record.guest().disks()).equals(record.guest().devices())) {
      throw new IOException(
          "a block device among %s is missing here, or is another one than on host %s"
              .formatted(String.join(", ", record.guest().disks()), record.run().host()));
    }
    byte[] running = archive.xml(GuestArchive.RUNNING).orElse(new byte[0]);
    Domain domain =
        GuestFiles.parse(running)
            .orElseThrow(() -> new IOException("its kept definition is damaged; start it by hand"));
    Optional<String> link =
        PathLinks.refusal(domain, record.guest().paths(), Path.of(config.diskLeaseDir()));
    if (link.isPresent()) {
      throw new IOException(link.get());
    }
    Files.write(files.resolve(GuestArchive.RUNNING), running);
    if (isHome) {
      return;
    }
    // An administrator who has changed its disks here since its last run began has taken charge.
    Optional<byte[]> defined = archive.xml(GuestArchive.DEFINED);
    List<String> kept =
        defined.flatMap(GuestFiles::parse).map(GuestFiles::disksIn).orElse(List.of());
    List<String> here = GuestFiles.definedDisks(name);
    if (!here.equals(kept) && isEditedSince(record, here)) {
      throw new IOException("its definition here has other disks by now; start it by hand");
    }
    if (ThisMachine.conflicts(ThisMachine.guests(), record.uuid(), name)) {
      throw new IOException(
          "another guest here has its name or its UUID; undefine or rename that one");
    }
    if (defined.isPresent()) {
      // After a migration the definition that a host keeps may be older than the one here.
      List<String> disks = record.guest().disks();
      if (!here.containsAll(disks) || kept.containsAll(disks)) {
        putAside(GuestFiles.defined(name), defined.get());
        Files.write(files.resolve(GuestArchive.DEFINED), defined.get());
      }
      if (record.guest().autostart()) {
        Files.createFile(files.resolve("autostart"));
      }
    }
    Optional<Path> file = GuestFiles.variables(domain);
    if (file.isPresent()
        && UefiVariables.areIn(archive)
        && Sharing.ofFile(file.get().toString()) != Sharing.SHARED) {
      requireUnused(file.get(), name);
      UefiVariables.of(file.get(), domain)
          .restoreFrom(archive, context.clock().wallTime())
          .ifPresent(copy -> logReplaced(file.get(), copy));
    }
  }

  private static boolean isEditedSince(GuestRecord record, List<String> disks) {
    GuestRecord.Traits last = record.guest();
    return disks.stream().anyMatch(it -> !last.disks().contains(it) && !last.below().contains(it))
        && GuestFiles.changed(GuestFiles.defined(record.guest().name()))
            .filter(record.run().noted()::isBefore)
            .isPresent();
  }

  /**
   * Fails if another guest uses this file of variables. A renamed guest keeps its old name's file.
   */
  private static void requireUnused(Path variables, String guest) throws IOException {
    for (Path directory : List.of(GuestFiles.DEFINITIONS, ConfigFiles.RUNNING_GUESTS)) {
      for (String other : LibvirtFiles.names(directory)) {
        if (!other.equals(guest)
            && Domain.read(directory, other)
                .flatMap(GuestFiles::variables)
                .equals(Optional.of(variables))) {
          throw new IOException(
              "guest %s here has its UEFI variables in %s, too; give it a file of its own"
                  .formatted(other, variables));
        }
      }
    }
  }

  private void putAside(Path file, byte[] next) throws IOException {
    byte[] old = Files.exists(file) ? Files.readAllBytes(file) : next;
    if (!Arrays.equals(old, next)) {
      Path copy =
          Files.createDirectories(directory.resolve("replaced"))
              .resolve("%s.%08x".formatted(file.getFileName(), Arrays.hashCode(old)));
      AtomicFile.replace(copy, old, 0600);
      logReplaced(file, copy);
    }
  }

  private void logReplaced(Path file, Path copy) {
    context.log().info(file + " is replaced by that of the guest's last host, and kept as " + copy);
  }

  private static void clear(Path files) throws IOException {
    for (String name : List.of(GuestArchive.RUNNING, GuestArchive.DEFINED, "autostart")) {
      Files.deleteIfExists(files.resolve(name));
    }
  }

  /** Runs {@code virsh start} or {@code virsh resume} for a guest as it is defined here. */
  ConfiguredCommand.Result virsh(String verb, UUID guest) throws IOException {
    String unit = "leasehold-" + verb + "-" + guest;
    try (ConfiguredCommand process =
        command(unit, "v " + verb + " \"$LEASEHOLD_GUEST\"", guest.toString())) {
      return process.run(MOST_SECONDS, calledOff);
    }
  }

  // ---- autostart ----

  /**
   * Takes autostart over from libvirt, if libvirt has not run since the boot. libvirt would start
   * old copies of guests, and would answer no request while one of them waits for a lease.
   *
   * @return the names of the guests that are still to be started in this boot
   */
  List<String> takeAutostart() throws IOException {
    for (Path made :
        List.of(ConfigFiles.RUNNING_GUESTS.resolve("..").normalize(), ConfigFiles.RUNNING_GUESTS)) {
      if (!Files.isDirectory(made)) {
        Files.createDirectory(made);
        Files.setPosixFilePermissions(made, PosixFilePermissions.fromString("rwxr-xr-x"));
        var _ = SystemProgram.REAL.run("restorecon", made.toString()); // for hosts with SELinux
      }
    }
    try {
      Files.write(
          AUTOSTARTED, LibvirtFiles.names(GuestFiles.AUTOSTART), StandardOpenOption.CREATE_NEW);
    } catch (FileAlreadyExistsException e) {
      // The file is libvirt's, which is empty, or that of an earlier daemon.
    }
    return Files.readAllLines(AUTOSTARTED);
  }

  /** Notes for the next daemon which guests are left. */
  void autostartLeaves(List<String> names) throws IOException {
    Files.write(AUTOSTARTED, names);
  }
}
