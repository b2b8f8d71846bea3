// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.simulator.kernel.Invariant;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;

/**
 * Checks what must hold once all faults are over: {@code unfulfilled}, {@code stays-down}, {@code
 * untold} and {@code leftover}. Each seed ends with this check, and a scenario asks for it with the
 * line {@code settle}.
 */
final class EndCheck {
  /** Within this time every host has booted and joined, and has tried each lost guest again. */
  private static final int RECOVERY_SECONDS = 1200;

  /** Within this further time all messages are sent. A problem that has flapped ends only late. */
  private static final int MESSAGE_SECONDS = 900;

  private static final int STEP_SECONDS = 20;

  private final World world;

  EndCheck(World world) {
    this.world = world;
  }

  /**
   * Lets time pass until the cluster is as it should be, and fails if that takes too long.
   *
   * @param extraSeconds what slow storage adds to each limit
   */
  void settle(int extraSeconds) {
    passWhile(
        RECOVERY_SECONDS + extraSeconds,
        () ->
            world.guests().stream()
                .anyMatch(it ->
                    staysDown(it)
                        || it.wishes().isSilentlyUnfulfilled()
                        || it.hostWithLeftover().isPresent()));
    for (Vm guest : world.guests()) {
      if (guest.wishes().isSilentlyUnfulfilled()) {
        fail(
            Invariant.UNFULFILLED,
            "%s of %s has no alarm: %s"
                .formatted(guest.wishes(), guest, guest.stored().map(SharedRecords::brief)));
      }
      if (staysDown(guest)) {
        if (isHiddenByFencing(guest)) {
          world.fail(KnownFailure.LATE_FENCING_WRITE, guest.describe());
        } else {
          fail(Invariant.STAYS_DOWN, guest.describe());
        }
      }
    }
    passWhile(MESSAGE_SECONDS + extraSeconds, () -> !untold().isEmpty());
    for (MessageCheck.Untold fact : untold()) {
      String details = "no message tells of " + fact.what();
      if (fact.lost().filter(heartbeats()::isReplacedByOlderFence).isPresent()) {
        world.fail(KnownFailure.DEATH_HIDDEN_BY_FENCING, details);
      } else {
        fail(Invariant.UNTOLD, details);
      }
    }
    for (Vm guest : world.guests()) {
      guest
          .hostWithLeftover()
          .ifPresent(host -> fail(Invariant.LEFTOVER, guest + " is defined on " + host));
      world.count(
          guest.isDown()
              ? "end: down, " + excuse(guest).orElse("with an alarm")
              : "end: as it should be");
    }
  }

  private void passWhile(int maxSeconds, BooleanSupplier isUnsettled) {
    for (int second = 0;
        second < maxSeconds && isUnsettled.getAsBoolean();
        second += STEP_SECONDS) {
      world.pass(STEP_SECONDS * World.SECOND);
    }
  }

  private void fail(Invariant invariant, String details) {
    world.scheduler().fail(invariant, details);
  }

  private Heartbeats heartbeats() {
    return world.messages().heartbeats();
  }

  private boolean isHiddenByFencing(Vm guest) {
    return guest
        .stored()
        .filter(it -> heartbeats().isReplacedByOlderFence(it.run().member()))
        .isPresent();
  }

  private List<MessageCheck.Untold> untold() {
    return world.messages().untold(guest -> guest.isDown() && guest.excuse().isEmpty());
  }

  private boolean staysDown(Vm guest) {
    return guest.isDown()
        && world.records().policy(guest.uuid().toString()).ha().orElse(true)
        && !guest.awaitsPerson()
        && excuse(guest).isEmpty();
  }

  private Optional<String> excuse(Vm guest) {
    FailoverHost lastHost = guest.lastRun().orElseThrow().host();
    // Without a watchdog, only the guest's own host knows that the guest has ended.
    if (!lastHost.hasWatchdog()
        && !world.rules().allows(guest, lastHost)
        && guest.stored().filter(it -> it.run().end() == End.NONE).isPresent()) {
      return Optional.of("forbidden on its host, which has no watchdog");
    }
    boolean hasRoom = hasRoom(guest, host -> !host.isPermanentlyDead());
    return guest.excuse().or(() -> hasRoom ? Optional.empty() : Optional.of("no room"));
  }

  /** Whether one of some hosts may run a guest that has run before, and has the memory for it. */
  boolean hasRoom(Vm guest, Predicate<FailoverHost> counts) {
    long memory = guest.lastRun().orElseThrow().definition().memory();
    return world.hosts().stream()
        .filter(counts.and(host -> world.rules().allows(guest, host)))
        .anyMatch(host -> host.room() >= memory);
  }
}
