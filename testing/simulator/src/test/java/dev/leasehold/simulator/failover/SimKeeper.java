// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.engine.port.Tasks;
import dev.leasehold.guests.failover.Definition;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestRecord.End;
import dev.leasehold.guests.failover.Restarter;
import dev.leasehold.guests.failover.StoreLives;
import dev.leasehold.lease.Member;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Predicate;

/**
 * A model of the daemon's {@code GuestKeeper}, which reads libvirt's files and so cannot run here.
 * It writes the same records at the same moments, and must be changed together with that class.
 */
final class SimKeeper {
  private static final long CHECK = 20 * FailoverRun.SECOND;
  private static final long OFFER = 60 * FailoverRun.SECOND;

  private final FailoverRun run;
  private final FailoverHost host;
  private final StoreLives lives;
  private final SharedRecords records;
  private final Tasks.Signal unlocked;
  private final Set<UUID> locked = new HashSet<>();

  /** The last record that this daemon has written for each guest that has a process here. */
  private final Map<UUID, GuestRecord> written = new TreeMap<>();

  private long checkAt;
  private long offerAt;

  SimKeeper(
      FailoverRun run, FailoverHost host, Tasks tasks, StoreLives lives, SharedRecords records) {
    this.run = run;
    this.host = host;
    this.lives = lives;
    this.records = records;
    this.unlocked = tasks.newSignal();
  }

  @FunctionalInterface
  private interface Change {
    boolean make(Optional<GuestRecord> stored) throws IOException;
  }

  /** Reads a record and changes it. Only other hosts can write that record in between. */
  private boolean change(UUID guest, Change change) throws IOException {
    while (!locked.add(guest)) {
      boolean _ = unlocked.await(unlocked.version(), Duration.ofDays(1));
    }
    try {
      return change.make(records.read(guest));
    } finally {
      locked.remove(guest);
      unlocked.raise();
    }
  }

  /** Records a process that has got its leases, or else withdraws the guest's earlier record. */
  void got(Qemu qemu) throws IOException {
    if (lives.isPrimaryAway() && mayRunUnrecorded(qemu)) {
      return;
    }
    try {
      keep(qemu);
    } catch (IOException e) {
      records.withdraw(qemu.guest().uuid());
    }
    if (lives.primary().member().isEmpty() && !mayRunUnrecorded(qemu)) {
      throw new IOException("this host has lost the primary store");
    }
  }

  private boolean mayRunUnrecorded(Qemu qemu) {
    return qemu.leases().stream().allMatch(lease -> lease.additional().isPresent())
        && !host.attempts().contains(qemu.guest().uuid());
  }

  private void keep(Qemu qemu) throws IOException {
    UUID guest = qemu.guest().uuid();
    boolean _ =
        change(
            guest,
            stored -> {
              Optional<Member> me = lives.primary().member();
              if (me.isEmpty() || !qemu.process().alive() || qemu.leases().isEmpty()) {
                return false;
              }
              GuestRecord record = recordOf(qemu, me.get(), stored);
              qemu.isRecordedAs(record.run());
              if (!stored.equals(Optional.of(record))) {
                host.forgetEnd(qemu.guest());
                records.write(stored, record);
              }
              host.attempts().remove(guest);
              written.put(guest, record);
              return true;
            });
  }

  private GuestRecord recordOf(Qemu qemu, Member me, Optional<GuestRecord> before) {
    Vm guest = qemu.guest();
    Instant noted = before.filter(qemu::isOf).map(it -> it.run().noted()).orElse(run.now());
    List<String> none = List.of();
    return new GuestRecord(
        new GuestRecord.Traits(
            guest.uuid(),
            guest.toString(),
            true,
            Definition.UNKNOWN,
            guest.memory(),
            guest.disks().stream().map(Vm.Disk::name).toList(),
            none,
            none,
            none,
            List.of(),
            List.of(),
            "",
            "",
            0),
        new GuestRecord.Run(
            host.machine(),
            host.toString(),
            me,
            host.hasWatchdog(),
            run.timing().watchdogFire(),
            qemu.process().id().pid(),
            noted,
            noted,
            false,
            End.NONE),
        qemu.leases(),
        before.map(GuestRecord::restarts).orElse(List.of()),
        false,
        Optional.empty());
  }

  /** Repairs the records of running guests, records the ends of others, and makes an offer. */
  void follow(List<Qemu> running) throws IOException {
    Optional<Member> me = lives.primary().member();
    if (me.isEmpty()) {
      return;
    }
    long now = run.scheduler().now();
    List<GuestRecord> gone = written.values().stream().filter(this::hasEnded).toList();
    recordEnds(gone);
    gone.forEach(record -> written.remove(record.uuid(), record));
    if (now >= checkAt) {
      checkAt = now + CHECK;
      for (Qemu qemu : running) {
        GuestRecord last = written.get(qemu.guest().uuid());
        if (last == null || !qemu.isOf(last) || !records.all().contains(last)) {
          keep(qemu);
        }
      }
    }
    if (now >= offerAt) {
      records.offer(me.get());
      recordEnds(records.all());
      offerAt = now + OFFER;
    }
  }

  /** Whether a guest has ended whose end {@link #follow} has yet to record. */
  boolean hasUnrecordedEnds() {
    return written.values().stream().anyMatch(this::hasEnded);
  }

  private boolean hasEnded(GuestRecord record) {
    return record.run().end() == End.NONE && host.endOf(record) != End.NONE;
  }

  private void recordEnds(List<GuestRecord> all) {
    for (GuestRecord record : all) {
      try {
        boolean _ = hasEnded(record) && replace(record, record.ended(host.endOf(record)));
      } catch (IOException e) {
        // The next offer tries again.
      }
    }
  }

  /** See {@link Restarter.Site#replace}. */
  boolean replace(GuestRecord before, GuestRecord after) throws IOException {
    return replaceIf(before::equals, after);
  }

  /** Puts a record back that was replaced for a start which has failed after all. */
  void putBack(GuestRecord begun) throws IOException {
    boolean _ =
        replaceIf(
            now ->
                !now.tried()
                    && begun.starter().equals(Optional.of(now.run().member()))
                    && Restarter.follows(begun, now.leases()),
            begun);
  }

  private boolean replaceIf(Predicate<GuestRecord> expected, GuestRecord after) throws IOException {
    return change(
        after.uuid(),
        stored -> {
          if (stored.filter(expected).isEmpty()) {
            return false;
          }
          if (after.starter().isPresent()) {
            host.attempts().add(after.uuid());
          }
          records.write(stored, after);
          if (after.starter().isEmpty()) {
            host.attempts().remove(after.uuid());
          }
          return true;
        });
  }
}
