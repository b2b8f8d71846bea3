// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestRecord.End;
import dev.leasehold.guests.failover.Restarter;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.simulator.disk.SimFile;
import dev.leasehold.simulator.kernel.Scheduler;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * The truth about one guest, which no host sees, and the checks against it:
 *
 * <ul>
 *   <li>{@code runs-twice}: the guest never runs in two processes.
 *   <li>{@code was-stopped}: no failover starts a guest that was stopped on purpose, once that stop
 *       has reached the storage (docs/guide/high-availability.md, "What it cannot know").
 *   <li>{@code too-often}: the limit of restarts in an hour holds.
 *   <li>{@code stays-down}: a guest that should run does so in the end, if a host has room for it
 *       and it has no {@link #excuse}.
 * </ul>
 */
final class Vm {
  /** What the administrator expects of a guest. */
  private enum Intent {
    RUNS,
    STOPPED,
    /** A start or a migration by hand has failed, or a stop has not reached the storage yet. */
    OPEN
  }

  /** The lease of one disk. */
  record Disk(StoreAddress store, String name) {
    ResourceLocation lease() {
      return store.lease(name);
    }
  }

  private final FailoverRun run;
  private final String name;
  private final UUID uuid;
  private final long memory;
  private final List<Disk> disks = new ArrayList<>();
  private int restarts;
  private Intent intent = Intent.STOPPED;
  private Optional<Qemu> last = Optional.empty();
  private boolean awaitsPutBack;

  /** How many hosts hold, or have held and still use, the claim to restart this guest. */
  private int claims;

  /** How many starts and migrations by hand are under way. */
  private int commands;

  private int startsByHand;

  Vm(FailoverRun run, int number, long memory, List<StoreAddress> stores) {
    this.run = run;
    this.name = "g" + number;
    this.uuid = new UUID(0, number);
    this.memory = memory;
    stores.forEach(store -> disks.add(new Disk(store, name + "-disk" + disks.size())));
  }

  UUID uuid() {
    return uuid;
  }

  long memory() {
    return memory;
  }

  List<Disk> disks() {
    return disks;
  }

  /** The process in which the guest's CPUs run. */
  Optional<Qemu> running() {
    return last.filter(Qemu::runs);
  }

  /** The guest's CPUs are about to run in a process. */
  void beginsToRun(Qemu qemu, boolean isFailover) {
    Scheduler scheduler = run.scheduler();
    run.say(qemu.host(), name + (isFailover ? " is restarted" : " is started by hand"));
    running().ifPresent(old -> scheduler.fail("runs-twice", old + " and " + qemu));
    if (isFailover) {
      if (intent == Intent.STOPPED) {
        scheduler.fail("was-stopped", qemu + " is restarted");
      }
      run.count("restart " + last.map(old -> old.kindOfRestartOn(qemu.host())).orElse("of none"));
      // A run is shorter than an hour. A late write puts an older count of restarts back.
      restarts += last.filter(old -> old.ending().isMaintenance()).isPresent() ? 0 : 1;
      if (restarts > Restarter.MOST_RESTARTS && !run.records().wasSetBack(uuid)) {
        scheduler.fail("too-often", qemu + " is restart " + restarts);
      }
    }
    last = Optional.of(qemu);
    intent = Intent.RUNS;
    awaitsPutBack = false;
  }

  /** A person begins to start or to migrate the guest. */
  void commandBegins() {
    commands++;
    startsByHand++;
    intent = intent == Intent.STOPPED ? Intent.OPEN : intent;
  }

  /** If that has failed, it may have acquired the leases, which ends the wait for a failover. */
  void commandEnds() {
    commands--;
    intent = running().isPresent() ? intent : Intent.OPEN;
  }

  /** A start by hand has acquired the leases, which ends the wait for a failover. */
  void isTakenInHand() {
    intent = Intent.OPEN;
  }

  /** A failed start may have replaced the record, which its host must then put back. */
  void awaitsPutBack(boolean awaits) {
    awaitsPutBack = awaits;
  }

  void claimed(int change) {
    claims += change;
  }

  /** The guest was shut down. This binds all hosts as soon as the storage shows it. */
  void isStopped(Qemu qemu) {
    intent = Intent.OPEN;
    awaitTraceOfStop(qemu, startsByHand);
  }

  private void awaitTraceOfStop(Qemu qemu, long handled) {
    run.scheduler()
        .after(
            FailoverRun.SECOND,
            () -> {
              if (!last.equals(Optional.of(qemu)) || handled != startsByHand) {
                return;
              }
              if (claims == 0 && commands == 0 && storageShowsStopOf(qemu)) {
                intent = Intent.STOPPED;
                run.count("stop on purpose");
              } else {
                awaitTraceOfStop(qemu, handled);
              }
            });
  }

  private boolean storageShowsStopOf(Qemu qemu) {
    if (!qemu.isRecorded()) {
      return disks.stream().allMatch(disk -> leader(disk).isFree());
    }
    // Beside a lease that is held in the primary store, a free one elsewhere looks like a loss.
    List<Disk> inPrimary = disks.stream().filter(it -> it.store().identity().isEmpty()).toList();
    Optional<GuestRecord> record = stored().filter(it -> qemu.isOf(it) && !it.tried());
    return record.isPresent()
        && (record.get().run().end() == End.ON_PURPOSE
            || (inPrimary.isEmpty() ? disks : inPrimary)
                .stream().anyMatch(it -> leader(it).isFree()));
  }

  private LeaderRecord leader(Disk disk) {
    SimFile file = run.disk().find(disk.store().leasePath(disk.name())).orElseThrow();
    return LeaderRecord.decode(MemorySegment.ofArray(file.sector(0)), 0);
  }

  /** The record that the storage has now. */
  Optional<GuestRecord> stored() {
    return Optional.ofNullable(run.records().guests().get(uuid));
  }

  /** Whether the guest should run, and does not. */
  boolean isDown() {
    return intent == Intent.RUNS && running().isEmpty();
  }

  /** Says which known limit keeps a guest down that should run. */
  Optional<String> excuse() {
    Qemu qemu = last.orElseThrow();
    if (stored().filter(qemu::isOf).isEmpty() && qemu.hasStartedUnrecorded()) {
      return Optional.of("it was started while its host could not write its record");
    }
    GuestRecord record = stored().orElseThrow();
    if (record.restarts().size() >= Restarter.MOST_RESTARTS) {
      return Optional.of("restarted too often");
    }
    if (!record.guest().unfit().isEmpty()) {
      return Optional.of("its record was withdrawn");
    }
    if (!qemu.isOf(record) && awaitsPutBack) {
      return Optional.of("a start failed, and its host could not put the record back");
    }
    if (!qemu.isOf(record) && run.records().wasSetBack(uuid)) {
      return Optional.of("a late write has replaced its record");
    }
    return qemu.ending() != End.NONE
            && record.run().end() == End.NONE
            && qemu.host().isDeadForGood()
        ? Optional.of("its host died before it had recorded the end")
        : Optional.empty();
  }

  String describe() {
    return "%s with the record %s and the leases %s"
        .formatted(
            last.orElseThrow(),
            stored().map(SharedRecords::brief).orElse("missing"),
            disks.stream().map(disk -> Restarter.Leader.of(leader(disk)).orElseThrow()).toList());
  }

  @Override
  public String toString() {
    return name;
  }
}
