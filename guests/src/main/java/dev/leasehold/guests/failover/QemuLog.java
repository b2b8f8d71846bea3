// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.linux.OpenDirectory;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.channels.SeekableByteChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.regex.Pattern;

/**
 * Reads from libvirt's log of a guest whether its QEMU has crashed (docs/spec/libvirt-lockd.md
 * 7.7). The log knows that for transient guests too, and can be read while libvirt hangs.
 */
public final class QemuLog {
  private static final Path DIRECTORY =
      ConfigFiles.LIBVIRT.equals(Path.of("/etc/libvirt"))
          ? Path.of("/var/log/libvirt/qemu")
          : ConfigFiles.LIBVIRT.resolve("log");

  /**
   * How many bytes at the end of the log are read. libvirt's last line follows the last output of
   * QEMU.
   */
  private static final int TAIL_BYTES = 16 << 10;

  /** Matches a line of libvirt about the start or the end of a process. */
  private static final Pattern MARK =
      Pattern.compile(
          "^\\d{4}-\\d\\d-\\d\\d [\\d:.+-]+: (starting up|shutting down, reason=\\w+)",
          Pattern.MULTILINE);

  private QemuLog() {}

  /**
   * Whether the last process of the named guest has crashed or was killed. Call this after libvirt
   * has removed the guest's status file. Returns false if the log cannot be read, because a guest
   * that was stopped on purpose must never be started.
   */
  public static boolean hasCrashed(String guest) {
    return hasCrashed(DIRECTORY.resolve(guest + ".log"));
  }

  static boolean hasCrashed(Path log) {
    try (OpenDirectory directory = OpenDirectory.open(log.resolveSibling("."));
        SeekableByteChannel file = directory.read(String.valueOf(log.getFileName()));
        InputStream tail =
            Channels.newInputStream(file.position(Math.max(0, file.size() - TAIL_BYTES)))) {
      return MARK.matcher(new String(tail.readNBytes(TAIL_BYTES), StandardCharsets.ISO_8859_1))
          .results()
          .reduce((_, later) -> later)
          .filter(last -> last.group(1).endsWith("=crashed"))
          .isPresent();
    } catch (IOException e) {
      return false;
    }
  }
}
