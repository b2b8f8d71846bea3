// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import java.io.IOException;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Interprets the error with which libvirt has refused a start or a migration. virsh passes on only
 * its words, which docs/spec/libvirt-capabilities.md lists. Unknown words prove nothing.
 */
public final class StartErrors {
  /** Matches all up to QEMU's last line, which has its fatal error. Warnings may precede that. */
  private static final Pattern BEFORE_LAST_LINE = Pattern.compile("^.*qemu-(system-\\w+|kvm): ");

  private static final Pattern OF_DEFINITION =
      Pattern.compile(
          "^(unsupported configuration|XML error): "
              // QEMU names the option that it rejects. Only one fault of an image is known to last.
              + "|^-(?!blockdev|drive|incoming)[a-z]+[ :]|^-blockdev .*: Permission denied$"
              + "|^(Could not open|cannot open directory) '/dev/"
              + "|^failed to initialize spice server|Unknown audio driver");

  /** The words of a fault that may pass by itself, or that only a live migration has. */
  private static final Pattern OF_CIRCUMSTANCES =
      Pattern.compile(
          "(?i)warning: |\" lock|in use|busy|temporar|timed out|connect(ion)?\\b|allocate"
              + "|no space|too many|input/output|stale file|migrat(e|ion)\\b|: Target |\\bCPU\\b");

  private static final Pattern TAKEN_PORT = Pattern.compile("Failed to reserve port ([0-9]{1,5})$");

  private StartErrors() {}

  /**
   * Returns what libvirt or QEMU object to, if the failure shows that the host would refuse each
   * further start by the same definition.
   */
  public static Optional<String> lastingObjection(IOException failure) {
    String error = BEFORE_LAST_LINE.matcher(refusalIn(failure)).replaceFirst("");
    return OF_DEFINITION.matcher(error).find() && !OF_CIRCUMSTANCES.matcher(error).find()
        ? Optional.of(error)
        : Optional.empty();
  }

  /**
   * Returns the fixed port of a display that libvirt has given to another guest. libvirt finds that
   * out before it creates a process or asks for a lease.
   */
  public static Optional<Long> takenPort(IOException failure) {
    Matcher port = TAKEN_PORT.matcher(refusalIn(failure));
    return port.find() ? Optional.of(Long.valueOf(port.group(1))) : Optional.empty();
  }

  private static String refusalIn(IOException failure) {
    return failure instanceof LibvirtException error && error.isRefusal() ? error.message() : "";
  }
}
