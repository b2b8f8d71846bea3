// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.linux.ProcFile;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Decides whether libvirt on this host starts guests without leases, now or after its next restart.
 * The daemon never hears of such a start, so the decision rests on libvirt's configuration and on
 * its running processes. This class reads only local files of root's, and starts no process.
 *
 * @param etc the directory with libvirt's configuration
 * @param root the parent of {@code /run}, {@code /proc} and {@code /usr}
 */
record LibvirtLocking(Path etc, Path root) {
  /** The finding that the lockd driver asks only for lease elements. */
  static final Problem LOCKD_SKIPS_DISKS =
      Topic.LIBVIRT.unsafe(
          ProblemKind.LIBVIRT_UNPROTECTED,
          "/etc/libvirt/qemu-lockd.conf has auto_disk_leases = 0: libvirt asks for no disk",
          "remove that line and restart libvirt");

  /** The finding that the sanlock plugin asks only for lease elements. */
  static final Problem PLUGIN_SKIPS_DISKS =
      Topic.LIBVIRT.unsafe(
          ProblemKind.LIBVIRT_UNPROTECTED,
          "the plugin takes no leases for disks: /etc/libvirt/qemu-sanlock.conf does not set"
              + " auto_disk_leases = 1",
          "set it there and restart libvirt, or use lock_manager = \"lockd\"");

  private static final Problem DAEMON_SKIPS_DISKS =
      Topic.CONFIGURATION.unsafe(
          ProblemKind.LIBVIRT_UNPROTECTED,
          "auto_disk_leases = 0 and require_lease_for_disks = 0: a guest whose XML names no lease"
              + " is started without one",
          "set one of them to 1 in leasehold.conf, and restart the daemon");

  private static final String QEMU_CONF = "qemu.conf";
  private static final String QEMU_DRIVER = "connection-driver/libvirt_driver_qemu.so";
  private static final String AUTO = "auto_disk_leases";
  private static final String REQUIRE = "require_lease_for_disks";

  /** The drop-in that redirects libvirt's lock socket to Leasehold. */
  private static final String DROP_IN = "etc/systemd/system/virtlockd.socket.d/leasehold.conf";

  /** The libvirt whose files lie below a root directory. */
  static LibvirtLocking below(Path root) {
    return new LibvirtLocking(root.resolve("etc/libvirt"), root);
  }

  /**
   * The libvirt of this host. If the environment names another directory for its configuration,
   * then the host's processes have nothing to do with that directory.
   */
  static LibvirtLocking here() {
    LibvirtLocking usual = below(Path.of("/"));
    return usual.etc().equals(ConfigFiles.LIBVIRT)
        ? usual
        : new LibvirtLocking(ConfigFiles.LIBVIRT, ConfigFiles.LIBVIRT);
  }

  /**
   * Whether libvirt's QEMU driver is installed. qemu.conf does not tell, because the driver runs
   * without that file, and a removed package leaves the file behind. It counts only in a directory
   * that the environment has named.
   */
  boolean hasQemuDriver() {
    return etc.equals(root) ? Files.exists(etc.resolve(QEMU_CONF)) : !modules().isEmpty();
  }

  /** The directories of libvirt's modules, recognized by the QEMU driver in them. */
  List<Path> modules() {
    List<Path> directories = new ArrayList<>();
    directories.add(root.resolve("usr/lib64/libvirt"));
    directories.add(root.resolve("usr/lib/libvirt"));
    ProcFile.entries(root.resolve("usr/lib"), "*-linux-*")
        .forEach(multiarch -> directories.add(multiarch.resolve("libvirt")));
    directories.removeIf(directory -> Files.notExists(directory.resolve(QEMU_DRIVER)));
    return directories;
  }

  /**
   * Returns why libvirt starts guests without leases. The result is empty if libvirt asks for them,
   * if it has no QEMU driver, or if this user cannot find that out.
   *
   * @param autoDiskLeases Leasehold's {@code auto_disk_leases}. A site that switches it off has
   *     lease elements in its guests, or other clients of sanlock
   * @param requiresLease Leasehold's {@code require_lease_for_disks}
   */
  Optional<Problem> fault(boolean autoDiskLeases, boolean requiresLease) {
    return read(QEMU_CONF)
        .map(qemu -> qemu.text("lock_manager").orElse(""))
        .flatMap(manager ->
            switch (manager) {
              case "lockd" -> faultOfLockd(autoDiskLeases, requiresLease);
              case "sanlock" -> autoDiskLeases ? faultOfPlugin() : Optional.empty();
              default -> Optional.of(noLockManager(manager));
            })
        .or(() -> withoutLockDriver("libvirtd"))
        .or(() -> withoutLockDriver("virtqemud"))
        .filter(_ -> hasQemuDriver()); // This comes last, because it lists a directory.
  }

  private static Problem noLockManager(String manager) {
    String file = "/etc/libvirt/" + QEMU_CONF;
    return Topic.LIBVIRT.unsafe(
        ProblemKind.LIBVIRT_UNPROTECTED,
        manager.isEmpty()
            ? "libvirt is not configured to ask for leases: " + file + " sets no lock_manager"
            : file + " has lock_manager = \"" + manager + "\", which protects nothing",
        "run \"leasehold setup DIRECTORY\", or set lock_manager = \"lockd\" there and restart"
            + " libvirt");
  }

  private Optional<Problem> faultOfLockd(boolean autoDiskLeases, boolean requiresLease) {
    if (Files.notExists(root.resolve(DROP_IN))
        && ofProcess("virtlockd", "comm").equals(Optional.of("virtlockd\n"))) {
      return Optional.of(LockSocket.VIRTLOCKD_ANSWERS);
    }
    if (!autoDiskLeases) {
      return requiresLease ? Optional.empty() : Optional.of(DAEMON_SKIPS_DISKS);
    }
    return read("qemu-lockd.conf")
        .filter(lockd -> lockd.number(AUTO).equals(Optional.of(0L)))
        .map(_ -> LOCKD_SKIPS_DISKS);
  }

  /** By default the plugin asks for no disk, but then it refuses a guest that has no lease. */
  private Optional<Problem> faultOfPlugin() {
    return read("qemu-sanlock.conf")
        .filter(plugin -> plugin.number(AUTO).orElse(0L) == 0)
        .filter(plugin -> plugin.number(REQUIRE).equals(Optional.of(0L)))
        .map(_ -> PLUGIN_SKIPS_DISKS);
  }

  /**
   * Returns a finding if a daemon of libvirt runs its QEMU driver without a lock driver, because
   * qemu.conf was repaired after its start (docs/spec/libvirt-lockd.md 1).
   */
  private Optional<Problem> withoutLockDriver(String daemon) {
    // A daemon that has just been started with the right file has no lock driver yet either.
    if (!isQemuConfNewerThan(pidFile(daemon))) {
      return Optional.empty();
    }
    return ofProcess(daemon, "maps")
        .filter(maps -> maps.contains(QEMU_DRIVER) && !maps.contains("/lock-driver/"))
        .map(_ ->
            Topic.LIBVIRT.unsafe(
                ProblemKind.LIBVIRT_UNPROTECTED,
                daemon + " was started without a lock_manager, and asks for no leases",
                "restart it, while guests keep running: systemctl restart " + daemon));
  }

  /** Compares the ctime, because a copy that is put back may keep its old modification time. */
  private boolean isQemuConfNewerThan(Path file) {
    try {
      FileTime changed = (FileTime) Files.getAttribute(etc.resolve(QEMU_CONF), "unix:ctime");
      return changed.compareTo(Files.getLastModifiedTime(file)) >= 0;
    } catch (IOException e) {
      return false; // One of the files is missing.
    }
  }

  private Path pidFile(String daemon) {
    return root.resolve("run/" + daemon + ".pid");
  }

  /** Reads a file in /proc of one of libvirt's daemons; empty if that daemon does not run. */
  private Optional<String> ofProcess(String daemon, String file) {
    try {
      int pid = Integer.parseInt(Files.readString(pidFile(daemon)).strip());
      Path path = root.resolve("proc/" + pid + "/" + file);
      return Optional.of(Files.readString(path, StandardCharsets.ISO_8859_1));
    } catch (IOException | NumberFormatException e) {
      return Optional.empty();
    }
  }

  /** Reads a configuration file. A missing file sets nothing, and an unreadable one is empty. */
  private Optional<ConfFile> read(String name) {
    try {
      return Optional.of(ConfFile.readOrEmpty(etc.resolve(name)));
    } catch (ConfException e) {
      return Optional.empty(); // "leasehold check" reports this.
    }
  }
}
