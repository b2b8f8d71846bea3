// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.ha.ports.FirmwareFiles;
import dev.leasehold.ha.ports.FirmwareFiles.Copy;
import dev.leasehold.ha.ports.FirmwareNotes;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ondisk.ShellWord;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * The firmware files of a guest that somebody has placed on this host, as by the restore of a
 * backup: no run here has left them, libvirt has not made them, and the guest's record has another
 * content (docs/decisions/0132-placed-firmware-state.md). The methods block for as long as the
 * storage of the files does.
 */
record PlacedFirmware(UUID guest, FirmwareFiles files, FirmwareNotes notes, List<Copy> copies) {
  private static final Duration JUST_CREATED = Duration.ofSeconds(10);

  /** Examines the files of a guest. */
  static PlacedFirmware among(FirmwareFiles files, UUID guest, Ports ports) {
    FirmwareNotes notes = ports.definitions().firmwareNotes();
    return new PlacedFirmware(
        guest,
        files,
        notes,
        files.copies().stream()
            .filter(it -> it.written().isPresent() && !notes.isLeftover(guest, it))
            .filter(it -> files.hasUnknownContent(it.kind()))
            .toList());
  }

  Set<FirmwareKind> kinds() {
    return copies.stream().map(Copy::kind).collect(Collectors.toSet());
  }

  /**
   * Copies the placed files that a failover is about to replace, and returns a clause for each that
   * says where it is kept.
   */
  List<String> keepBeforeReplacing(Set<FirmwareKind> replaced) {
    return copies.stream()
        .filter(it -> replaced.contains(it.kind()))
        .map(it ->
            "it gets its newest %s, and the file that somebody had placed at %s is kept as %s"
                .formatted(
                    it.kind().displayName(),
                    it.path(),
                    notes.keepCopy(guest, it).orElse(it.path() + ".replaced-TIME")))
        .toList();
  }

  /**
   * Copies a placed TPM state before a process is refused, and returns a sentence about the copy,
   * or nothing. libvirt deletes the TPM state if the refused guest is not defined on this host.
   */
  String keepBeforeRefusal() {
    return copies.stream()
        .filter(it -> it.kind() == FirmwareKind.TPM_STATE)
        .findFirst()
        .flatMap(it -> notes.keepCopy(guest, it))
        .map(". A copy of the placed TPM state is in "::concat)
        .orElse("");
  }

  /**
   * Copies a placed TPM state that a migration is about to overwrite, and returns a warning for it.
   * A refusal would not save that state, because libvirt deletes it with the refused guest.
   */
  Optional<String> keepBeforeArrival(String name, Instant now) {
    for (Copy file : copies) {
      if (file.kind() == FirmwareKind.TPM_STATE && !file.isShared()) {
        Optional<String> kept = notes.keepCopy(guest, file);
        // libvirt creates a state for the arriving guest, and does not always log that.
        if (file.written().orElseThrow().isBefore(now.minus(JUST_CREATED))) {
          return Optional.of(
              "the migration of guest %s overwrites the TPM state that somebody has placed at %s; %s"
                  .formatted(
                      name,
                      file.path(),
                      kept.map("it is kept as "::concat).orElse("it cannot be copied")));
        }
      }
    }
    return Optional.empty();
  }

  /** Says why a migration to this host is refused; empty if it overwrites no placed variables. */
  Optional<String> obstacleToArrival(String name, String host) {
    return copies.stream()
        .filter(it -> it.kind() == FirmwareKind.UEFI_VARIABLES && !it.isShared())
        .findFirst()
        .map(it ->
            "the migration of guest %s would overwrite the %s that somebody has placed on host %s; to keep that file aside, run there: mv %s %s"
                .formatted(
                    name,
                    it.kind().displayName(),
                    host,
                    ShellWord.of(it.path()),
                    ShellWord.of(it.path() + ".placed")));
  }
}
