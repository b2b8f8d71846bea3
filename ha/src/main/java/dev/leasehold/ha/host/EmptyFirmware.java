// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.OpenDirectory.DirectoryEntry;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/**
 * Recognises the empty firmware state that libvirt creates for a guest which has none on this host,
 * also in a start that then fails (docs/spec/libvirt-lockd.md 7.6).
 *
 * @param tpmLogs the directory in which libvirt has swtpm_setup write its logs
 */
record EmptyFirmware(Path tpmLogs) {
  static final EmptyFirmware OF_THIS_HOST =
      new EmptyFirmware(Path.of("/var/log/swtpm/libvirt/qemu"));

  private static final String TPM_IS_MADE = "Ending vTPM manufacturing";

  /** swtpm_setup logs {@link #TPM_IS_MADE} within this time of its last write of the state. */
  private static final Duration LOG_DELAY = Duration.ofSeconds(10);

  private static final int LOG_TAIL_BYTES = 1024;
  private static final int MAX_TEMPLATES = 1000;

  /** Whether a file of a guest is as libvirt has created it. No evidence means no. */
  boolean isIn(FirmwareFile file, Domain guest) {
    Optional<DirectoryEntry> entry = file.describe();
    try {
      return entry.isPresent()
          && (file.kind() == FirmwareKind.TPM_STATE
              ? isNewTpm(entry.get().modified(), guest.name())
              : templatesOf(guest).stream().anyMatch(it -> isCopyOf(it, file, entry.get().size())));
    } catch (IOException e) {
      return false;
    }
  }

  /** A new TPM has random keys, so only the log of its creation tells it from a used one. */
  private boolean isNewTpm(Instant written, String guest) throws IOException {
    String name = guest + "-swtpm.log";
    try (OpenDirectory logs = OpenDirectory.open(tpmLogs);
        FileChannel log = logs.read(name)) {
      Instant logged = logs.find(name).map(DirectoryEntry::modified).orElse(Instant.EPOCH);
      log.position(Math.max(0, log.size() - LOG_TAIL_BYTES));
      byte[] tail = Channels.newInputStream(log).readNBytes(LOG_TAIL_BYTES);
      return new String(tail, StandardCharsets.ISO_8859_1).contains(TPM_IS_MADE)
          && !logged.isBefore(written)
          && logged.isBefore(written.plus(LOG_DELAY));
    }
  }

  /** If a definition names no template, libvirt takes one that was installed with the firmware. */
  private static List<Path> templatesOf(Domain guest) throws IOException {
    if (!guest.nvramTemplate().isEmpty()) {
      return List.of(SymbolicLinks.pathOf(guest.nvramTemplate()));
    }
    Path installed = directoryOf(SymbolicLinks.pathOf(guest.loader()));
    try (OpenDirectory directory = OpenDirectory.open(installed)) {
      return directory.names(_ -> true, MAX_TEMPLATES).stream().map(installed::resolve).toList();
    }
  }

  /** Only a template that all users can read counts, because QEMU's user may have named it. */
  private static boolean isCopyOf(Path template, FirmwareFile file, long size) {
    Path real = SymbolicLinks.withoutLinks(template.toString());
    try (OpenDirectory directory = OpenDirectory.open(directoryOf(real));
        InputStream content =
            Channels.newInputStream(
                directory.readIf(
                    String.valueOf(real.getFileName()),
                    it -> it.size() == size && (it.permissions() & 04) != 0))) {
      return file.hasContent(content::transferTo);
    } catch (IOException e) {
      return false;
    }
  }

  private static Path directoryOf(Path file) {
    return Objects.requireNonNullElse(file.getParent(), Path.of("/"));
  }
}
