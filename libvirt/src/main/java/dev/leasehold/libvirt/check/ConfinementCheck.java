// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.libvirt.RunningGuest;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.ondisk.SafeText;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * Finds out whether AppArmor or SELinux confines this host's guests. Leasehold relies on that
 * against a guest that escapes from QEMU (SECURITY.md).
 */
public final class ConfinementCheck {
  private static final Pattern CONFINED =
      Pattern.compile("^libvirt-.* \\(enforce\\)|:svirt_\\w*t:");

  private ConfinementCheck() {}

  /**
   * Returns a warning if the host below {@code root} has libvirt, and any of its guests is not
   * confined.
   */
  public static Optional<Problem> of(Path root) {
    Path conf = root.resolve("etc/libvirt/qemu.conf");
    if (!Files.exists(conf)) {
      return Optional.empty();
    }
    boolean hasAppArmor =
        ProcFile.textOrEmpty(root.resolve("sys/module/apparmor/parameters/enabled")).equals("Y")
            && Files.exists(root.resolve("etc/apparmor.d/libvirt"));
    if (!hasAppArmor && !ProcFile.textOrEmpty(root.resolve("sys/fs/selinux/enforce")).equals("1")) {
      return warning(
          "guests are not confined, because neither AppArmor nor SELinux is enforcing",
          "switch one of them on");
    }
    if (isSwitchedOff(conf)) {
      return warning(
          "guests are not confined, because qemu.conf switches that off",
          "remove security_driver and security_default_confined there, and restart libvirt and the"
              + " guests");
    }
    List<String> free =
        RunningGuest.allWriters(root.resolve("run/libvirt/qemu")).stream()
            .filter(it ->
                isFree(
                    ProcFile.textOrEmpty(root.resolve("proc/%d/attr/current".formatted(it.pid())))))
            .map(RunningGuest::name)
            .toList();
    return free.isEmpty()
        ? Optional.empty()
        : warning(
            "some guests are not confined by AppArmor or SELinux (%s)"
                .formatted(SafeText.start(String.join(", ", free), 200)),
            "remove <seclabel type='none'/> from their definitions, and start them anew");
  }

  /**
   * Whether a security label is that of an unconfined process. An empty label means that the
   * process has ended.
   */
  private static boolean isFree(String label) {
    return !label.isEmpty() && !CONFINED.matcher(label).find();
  }

  private static boolean isSwitchedOff(Path conf) {
    try {
      ConfFile qemu = ConfFile.readOrEmpty(conf);
      return qemu.text("security_driver").equals(Optional.of("none"))
          || qemu.number("security_default_confined").equals(Optional.of(0L));
    } catch (ConfException e) {
      return false; // Only root may read the file. The labels of the guests still tell.
    }
  }

  private static Optional<Problem> warning(String message, String remedy) {
    return Optional.of(
        Topic.PERMISSIONS.warning(
            message
                + ": a guest that escapes from QEMU can become root here, and in a cluster on all"
                + " hosts",
            remedy));
  }
}
