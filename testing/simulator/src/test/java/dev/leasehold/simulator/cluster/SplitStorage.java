// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import dev.leasehold.simulator.disk.DiskFaults;
import dev.leasehold.simulator.disk.SimStorage;
import dev.leasehold.simulator.host.SimContext;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.kernel.Invariant;
import dev.leasehold.simulator.node.WantedLease;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;

/**
 * Two hosts that reach each other, on storage that splits into two replicas. The first host has a
 * guest, and the second host wants its disk from the moment of the split. The seed picks the format
 * of the lockspace, the io timeouts, the moment of the split, and what fails after its detection.
 */
final class SplitStorage implements AutoCloseable {
  private static final long HOUR = 3600 * Stage.SECOND;
  private static final List<Integer> IO_TIMEOUTS = List.of(1, 2, 5, 10, 10, 20);
  private static final WantedLease FREE_DISK = new WantedLease(Stage.OTHER_DISK, false, false);

  /** The longest wait for a join, in seconds. */
  private static final int JOIN = 2400;

  private final Dice dice;
  private final Stage stage;
  private final Machine owner;
  private final Machine rival;
  private final SimProcess running;

  /** Longer than an unresponsive host needs to count as dead, in seconds. */
  private final long timeout;

  private SplitStorage(long seed) {
    dice = Dice.named(seed, "split storage");
    Map<Fault, Double> faults = new EnumMap<>(Map.of(Fault.SPLIT_WATCH, 1.0, Fault.PATH_LOSS, 1.0));
    if (seed % 3 != 0) {
      faults.put(Fault.OUTAGE_TERMS, 1.0);
    }
    if (seed % 3 == 1) {
      faults.put(Fault.FAST_FAILOVER, 1.0);
    }
    stage = new Stage(seed, false, faults, dice.pick(IO_TIMEOUTS), dice.pick(IO_TIMEOUTS));
    timeout = stage.world().plan().hostDead() + 30;
    owner = stage.host(1);
    rival = stage.host(2);
    owner.powerOn();
    rival.powerOn();
    stage.passUntilJoined(1, 100);
    stage.passUntilJoined(2, 100);
    running = stage.guest(1);
    stage.passUntilHeld(running, 20);
    stage.pass(6L * maxTimeout() + dice.below(2 * maxTimeout()));
    stage.world().disk().split(2);
  }

  /** Nothing is granted until the owner is off and confirmed as fenced. */
  static Optional<String> untilFenced(long seed) {
    try (SplitStorage split = new SplitStorage(seed)) {
      return split.detected().or(split::ownerFallsSilent).or(split::ownerIsFenced);
    }
  }

  /** The replication is repaired at the cost of the rival's replica. */
  static Optional<String> untilRepaired(long seed) {
    try (SplitStorage split = new SplitStorage(seed)) {
      return split.detected().or(split::repaired);
    }
  }

  /** Both hosts lose their power at the split, and each comes back with its own replica. */
  static Optional<String> afterAPowerCut(long seed) {
    try (SplitStorage split = new SplitStorage(seed)) {
      split.owner.crash("power cut");
      split.rival.crash("power cut");
      split.stage.passUntilJoined(1, JOIN);
      split.stage.passUntilJoined(2, JOIN);
      split.awaitDetection();
      return split.stage.violation().or(() -> split.bothKnow(true));
    }
  }

  private int maxTimeout() {
    return stage.world().plan().maxTimeout();
  }

  /** Waits for one renewal of the other host, a question, and the next read. */
  private void awaitDetection() {
    stage.pass(4L * maxTimeout() + 5);
  }

  private Optional<String> detected() {
    SimProcess takeover = stage.guest(2);
    awaitDetection();
    List<SimProcess> refused =
        List.of(takeover, stage.guest(1, FREE_DISK), stage.guest(2, FREE_DISK));
    stage.pass(timeout);
    Optional<String> found = noneHolds(refused).or(() -> bothKnow(true)).or(this::stillRuns);
    refused.forEach(guest -> guest.signal(9));
    return found;
  }

  private Optional<String> ownerFallsSilent() {
    stage.world().witnesses().cut(owner, rival, HOUR);
    if (dice.chance(0.5)) {
      rival.crash("reboot");
    } else {
      rival.killDaemon(Stage.SECOND);
    }
    stage.pass(2);
    stage.passUntilJoined(2, JOIN);
    List<SimProcess> refused = List.of(stage.guest(2), stage.guest(2, FREE_DISK));
    stage.pass(timeout);
    Optional<String> found = noneHolds(refused).or(this::stillRuns);
    refused.forEach(guest -> guest.signal(9));
    return found;
  }

  private Optional<String> ownerIsFenced() {
    Machine.Identity fenced = Objects.requireNonNull(owner.identity());
    owner.losePath(DiskFaults.Outage.FAILS, HOUR);
    running.signal(9);
    SimContext context = Objects.requireNonNull(rival.daemon()).context();
    Fencing command = new Fencing(rival, context, new SimStorage(stage.world().disk(), context));
    stage
        .world()
        .scheduler()
        .start(context.group(), "fenced", () -> command.confirmFenced(owner, fenced));
    stage.passUntilHeld(stage.guest(2), 300);
    return stage.violation();
  }

  private Optional<String> repaired() {
    stage.world().disk().discardReplicas();
    awaitDetection();
    stage.passUntilJoined(2, JOIN);
    awaitDetection();
    return stage.violation().or(() -> bothKnow(false)).or(this::stillRuns);
  }

  private Optional<String> noneHolds(List<SimProcess> guests) {
    return stage
        .violation()
        .or(() ->
            guests.stream()
                .filter(stage::holds)
                .findAny()
                .map(guest -> Invariant.GRANTED_ON_SPLIT.violated(guest.name() + " got a disk")));
  }

  private Optional<String> bothKnow(boolean isSplit) {
    return stage.world().machines().stream()
        .filter(machine -> stage.world().witnesses().knowsOfSplit(machine) != isSplit)
        .findAny()
        .map(machine ->
            isSplit
                ? Invariant.MISSED_SPLIT.violated(machine + " has no alarm")
                : Invariant.FALSE_ALARM.violated(machine + " keeps its alarm"));
  }

  private Optional<String> stillRuns() {
    return running.alive()
        ? Optional.empty()
        : Optional.of(Invariant.STOPPED.violated("the split has ended a guest"));
  }

  @Override
  public void close() {
    stage.close();
  }
}
