// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.simulator.kernel.Trace;
import dev.leasehold.testkit.Slow;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Plays simulated {@link FailoverRun}s. {@code -Dleasehold.simulate.failovers=N} sets how many, and
 * {@code -Dleasehold.simulate.failovers.from=SEED} the first seed. The timeline of the first seed
 * that fails is printed. {@code -Dleasehold.simulate.failovers.slow=N} sets how many runs have slow
 * storage; their seeds are negative.
 */
@Slow
class FailoverSeedsTest {
  private static final long FIRST = Long.getLong("leasehold.simulate.failovers.from", 1);
  private static final int DEFAULT_SEEDS = 200;
  private static final int SEEDS =
      Integer.getInteger("leasehold.simulate.failovers", DEFAULT_SEEDS);
  private static final int SLOW_SEEDS = Integer.getInteger("leasehold.simulate.failovers.slow", 8);

  @Test
  void everyGuestThatShouldRunDoesSoOnceAndNoneThatWasStopped() {
    Map<String, Integer> counts = play(FIRST, SEEDS);
    if (SEEDS >= DEFAULT_SEEDS) {
      assertThat(counts)
          .as("the seeds reach what they are meant to test")
          .containsKeys(
              "restart after a loss on its host",
              "restart after a loss elsewhere",
              "restart after CRASHED on its host",
              "restart after CRASHED elsewhere",
              "restart after HOST_SHUTDOWN on its host",
              "restart after HOST_SHUTDOWN elsewhere",
              "stop on purpose",
              "migration",
              "request: migrated to",
              "request: moved cold to",
              "request: was started on",
              "request: was stopped on",
              "request: is empty",
              "wish: a run after COLD_MOVE",
              "wish: a run after START",
              "memory: used up",
              "rules: a restricted guest is placed",
              "forecast: fails over",
              "forecast: breaks a rule",
              "forecast: stays down",
              "home: follows a person",
              "home: stays",
              "forget",
              "leftover: removed",
              "definition: recorded",
              "lease file: put back",
              "command: SHARED",
              "undefine",
              "firmware: the newest",
              "firmware: the last recorded",
              "fenced: MARKED",
              "reset: watchdog",
              "headline while a guest is down",
              "arrival: recorded by its host",
              "arrival: recorded by another host",
              "write that does not count");
    }
  }

  @Test
  void guestsStartAndFailOverWhileTheStorageIsSlow() {
    assertThat(play(-SLOW_SEEDS, SLOW_SEEDS))
        .containsKeys("restart after a loss elsewhere", "restart after CRASHED on its host");
  }

  @Test
  void aGuestThatIsLostAfterAnUnrecordedStartAndAMigrationRaisesAnAlarm() {
    assertThat(FailoverRun.play(9826, false).violation()).isEmpty();
  }

  @Test
  void aGuestStaysDownAfterACommandWithoutANoteHasOvertakenItsRestart() {
    assertThat(FailoverRun.play(9503, false).violation()).isEmpty();
  }

  @ParameterizedTest(name = "{1}")
  @CsvSource({
    "1711, the record of a failed restart cannot be put back",
    "1716, one host mails an alarm while another mails its end",
    "2466, the reading of the cluster hangs during the last renewals of a host",
    "2836, a guest is recorded a moment before its CPUs start",
    "3164, a host that cannot renew has an old finding about another host",
    "3310, a restart hangs while another host runs the guest",
    "3719, the record of a dead host lands while the reading of the cluster hangs",
    "6098, a group is split, and a plan in the middle of its failover lists its guests otherwise",
    "6401, a host that has just booted reads the problems that a dead host has published",
    "6546, a start hangs after its run has been recorded",
    "7133, a start fails, and the earlier record cannot be put back",
    "23, a host shuts down while another one cannot read the records",
    "9781, a renewal lands after its host was found dead",
    "9893, a guest follows its group into the memory of a guest that may go to no other host"
  })
  void seedsThatOnceMadeAFalseStatement(long seed, String story) {
    assertThat(FailoverRun.play(seed, false).violation()).as(story).isEmpty();
  }

  @Test
  void aSeedAlwaysPlaysTheSame() {
    assertThat(FailoverRun.play(FIRST, true)).isEqualTo(FailoverRun.play(FIRST, true));
  }

  /** Plays seeds that must have no violation, and returns how often each event has happened. */
  private static Map<String, Integer> play(long first, int seeds) {
    Map<String, Integer> counts = new TreeMap<>();
    List<String> violations = new ArrayList<>();
    for (long seed = first; seed < first + seeds; seed++) {
      FailoverRun.Result result = FailoverRun.play(seed, false);
      if (result.violation().isPresent()) {
        if (violations.isEmpty()) {
          FailoverRun.play(seed, true).timeline().forEach(FailoverSeedsTest::print);
        }
        violations.add("seed " + seed + ": " + result.violation().get());
        System.out.println(violations.getLast());
      }
      result.counts().forEach((event, count) -> counts.merge(event, count, Integer::sum));
    }
    System.out.println(seeds + " clusters from seed " + first + ": " + counts);
    assertThat(violations).isEmpty();
    return counts;
  }

  static void print(Trace.Line line) {
    System.out.printf("%9.3f s  %2d  %s%n", line.nanos() / 1e9, line.lane(), line.text());
  }
}
