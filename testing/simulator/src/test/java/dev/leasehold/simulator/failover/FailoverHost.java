// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestRecord.End;
import dev.leasehold.simulator.kernel.Dice;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/** One machine of a {@link FailoverRun}, with what outlives a reset of it. */
final class FailoverHost {
  private final FailoverRun run;
  private final int id;
  private final Dice dice;
  private final boolean hasWatchdog;
  private final long memory;

  /** The notes on the host's own disk of how the last process of each guest has ended. */
  private final Map<UUID, Ending> endings = new HashMap<>();

  private final Set<UUID> attempts = new HashSet<>();

  private Optional<SimDaemon> daemon = Optional.empty();
  private int boots;
  private boolean isDeadForGood;

  private record Ending(int pid, End end) {}

  FailoverHost(FailoverRun run, int id, Dice dice) {
    this.run = run;
    this.id = id;
    this.dice = dice;
    this.hasWatchdog = dice.chance(0.75);
    this.memory = dice.between(3, 9);
  }

  int id() {
    return id;
  }

  String machine() {
    return "m" + id;
  }

  boolean hasWatchdog() {
    return hasWatchdog;
  }

  boolean isDeadForGood() {
    return isDeadForGood;
  }

  /** The daemon; empty while the host is off. */
  Optional<SimDaemon> daemon() {
    return daemon;
  }

  /** The memory that no guest uses. */
  long room() {
    return memory - daemon.map(it -> it.libvirt().usedMemory()).orElse(0L);
  }

  /** The guests whose records may name this host as their starter, as noted on its own disk. */
  Set<UUID> attempts() {
    return attempts;
  }

  void noteEnd(Vm guest, int pid, End end) {
    endings.put(guest.uuid(), new Ending(pid, end));
  }

  void forgetEnd(Vm guest) {
    endings.remove(guest.uuid());
  }

  /** How the process of a record has ended here; {@code NONE} if it runs or has lost its leases. */
  End endOf(GuestRecord record) {
    return Optional.ofNullable(endings.get(record.uuid()))
        .filter(it -> record.run().machine().equals(machine()) && it.pid() == record.run().pid())
        .map(Ending::end)
        .orElse(End.NONE);
  }

  void boot() {
    if (!isDeadForGood) {
      say("boots" + (hasWatchdog ? "" : " without a watchdog"));
      daemon = Optional.of(new SimDaemon(run, this, ++boots, new Dice(dice.any())));
      daemon.get().start();
    }
  }

  /** Cuts the power. The host boots again after a while, which may be a long one. */
  void reset(String cause) {
    daemon.ifPresent(
        running -> {
          say("is reset: " + cause);
          run.count("reset: " + cause);
          daemon = Optional.empty();
          running.kill();
          run.scheduler().after(dice.between(10, 300) * FailoverRun.SECOND, this::boot);
        });
  }

  void dieForGood() {
    isDeadForGood = true;
    reset("power cut");
  }

  /** The daemon stands still, and its guests run on until the watchdog, if any, resets the host. */
  void freeze(long nanos) {
    daemon
        .map(SimDaemon::group)
        .filter(group -> !group.paused())
        .ifPresent(
            group -> {
              say("its daemon stands still for " + nanos / FailoverRun.SECOND + " s");
              group.pause();
              run.scheduler().after(nanos, group::resume);
            });
  }

  void say(String line) {
    run.say(this, line);
  }

  @Override
  public String toString() {
    return "host" + id;
  }
}
