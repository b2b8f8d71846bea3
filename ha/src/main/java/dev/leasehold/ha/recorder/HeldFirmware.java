// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.recorder;

import dev.leasehold.ha.ports.LocalDefinitions;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.FirmwareVersion;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.RunId;
import java.io.IOException;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/**
 * Keeps the firmware state of a guest's last process on this host readable until the guest's record
 * has it. libvirt deletes the TPM state of a transient guest as soon as that guest has ended, and
 * guests write to their TPM while they shut down. The files are therefore held open, because an
 * open file outlives its deletion. Thread-safe, and never waits for shared storage.
 */
public final class HeldFirmware {
  private final Ports ports;
  private Optional<Held> held = Optional.empty();

  /**
   * @param predecessor the guest's record, if the process has not been able to replace it
   */
  private record Held(
      RunId run, LocalDefinitions.OpenFirmware files, Optional<GuestRecord> predecessor) {}

  HeldFirmware(Ports ports) {
    this.ports = ports;
  }

  /**
   * Takes over the open firmware files of a process, and closes the files that were held until now.
   * The process must still have been alive after its files were opened.
   */
  synchronized void hold(RunId run, LocalDefinitions.OpenFirmware files) {
    held.ifPresent(it -> it.files().close());
    held = Optional.of(new Held(run, files, Optional.empty()));
  }

  /**
   * Like {@link #hold}, but closes the given files instead if those of an earlier process are still
   * held.
   *
   * @param stored the record that the process has failed to replace
   */
  synchronized void holdUnlessBusy(
      RunId run, LocalDefinitions.OpenFirmware files, Optional<GuestRecord> stored) {
    if (held.filter(it -> !it.run().equals(run)).isPresent()) {
      files.close();
    } else {
      hold(run, files);
      held = Optional.of(new Held(run, files, stored.filter(it -> !it.isOf(ports.machine(), run))));
    }
  }

  /**
   * Returns the guest's archive with the last state that the recorded process has written to these
   * files. The archive is unchanged if it has that state already, or if the files are not held.
   */
  public synchronized GuestArchive save(RecordWithArchive kept, Set<FirmwareKind> kinds)
      throws IOException {
    return isAwaitedBy(kept.record())
        ? held.orElseThrow().files().save(kept.archive(), kinds)
        : kept.archive();
  }

  /** Whether {@link #save} would read the file that now has the guest's UEFI variables. */
  synchronized boolean holdsCurrentVariables(GuestRecord record) {
    return isAwaitedBy(record) && held.orElseThrow().files().holdsCurrentVariables();
  }

  /**
   * Closes the held firmware files if the guest's process has exited. They stay open while the
   * guest's record still lacks the last state of that process.
   */
  public synchronized void releaseUnlessNeeded(UUID guest, Optional<GuestRecord> record) {
    if (held.isPresent()
        && record.filter(it -> isAwaitedBy(it) || mayBeReplacedByArrival(it)).isEmpty()
        && !ports.processes().isAlive(guest, held.get().run().pid())) {
      held.get().files().close();
      held = Optional.empty();
    }
  }

  /**
   * Whether the process whose firmware files are held has come by a migration that the record does
   * not show yet. The record then still names the run on the source, and will need these files.
   */
  private boolean mayBeReplacedByArrival(GuestRecord record) {
    return record.run().end() != GuestRecord.End.ON_PURPOSE
        && held.flatMap(Held::predecessor).filter(record::isSameRun).isPresent();
  }

  /**
   * Whether the record may lack the last state of the held files: it has a copy from while their
   * process ran, or still the state from before that process arrived.
   */
  private boolean isAwaitedBy(GuestRecord record) {
    if (held.isEmpty() || record.firmware().isEmpty()) {
      return false;
    }
    String machine = ports.machine();
    FirmwareVersion version = record.firmware().get();
    return version.isOf(machine, held.get().run())
        ? !version.isFinal()
        : record.isOf(machine, held.get().run())
            && (record.run().isArrival() || !version.since().isAfter(record.run().disksSince()));
  }
}
