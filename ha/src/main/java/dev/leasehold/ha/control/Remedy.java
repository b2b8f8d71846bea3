// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import java.io.IOException;
import java.util.List;
import java.util.Optional;

/**
 * Overrides what protects a guest that provably runs nowhere: it forgets the guest, or notes the
 * firmware state for its next start on this host (docs/internals/remedies.md).
 *
 * <p>It takes no claim, because a person must be able to forget a guest whose restart hangs. {@link
 * StartGate} refuses that restart if it continues.
 */
final class Remedy extends Operation {
  Remedy(Job job) {
    super(job, job.request().subject());
  }

  @Override
  Optional<RequestOutcome> carryOut() throws IOException {
    if (phase() != Phase.PREPARING) {
      // The guest may have run since, and nobody has asked to give up what it has written.
      return Optional.of(Code.INTERRUPTED.of(here()));
    }
    Optional<GuestRecord> record = readRecord();
    Optional<String> mayRun = record.isPresent() ? OverrideCheck.refusal(this) : Optional.empty();
    if (mayRun.isPresent() || job.isCancelled()) {
      return Optional.of(Code.UNCHANGED.of(name(), mayRun.orElse("the request was cancelled")));
    }
    job.enter(this, Phase.STARTING);
    return Optional.of(
        job.request().kind() == Request.Kind.FORGET ? forget(record) : chooseFirmware());
  }

  private RequestOutcome forget(Optional<GuestRecord> checked) throws IOException {
    Optional<GuestRecord> newest =
        readRecord().filter(it -> checked.filter(it::isSameRun).isPresent());
    // The archive stays, because it may have the only copy of the guest's TPM state.
    if (newest.isEmpty()
        || !controller().ledger().replace(newest.get(), newest.get().forgotten())) {
      return Code.UNCHANGED.of(name(), "its record has just changed; see \"leasehold guests\"");
    }
    List<String> disks = newest.get().guest().disks();
    if (!disks.isEmpty()) {
      job.add(Code.DISKS_FORGOTTEN.of(name(), String.join(", ", disks)));
    }
    return Code.FORGOTTEN.of(name());
  }

  private RequestOutcome chooseFirmware() throws IOException {
    FirmwareChoice choice =
        job.request().has(Request.Flag.LOCAL)
            ? FirmwareChoice.LOCAL
            : job.request().has(Request.Flag.PLACED)
                ? FirmwareChoice.PLACED
                : FirmwareChoice.RECORDED;
    ports.definitions().chooseFirmware(uuid, choice);
    Code effect =
        switch (choice) {
          case RECORDED -> Code.RECORDED_FIRMWARE;
          case LOCAL -> Code.LOCAL_FIRMWARE;
          case PLACED -> Code.PLACED_FIRMWARE;
        };
    job.add(effect.of(name(), here()));
    return Code.FIRMWARE_AT_RISK.of();
  }
}
