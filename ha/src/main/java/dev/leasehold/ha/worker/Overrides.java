// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.ha.ports.FirmwareChoice;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ha.rules.StageResult;
import java.io.IOException;
import java.util.List;
import java.util.Optional;

/**
 * The workers that change the record of a guest which provably runs nowhere, because a person says
 * so: they end its failover, forget it, or note the firmware state for its next start on this host
 * (docs/internals/remedies.md). Blocks on storage.
 */
record Overrides(Errand errand) {

  /** Records a guest as stopped, and withdraws any other wish for it. */
  StageResult cancelFailover() throws IOException {
    String name = errand.name();
    Optional<GuestRecord> record = errand.ledger().read();
    // An autostart that still waits for its turn would undo the stop.
    errand.ledger().change(it -> it.withAutostart(Optional.empty()));
    if (record.isEmpty()) {
      return Errand.answer(Code.HAS_LEFT.of(name, errand.here()));
    }
    Optional<Ports.Claim> claim = errand.work().claim(record.get());
    if (claim.isEmpty()) {
      return Errand.answer(Code.BUSY.of(name));
    }
    try (Ports.Claim _ = claim.get()) {
      Optional<String> mayRun = OverrideCheck.refusal(errand);
      if (mayRun.isPresent()) {
        return Errand.answer(Code.NOT_STOPPED.of(name, mayRun.get()));
      }
      errand.work().commit("recording the stop of " + name);
      return Errand.answer(
          recordStop(record.get())
              ? Code.STAYS_STOPPED.of(name)
              : Code.NOT_STOPPED.of(name, "its record has just changed; try again"));
    }
  }

  /** The guest's last host may have added to the record meanwhile, such as the run's end. */
  private boolean recordStop(GuestRecord checked) throws IOException {
    Optional<GuestRecord> newest = errand.ledger().read().filter(checked::isSameRun);
    if (newest.isEmpty()) {
      return false;
    }
    GuestRecord stopped = newest.get().ended(End.ON_PURPOSE);
    return stopped.equals(newest.get()) || errand.ledger().replace(newest.get(), stopped);
  }

  /**
   * Forgets the guest, or chooses its firmware state. This takes no claim, because a person must be
   * able to forget a guest whose restart hangs. {@link ProcessGate} refuses that restart if it
   * continues.
   */
  StageResult override() throws IOException {
    Optional<GuestRecord> record = errand.ledger().read();
    Optional<String> mayRun = record.isPresent() ? OverrideCheck.refusal(errand) : Optional.empty();
    if (mayRun.isPresent()) {
      return Errand.answer(Code.UNCHANGED.of(errand.name(), mayRun.get()));
    }
    errand.work().commit("");
    return Errand.answer(
        errand.order().is(Request.Kind.FORGET) ? forget(record) : chooseFirmware());
  }

  private RequestOutcome forget(Optional<GuestRecord> checked) throws IOException {
    String name = errand.name();
    Optional<GuestRecord> newest =
        errand.ledger().read().filter(it -> checked.filter(it::isSameRun).isPresent());
    // The archive stays, because it may have the only copy of the guest's TPM state.
    if (newest.isEmpty() || !errand.ledger().replace(newest.get(), newest.get().forgotten())) {
      return Code.UNCHANGED.of(name, "its record has just changed; see \"leasehold guests\"");
    }
    List<String> disks = newest.get().guest().disks();
    if (!disks.isEmpty()) {
      errand.work().tell(Code.DISKS_FORGOTTEN.of(name, String.join(", ", disks)));
    }
    return Code.FORGOTTEN.of(name);
  }

  private RequestOutcome chooseFirmware() throws IOException {
    FirmwareChoice choice =
        errand.has(Request.Flag.LOCAL)
            ? FirmwareChoice.LOCAL
            : errand.has(Request.Flag.PLACED) ? FirmwareChoice.PLACED : FirmwareChoice.RECORDED;
    errand.ports().definitions().chooseFirmware(errand.uuid(), choice);
    Code effect =
        switch (choice) {
          case RECORDED -> Code.RECORDED_FIRMWARE;
          case LOCAL -> Code.LOCAL_FIRMWARE;
          case PLACED -> Code.PLACED_FIRMWARE;
        };
    errand.work().tell(effect.of(errand.name(), errand.here()));
    return Code.FIRMWARE_AT_RISK.of();
  }
}
