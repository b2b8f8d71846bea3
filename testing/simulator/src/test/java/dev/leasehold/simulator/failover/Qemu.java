// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.simulator.host.SimProcess;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** One process of a guest on one host. */
final class Qemu {
  private final FailoverHost host;
  private final SimDefinition definition;
  private final SimProcess process;
  private final SimDaemon daemon;
  private final HolderId holder;
  private final Optional<HostFiles.Defined> defined;
  private Phase phase;
  private List<RecordedLease> leases = List.of();
  private Optional<Halt> halt = Optional.empty();
  private long lastWriteAt;
  private long steadySince;
  private boolean isInBlockJob;
  private boolean isBeingSent;
  private boolean hasConnectedAgent;
  private boolean isRecorded;
  private boolean hasStartedUnrecorded;
  private boolean hasRecordFailed;
  private boolean wasToldToStop;
  private End end = End.NONE;
  private Optional<Map<FirmwareKind, HostFiles.FirmwareFile>> inMemoryOnly = Optional.empty();

  /** What libvirt says of a process. */
  enum Phase {
    STARTING,
    ARRIVING,
    RUNNING,
    SUSPENDED,
    /** The CPUs are stopped, because a migration hands the guest to another host. */
    LEAVING
  }

  Qemu(
      FailoverHost host,
      SimDefinition definition,
      SimProcess process,
      HolderId holder,
      Phase phase) {
    this.host = host;
    this.definition = definition;
    this.process = process;
    this.daemon = host.daemon().orElseThrow();
    this.holder = holder;
    this.phase = phase;
    this.defined = host.files().defined(definition.guest().uuid());
    process.whenStopped(() -> wasToldToStop = true);
    process.onEnd(this::noteLastWrite);
    host.world().messages().hasProcess(this);
  }

  FailoverHost host() {
    return host;
  }

  Vm guest() {
    return definition.guest();
  }

  SimDefinition definition() {
    return definition;
  }

  /** The guest and the pid, as libvirt names them to the daemon. */
  Guest named() {
    return new Guest(guest().uuid(), definition.name(), process.id().pid());
  }

  SimProcess process() {
    return process;
  }

  HolderId holder() {
    return holder;
  }

  Phase phase() {
    return phase;
  }

  void enter(Phase next) {
    noteLastWrite();
    phase = next;
    steadySince = host.world().scheduler().now();
  }

  List<RecordedLease> leases() {
    return leases;
  }

  void onAcquired(List<RecordedLease> granted) {
    leases = granted;
  }

  Optional<Halt> halt() {
    return halt;
  }

  void halt(Optional<Halt> cause) {
    noteLastWrite();
    halt = cause;
    steadySince = host.world().scheduler().now();
  }

  /** Call this before the guest may stop writing. A guest writes for as long as its CPUs run. */
  private void noteLastWrite() {
    if (halt.isEmpty() && phase != Phase.LEAVING) {
      lastWriteAt = host.world().scheduler().now();
    }
  }

  /** When this process was last halted, resumed, or has changed its phase. */
  long steadySince() {
    return steadySince;
  }

  /** When the guest has stopped writing in this process; meaningless while it writes. */
  long lastWriteAt() {
    return lastWriteAt;
  }

  /** Whether libvirt copies the guest's memory to another host. */
  boolean isBeingSent() {
    return isBeingSent;
  }

  void setBeingSent(boolean isSent) {
    isBeingSent = isSent;
  }

  boolean isInBlockJob() {
    return isInBlockJob;
  }

  boolean hasConnectedAgent() {
    return hasConnectedAgent;
  }

  void connectAgent() {
    hasConnectedAgent = true;
  }

  void beginBlockJob() {
    isInBlockJob = true;
  }

  /** Notes that the daemon tries to write a record of this process. */
  void isBeingRecorded() {
    isRecorded = true;
  }

  /** The daemon has warned that it cannot write the record of this process. */
  void recordHasFailed() {
    hasRecordFailed = true;
  }

  /** Whether the daemon has ever tried to write a record of this process. */
  boolean isRecorded() {
    return isRecorded;
  }

  /** The persistent definition that the host had when this process was made. */
  Optional<HostFiles.Defined> defined() {
    return defined;
  }

  RunId id() {
    return new RunId(process.id().pid(), process.id().startTicks());
  }

  /** Whether a record is about this process. */
  boolean isOf(GuestRecord record) {
    return record.isOf(host.machine(), id());
  }

  /** Whether the guest's CPUs have run in this process, and no other process has taken over. */
  boolean runs() {
    return (phase == Phase.RUNNING || phase == Phase.SUSPENDED) && process.alive();
  }

  /** Whether the CPUs were started although the storage had no record of this process. */
  boolean hasStartedUnrecorded() {
    return hasStartedUnrecorded;
  }

  /** The firmware state that a migration has brought, until the CPUs start here. */
  Optional<Map<FirmwareKind, HostFiles.FirmwareFile>> inMemoryOnly() {
    return inMemoryOnly;
  }

  /** The guest has arrived with this state, and stays suspended. */
  void arrivesSuspended(Map<FirmwareKind, HostFiles.FirmwareFile> state) {
    inMemoryOnly = Optional.of(state);
    guest().arrivesSuspended(this);
    phase = Phase.SUSPENDED;
  }

  void startCpus(Vm.Start how) {
    hasStartedUnrecorded =
        how != Vm.Start.MIGRATION
            && guest().stored().filter(this::isOf).isEmpty()
            && (leases.isEmpty() || hasRecordFailed);
    inMemoryOnly = Optional.empty();
    phase = Phase.STARTING;
    guest().beginsToRun(this, how);
    host.world().messages().beginsToRun(this, how);
    phase = Phase.RUNNING;
  }

  /**
   * Ends the process, unless the daemon has already told it to stop because its leases are lost.
   */
  void end(End how) {
    if (process.alive() && !wasToldToStop) {
      host.log(guest() + " ends: " + how);
      end = how;
      if (runs() && how == End.ON_PURPOSE) {
        guest().isStopped(this);
      }
    }
    process.end();
  }

  /** How the process has ended; {@code NONE} if it runs, or was lost. */
  End ending() {
    return end;
  }

  /** Whether the host was reset before its daemon had learned how this process has ended. */
  boolean hasEndedUnnoticed() {
    return daemon.libvirt().isUnnoticed(this) && !host.daemon().equals(Optional.of(daemon));
  }

  /** Whether the process has released its leases, and its host has died with the cause. */
  boolean hasLostItsCause() {
    return end != End.NONE && (host.isPermanentlyDead() || hasEndedUnnoticed());
  }

  /** Words for the statistics, if the guest is restarted on a host after this process. */
  String kindOfRestartOn(FailoverHost next) {
    return (end == End.NONE ? "after a loss" : "after " + end)
        + (next.equals(host) ? " on its host" : " elsewhere");
  }

  @Override
  public String toString() {
    return guest() + " on " + host;
  }
}
