// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.linux.SeLinux;
import dev.leasehold.linux.SystemProgram;
import dev.leasehold.linux.socket.UnixSockets;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Finds out which daemon answers libvirt's lockd driver. The socket is libvirt's own systemd unit,
 * and starts virtlockd unless the drop-in of our package redirects it to Leasehold.
 */
public final class LockSocket {
  /** The systemd unit of virtlockd. */
  static final String VIRTLOCKD = "virtlockd.service";

  /** The finding that virtlockd answers libvirt's lockd driver. */
  public static final Problem VIRTLOCKD_ANSWERS =
      Topic.DAEMON.unsafe(
          ProblemKind.LIBVIRT_UNPROTECTED,
          "libvirt asks virtlockd, so its guests here have no leases",
          "shut down the guests that virtlockd guards, on all hosts that share disks, then run"
              + " /usr/lib/leasehold/take-over");

  private static final Path QEMU = ConfigFiles.LIBVIRT.resolve("qemu.conf");

  /** The socket that libvirt connects to, for each value of lock_manager. */
  private static final Map<String, String> SOCKETS =
      Map.of("lockd", "/run/libvirt/virtlockd-sock", "sanlock", "/run/sanlock/sanlock.sock");

  /** SELinux' types for guests of type='kvm' and of type='qemu'. */
  private static final List<String> GUESTS = List.of("svirt_t", "svirt_tcg_t");

  /** The time limit for systemctl, which gives up by itself earlier. */
  private static final int SECONDS = 120;

  private LockSocket() {}

  /** The unit that the socket starts, as systemd has it; empty if that is not known. */
  static Optional<String> service() {
    return SystemProgram.within(SECONDS)
        .run("systemctl", "show", "--property=Triggers", "virtlockd.socket")
        .map(lines -> String.join("", lines).replaceFirst("^[^=]*=", "").strip())
        .filter(unit -> !unit.isEmpty());
  }

  /**
   * Whether libvirt on this host uses its lockd driver, and virtlockd answers. This returns at once
   * if libvirt does not use that driver.
   */
  public static boolean isVirtlockds() {
    return usesLockd() && startsVirtlockd();
  }

  /** Whether libvirt's lock socket starts virtlockd, regardless of libvirt's lock_manager. */
  public static boolean startsVirtlockd() {
    return service().filter(VIRTLOCKD::equals).isPresent();
  }

  /**
   * Returns a finding if libvirt on this host starts guests without leases, or will after its next
   * restart. This reads a few local files, and starts no process.
   */
  public static Optional<Problem> unasked(LeaseholdConfig config) {
    return LibvirtLocking.here().fault(config.autoDiskLeases(), config.requireLeaseForDisks());
  }

  /** Like {@link #unasked(LeaseholdConfig)}, with the configuration in this host's files. */
  public static Optional<Problem> unasked() {
    try {
      return unasked(ConfigFiles.readUsual().config());
    } catch (ConfException e) {
      return LibvirtLocking.here().fault(/* autoDiskLeases= */ true, /* requiresLease= */ false);
    }
  }

  /**
   * Returns a finding if SELinux keeps guests from the lock socket, to which libvirt connects with
   * the guest's label. The daemon never hears of such a start, and libvirt says only "Permission
   * denied".
   */
  public static Optional<Problem> denied() {
    if (!SeLinux.enforces()) {
      return Optional.empty();
    }
    try {
      ConfFile qemu = ConfFile.readOrEmpty(QEMU);
      String socket = SOCKETS.get(qemu.text("lock_manager").orElse(""));
      if (socket == null
          || qemu.text("security_driver").filter(name -> !name.equals("selinux")).isPresent()
          || qemu.number("security_default_confined").equals(Optional.of(0L))) {
        return Optional.empty();
      }
      String label = UnixSockets.labelOfListener(Path.of(socket), Duration.ofSeconds(1));
      for (String guest : GUESTS) {
        if (SeLinux.refusesConnection("system_u:system_r:" + guest + ":s0", label)) {
          return Optional.of(
              Topic.LIBVIRT.unsafe(
                  ProblemKind.LIBVIRT_DENIED,
                  "SELinux keeps guests (%s) from %s, whose label is %s: they cannot be started"
                      .formatted(guest, socket, label),
                  "run /usr/lib/leasehold/selinux (guests keep running)"));
        }
      }
    } catch (ConfException | IOException e) {
      // No daemon listens, or this user lacks access. "leasehold check" reports both.
    }
    return Optional.empty();
  }

  /** Whether libvirt's configuration on this host says {@code lock_manager = "lockd"}. */
  public static boolean usesLockd() {
    return manager().equals("lockd");
  }

  /** Whether libvirt's configuration on this host says {@code lock_manager = "sanlock"}. */
  public static boolean usesSanlockPlugin() {
    return manager().equals("sanlock");
  }

  /** The lock_manager of qemu.conf; the empty string if it has none, or cannot be read. */
  private static String manager() {
    try {
      return ConfFile.readOrEmpty(QEMU).text("lock_manager").orElse("");
    } catch (ConfException e) {
      return ""; // "leasehold check" reports this
    }
  }
}
