// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.recorder;

import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.rules.Departure;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;

/**
 * Gives libvirt the list of snapshots that is {@linkplain GuestArchive#PARKED parked} in the record
 * of a guest of this host, and then ends the parking. It does not matter whether the guest has
 * migrated, has failed over or has stayed, and each step may be repeated. Only the action of the
 * guest's controller uses an instance.
 */
public final class SnapshotReturn {
  private static final Duration RETRY_DELAY = Duration.ofSeconds(5);

  /**
   * After so many attempts, the snapshots that libvirt refuses are given up, because no new
   * snapshot is recorded while the list is parked.
   */
  private static final int MAX_REFUSALS = 10;

  private final Ports ports;
  private final GuestLedger ledger;
  private final StopRecorder stops;
  private long notBefore;
  private int refusals;
  private String lastFailure = "";

  /** Creates the instance for a ledger's guest. */
  public SnapshotReturn(Ports ports, GuestLedger ledger, StopRecorder stops) {
    this.ports = ports;
    this.ledger = ledger;
    this.stops = stops;
    this.notBefore = ports.nanos();
  }

  /**
   * Gives a parked list back to libvirt, unless a move still wants it parked. Blocks on storage and
   * on libvirt, but only if a list is parked.
   */
  public void runIfDue() throws IOException {
    if (!ledger.mayHaveParkedSnapshots()
        || ports.nanos() - notBefore < 0
        || !ports.starts().canCallLibvirt()
        || isParkingWanted()) {
      return;
    }
    Optional<RecordWithArchive> kept = ledger.readKept();
    Optional<String> parking = kept.isPresent() ? kept.get().archive().parking() : Optional.empty();
    // The request is checked again, because a move may have made it while the record was read.
    if (parking.isPresent()
        && !isParkingWanted()
        && isSettledHere(kept.get().record())
        && restore(kept.get())) {
      boolean _ = ledger.exclusively(() -> end(parking));
    }
  }

  private boolean isParkingWanted() {
    return ledger.departure().flatMap(Departure::parking).isPresent();
  }

  /** Whether the guest runs or is shut off on this host, and is not on its way to another. */
  private boolean isSettledHere(GuestRecord record) throws IOException {
    Optional<GuestProcess> process =
        ports.processes().find(new Guest(record.uuid(), record.guest().name(), record.run().pid()));
    return process.isPresent()
        ? record.isOf(ports.machine(), process.get().id())
            && !process.get().migrates()
            && !process.get().isStarting()
        : stops.isShutOffHere(record);
  }

  /** Gives the parked snapshots to libvirt. Returns false if the attempt is to be repeated. */
  private boolean restore(RecordWithArchive kept) {
    try {
      Optional<String> refusal = ports.starts().restoreSnapshots(kept);
      if (refusal.isEmpty() || ++refusals >= MAX_REFUSALS) {
        refusal.ifPresent(ports::warn);
        refusals = 0;
        lastFailure = "";
        return true;
      }
    } catch (IOException e) {
      if (!Reason.of(e).equals(lastFailure)) {
        lastFailure = Reason.of(e);
        ports.warn(
            "the list of the snapshots of guest %s stays in its record until libvirt can take it: %s"
                .formatted(kept.record().guest().name(), lastFailure));
      }
    }
    notBefore = ports.nanos() + RETRY_DELAY.toNanos();
    return false;
  }

  /**
   * Removes the parking mark from the guest's record, unless the next migration has begun
   * meanwhile.
   */
  private boolean end(Optional<String> parking) throws IOException {
    Optional<RecordWithArchive> kept = ledger.readKept();
    if (kept.isEmpty()
        || !kept.get().archive().parking().equals(parking)
        || !isSettledHere(kept.get().record())) {
      return false;
    }
    GuestArchive archive = kept.get().archive().withoutParking();
    GuestRecord.Traits guest = kept.get().record().guest();
    // The new digest makes the recorder of a running guest read libvirt's list again.
    GuestRecord.Traits next =
        guest.packed(guest.wantsRestart(), Optional.empty(), Optional.empty(), archive.digest());
    if (!ledger.amend(kept.get().record(), kept.get().record().with(next), archive)) {
      return false;
    }
    ledger.noteParking(archive);
    return true;
  }
}
