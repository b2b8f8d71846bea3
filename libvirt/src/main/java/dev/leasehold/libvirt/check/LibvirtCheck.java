// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.Findings;
import dev.leasehold.cluster.fault.Topic;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Checks that libvirt asks for leases, and that the daemon answers (docs/spec/libvirt-lockd.md 1,
 * 7.1).
 */
record LibvirtCheck(HostEnvironment host, LeaseholdConfig config, Findings found) {
  private static final String QEMU = "/etc/libvirt/qemu.conf";
  private static final String LOCKD = "/etc/libvirt/qemu-lockd.conf";
  private static final String SANLOCK = "/etc/libvirt/qemu-sanlock.conf";
  private static final List<String> LIBVIRT = List.of("libvirtd", "virtqemud");

  /** The inaccuracy of the start time that the kernel reports for a process. */
  private static final Duration INEXACT = Duration.ofSeconds(2);

  void check() {
    LibvirtLocking locking = LibvirtLocking.below(host.root());
    if (!locking.hasQemuDriver()) {
      found.warning(
          Topic.LIBVIRT,
          "libvirt's QEMU driver is not installed here",
          "nothing, if this host has no guests of libvirt");
      return;
    }
    String manager = read(QEMU).flatMap(qemu -> qemu.text("lock_manager")).orElse("");
    if (manager.equals("lockd")) {
      lockd();
    } else if (manager.equals("sanlock")) {
      sanlock();
    }
    locking
        .fault(config.autoDiskLeases(), config.requireLeaseForDisks())
        .filter(fault -> !found.all().contains(fault))
        .ifPresent(found::add);
    host.denial().get().ifPresent(found::add);
    for (String name : outdated(host)) {
      found.warning(
          Topic.LIBVIRT,
          name + " was changed after libvirt was started, and is not in force",
          "restart libvirt (guests keep running)");
    }
  }

  private void lockd() {
    found.ok(Topic.LIBVIRT, "libvirt asks through its lockd driver");
    lockdDriver();
    lockdAnswers();
  }

  /** Checks the lockd driver and its configuration, whether libvirt uses it or not. */
  void lockdDriver() {
    driver("lockd", "libvirt-daemon-plugin-lockd");
    ConfFile lockd = read(LOCKD).orElse(ConfFile.empty(LOCKD));
    if (lockd.number("auto_disk_leases").equals(Optional.of(0L))) {
      found.add(LibvirtLocking.LOCKD_SKIPS_DISKS);
    }
    for (String key : List.of("file_lockspace_dir", "lvm_lockspace_dir", "scsi_lockspace_dir")) {
      if (lockd.text(key).isPresent()) {
        found.unsafe(
            Topic.LIBVIRT,
            ("%s sets %s: libvirt then hides the paths of disks behind digests"
                    + " or ids, so their leases would not be those that other hosts take")
                .formatted(LOCKD, key),
            "remove that line on all hosts and restart libvirt");
      }
    }
  }

  private void lockdAnswers() {
    boolean runs = host.running(List.of("virtlockd")).isPresent();
    if (host.lockService().map(LockSocket.VIRTLOCKD::equals).orElse(runs)) {
      found.add(LockSocket.VIRTLOCKD_ANSWERS);
    } else {
      config.virtlockdSocket().ifPresent(socket -> listening(socket, "libvirt's lockd driver"));
    }
    if (config.virtlockdSocket().isEmpty()) {
      found.warning(
          Topic.DAEMON,
          "virtlockd_socket = \"\", but libvirt asks through its lockd driver",
          "remove that line");
    }
  }

  /**
   * Checks that a lock driver is installed. Newer systems have it in a separate package, which
   * libvirt's other packages only recommend.
   */
  private void driver(String name, String packageName) {
    for (Path modules : LibvirtLocking.below(host.root()).modules()) {
      if (Files.notExists(modules.resolve("lock-driver/" + name + ".so"))) {
        found.unsafe(
            Topic.LIBVIRT,
            "libvirt has no %s driver here, so it cannot start its QEMU driver, nor any guest"
                .formatted(name),
            "install " + packageName + " and restart libvirt");
      }
    }
  }

  private void sanlock() {
    found.ok(Topic.LIBVIRT, "libvirt asks through its sanlock plugin");
    driver("sanlock", "libvirt-daemon-plugin-sanlock (Debian 12: libvirt-sanlock)");
    Optional<ConfFile> plugin = read(SANLOCK);
    boolean auto = plugin.flatMap(file -> file.number("auto_disk_leases")).orElse(0L) == 1;
    if (!auto) {
      found.add(LibvirtLocking.PLUGIN_SKIPS_DISKS);
    } else if (plugin.flatMap(file -> file.number("host_id")).orElse(0L) == 0) {
      found.warning(
          Topic.LIBVIRT,
          "the plugin needs a host_id in " + SANLOCK + ": libvirt does not start without",
          "set it there, unlike that of every other host, or use lock_manager = \"lockd\"");
    }
    config.sanlockSocket().ifPresent(socket -> listening(socket, "libvirt's sanlock plugin"));
  }

  private void listening(String socket, String client) {
    if (host.listens(socket)) {
      found.ok(Topic.DAEMON, "a daemon serves " + client + " at " + socket);
    } else {
      found.warning(
          Topic.DAEMON,
          "nobody serves " + client + " at " + socket + ": no guest can be started",
          "start the daemon: systemctl start leasehold; if it runs, run this as root");
    }
  }

  /** The configuration files that were changed after libvirt read them at its start. */
  static List<String> outdated(HostEnvironment host) {
    Optional<Instant> started = host.running(LIBVIRT).flatMap(HostEnvironment.Program::started);
    return Stream.of(QEMU, LOCKD, SANLOCK)
        .filter(name -> started.filter(then -> isNewer(host.file(name), then)).isPresent())
        .toList();
  }

  private static boolean isNewer(Path file, Instant then) {
    try {
      return Files.getLastModifiedTime(file).toInstant().isAfter(then.plus(INEXACT));
    } catch (IOException e) {
      return false; // the file does not exist
    }
  }

  private Optional<ConfFile> read(String name) {
    try {
      return ConfFile.read(host.file(name));
    } catch (ConfException e) {
      found.warning(Topic.LIBVIRT, e.message(), "libvirt cannot read it either, or only root can");
      return Optional.empty();
    }
  }
}
