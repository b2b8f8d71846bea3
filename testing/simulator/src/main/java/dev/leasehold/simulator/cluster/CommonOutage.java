// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.simulator.disk.DiskFaults;
import dev.leasehold.simulator.kernel.Dice;
import java.util.function.Predicate;

/**
 * A storage outage that every guest must survive. All hosts lose the storage for no longer than the
 * tolerance, at a time when each reports that it would survive an outage. If the outage is
 * announced, the network fails too. During the outage a daemon may be restarted, or a host may be
 * rebooted cleanly.
 */
final class CommonOutage {
  private static final long SECOND = 1_000_000_000L;

  /** The most seconds between the first and the last host getting the storage back. */
  private static final long RECONNECT = 150;

  /** The most seconds that a hung transfer takes to end after the storage is back. */
  private static final long SLOWEST_RELEASE = 20;

  /** The most seconds between two retransmissions of TCP. */
  private static final long MAX_BACK_OFF = 120;

  private final World world;
  private final Dice dice;
  private boolean isInProgress;

  CommonOutage(World world, Dice dice) {
    this.world = world;
    this.dice = dice;
  }

  /** Begins an outage, or its announcement, unless one is under way. */
  void inject() {
    if (isInProgress || !allSay(OutageView::survivesOutage)) {
      return;
    }
    isInProgress = true;
    if (world.plan().has(Fault.LONG_ISOLATION) && dice.chance(0.7)) {
      switchOff();
    } else if (dice.chance(0.3)) {
      world.witnesses().announce(true);
      world.scheduler().after(8L * world.plan().maxTimeout() * SECOND, this::beginAnnounced);
    } else {
      begin();
    }
  }

  private boolean allSay(Predicate<OutageView> good) {
    return world.machines().stream()
        .allMatch(machine ->
            world
                .witnesses()
                .viewOf(machine)
                .filter(view -> !view.isOverdue())
                .filter(good)
                .isPresent());
  }

  /**
   * Isolates all hosts for at most the tolerated time. Each host's storage returns after its own
   * back-off, and in half of the cases no promise helps meanwhile.
   */
  private void switchOff() {
    long tolerated = world.plan().isolation() * SECOND;
    long off = dice.chance(0.5) ? tolerated : dice.between(SECOND, tolerated);
    long backOff = Math.max(0, Math.min(off, MAX_BACK_OFF * SECOND) - SLOWEST_RELEASE * SECOND);
    long silence = dice.chance(0.5) ? off : off + backOff;
    for (Machine from : world.machines()) {
      from.losePath(DiskFaults.Outage.HANGS, off + dice.between(0, backOff + 1));
      world.machines().forEach(to -> world.witnesses().cut(from, to, silence));
    }
    world.count("SWITCH_OFF");
    world.scheduler().after(off + backOff + world.plan().hostDead() * SECOND, this::end);
  }

  private void beginAnnounced() {
    if (!world.closing()
        && allSay(view -> view.terms().filter(it -> it.witnesses().isEmpty()).isPresent())) {
      long nanos = begin();
      for (Machine from : world.machines()) {
        world.machines().forEach(to -> world.witnesses().cut(from, to, nanos));
      }
    } else {
      end();
    }
  }

  /** Begins the outage, and returns after how many nanoseconds all hosts have the storage again. */
  private long begin() {
    ClusterPlan plan = world.plan();
    long io = plan.minTimeout() * SECOND;
    long longest = plan.tolerance() * SECOND;
    long shortest = dice.between(io, longest);
    // A short outage must end for all hosts together, or it would be an outage of only the host
    // that recovers last.
    boolean isFeltByAll = shortest > 8L * plan.maxTimeout() * SECOND;
    long spread = isFeltByAll ? Math.min(RECONNECT * SECOND, longest - shortest) : 0;
    DiskFaults.Outage how = dice.chance(0.7) ? DiskFaults.Outage.HANGS : DiskFaults.Outage.FAILS;
    // The outage lasts until the last transfer has ended. The time that hosts wait for each other
    // has some slack for that.
    long latest = longest + 4 * io - SLOWEST_RELEASE * SECOND;
    for (Machine machine : world.machines()) {
      long nanos = Math.min(latest, shortest + dice.between(0, spread + 1));
      world.scheduler().after(dice.between(0, io), () -> losePath(machine, how, nanos));
    }
    Machine victim = dice.pick(world.machines());
    long when = dice.between(io, shortest + 1);
    if (plan.has(Fault.RESTART_IN_OUTAGE) && plan.resumes(victim.plan()) && dice.chance(0.5)) {
      world.scheduler().after(when, () -> victim.killDaemon(dice.between(SECOND / 10, SECOND)));
    } else if (plan.has(Fault.REBOOT_IN_OUTAGE) && isFeltByAll) {
      world.scheduler().after(when / 2 + io, victim::rebootInOrder);
    }
    world.count("COMMON_OUTAGE_BEGUN");
    long over = io + shortest + spread;
    world.scheduler().after(over + plan.hostDead() * SECOND, this::end);
    return over;
  }

  /** No fault may begin while the run checks that a healthy cluster gives out its leases. */
  private void losePath(Machine machine, DiskFaults.Outage how, long nanos) {
    if (!world.closing()) {
      machine.losePath(how, nanos);
    }
  }

  private void end() {
    isInProgress = false;
    if (world.witnesses().isAnnounced()) {
      world.witnesses().announce(false);
    }
  }
}
