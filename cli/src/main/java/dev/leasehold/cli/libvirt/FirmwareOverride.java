// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.ha.control.FirmwareChoice;
import dev.leasehold.ha.host.FirmwareChoices;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecords;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Function;
import java.util.regex.Pattern;

/**
 * {@code leasehold guests GUEST --firmware}: lets a guest start with UEFI variables and TPM state
 * that may not be the newest.
 *
 * @param state this host's state directory
 * @param defined gives the UUID of the guest that libvirt has under a name on this host
 * @param store need not be readable for a guest that libvirt knows. Without the cluster key, no
 *     start takes firmware state from the record, so the choice discards nothing there
 */
record FirmwareOverride(
    Path state, Function<String, Optional<UUID>> defined, GuestRecords store, StopCheck check) {
  /** Fails unless a guest provably runs nowhere. */
  @FunctionalInterface
  interface StopCheck {
    void requireStopped(GuestRecord record) throws IOException, Failure;
  }

  private static final Pattern UUID_TEXT =
      Pattern.compile("\\p{XDigit}{8}(-\\p{XDigit}{4}){3}-\\p{XDigit}{12}");

  /**
   * Notes the choice for the daemon, and returns a message that says what the start will discard.
   *
   * @param guest a name or a UUID
   */
  String choose(String guest, FirmwareChoice choice, Instant now) throws Failure {
    UUID uuid = uuidOf(guest);
    requireStopped(uuid);
    try {
      new FirmwareChoices(state).choose(uuid, choice, now);
    } catch (IOException e) {
      throw new Failure(
          ExitCode.CANNOT_CREATE,
          "the choice cannot be saved in %s: %s\nSee that this file system has room, and try again."
              .formatted(state, Reason.of(e)),
          e);
    }
    String consequence =
        switch (choice) {
          case RECORDED ->
              """
              the UEFI variables and the TPM state in its record.
              That start OVERWRITES this host's files, and DISCARDS all that the guest has changed in them, on any host, since the record was written.
              """;
          case LOCAL ->
              """
              this host's UEFI variables and TPM state, or with empty ones if this host has none.
              That start DISCARDS the state in the guest's record, and any newer state on another host.
              """;
        };
    return ("If guest %s is started on this host before %s, it starts with %sA disk that is"
            + " encrypted with a key in the TPM, as by BitLocker, may then need its recovery key."
            + " Nothing is discarded until you start the guest, and the choice ends if"
            + " the guest runs anywhere before that.\n")
        .formatted(
            Printable.line(guest),
            ClockTime.of(now.plus(FirmwareChoices.LIFETIME), now),
            consequence);
  }

  private void requireStopped(UUID guest) throws Failure {
    try {
      Optional<GuestRecord> record = store.record(guest);
      if (record.isPresent()) {
        check.requireStopped(record.get());
      }
    } catch (ClusterKeyException e) {
      // Without the key, the guest starts with this host's files whatever was chosen.
    } catch (IOException e) {
      throw new Failure(
          ExitCode.IO_ERROR,
          "nothing was changed, because it is not known whether the guest runs: %s\nCheck the storage of the leases, and try again."
              .formatted(Reason.of(e)),
          e);
    }
  }

  private UUID uuidOf(String guest) throws Failure {
    Optional<UUID> here = defined.apply(guest);
    if (here.isPresent()) {
      return here.get();
    }
    if (UUID_TEXT.matcher(guest).matches()) {
      return UUID.fromString(guest);
    }
    String unknown =
        "libvirt has no guest %s on this host, and %s\nDefine the guest here, or give its UUID.";
    List<GuestRecord> records;
    try {
      records = GuestRecord.called(guest, store.records());
    } catch (IOException e) {
      throw new Failure(
          ExitCode.NO_INPUT,
          unknown.formatted(Printable.line(guest), "the records cannot be read: " + Reason.of(e)),
          e);
    }
    if (records.isEmpty()) {
      throw new Failure(
          ExitCode.NO_INPUT,
          unknown.formatted(Printable.line(guest), "the cluster has no record of it"));
    }
    return GuestsCommand.one(Optional.of(guest), records).uuid();
  }
}
