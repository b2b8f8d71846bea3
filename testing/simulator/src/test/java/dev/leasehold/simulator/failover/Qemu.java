// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestRecord.End;
import dev.leasehold.guests.failover.GuestRecord.RecordedLease;
import dev.leasehold.simulator.host.SimProcess;
import java.util.List;
import java.util.Optional;

/** One process of a guest on one host. */
final class Qemu {
  private final FailoverHost host;
  private final Vm guest;
  private final SimProcess process;
  private final HolderId holder;
  private List<RecordedLease> leases = List.of();
  private Optional<GuestRecord.Run> recorded = Optional.empty();
  private boolean runs;
  private boolean hasStartedUnrecorded;
  private boolean wasToldToStop;
  private End end = End.NONE;

  Qemu(FailoverHost host, Vm guest, SimProcess process, HolderId holder) {
    this.host = host;
    this.guest = guest;
    this.process = process;
    this.holder = holder;
    process.whenStopped(() -> wasToldToStop = true);
  }

  FailoverHost host() {
    return host;
  }

  Vm guest() {
    return guest;
  }

  SimProcess process() {
    return process;
  }

  HolderId holder() {
    return holder;
  }

  List<RecordedLease> leases() {
    return leases;
  }

  void got(List<RecordedLease> granted) {
    leases = granted;
  }

  /** Notes how the record of this process names it. */
  void isRecordedAs(GuestRecord.Run run) {
    recorded = Optional.of(run);
  }

  /** Whether a record is about this process. */
  boolean isOf(GuestRecord record) {
    return recorded
        .filter(run -> run.member().equals(record.run().member()))
        .filter(run -> run.pid() == record.run().pid() && run.noted().equals(record.run().noted()))
        .isPresent();
  }

  /** Whether the guest's CPUs run in this process. */
  boolean runs() {
    return runs && process.alive();
  }

  /** Whether the CPUs were started although the storage had no record of this process. */
  boolean hasStartedUnrecorded() {
    return hasStartedUnrecorded;
  }

  void startCpus(boolean isFailover) {
    hasStartedUnrecorded =
        guest.stored().filter(this::isOf).isEmpty()
            && leases.stream().allMatch(it -> it.additional().isPresent());
    guest.beginsToRun(this, isFailover);
    runs = true;
  }

  void stopCpus() {
    runs = false;
  }

  /**
   * Ends the process, unless the daemon has already told it to stop because its leases are lost.
   */
  void end(End how) {
    if (process.alive() && !wasToldToStop) {
      host.say(guest + " ends: " + how);
      end = how;
      if (runs && how == End.ON_PURPOSE) {
        guest.isStopped(this);
      }
      host.noteEnd(guest, process.id().pid(), how);
    }
    process.end();
  }

  /** The daemon stops the process, because it has lost a store other than the primary one. */
  void losesAdditionalStore() {
    if (process.alive()) {
      end = End.STORE_LOST;
      host.noteEnd(guest, process.id().pid(), end);
    }
  }

  /** Whether the daemon has ever tried to write a record of this process. */
  boolean isRecorded() {
    return recorded.isPresent();
  }

  /** How the process has ended; {@code NONE} if it runs, or was lost. */
  End ending() {
    return end;
  }

  /** Words for the statistics, if the guest is restarted on a host after this process. */
  String kindOfRestartOn(FailoverHost next) {
    return (end == End.NONE ? "after a loss" : "after " + end)
        + (next.equals(host) ? " at home" : " elsewhere");
  }

  @Override
  public String toString() {
    return guest + " on " + host;
  }
}
