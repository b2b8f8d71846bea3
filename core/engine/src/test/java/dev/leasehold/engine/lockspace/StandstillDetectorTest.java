// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.resource.fake.Fault;
import dev.leasehold.engine.spi.KillPhase;
import java.time.Duration;
import org.junit.jupiter.api.Test;

/** A host that is a virtual machine, and was paused or saved by its hypervisor. */
class StandstillDetectorTest {

  private static TestHost member(Lab lab, String name, long hostId) throws Exception {
    TestHost host = lab.host(name);
    host.join(hostId, 1);
    host.holders.inUse = true;
    return host;
  }

  /** None of the host's clocks counts the pause, and its next renewal succeeds. */
  private static void pauseAtTheNextRenewal(Lab lab, TestHost host, double seconds) {
    lab.storage.before(Lab.areaReads(host.name), () -> host.clock.pause(seconds));
    lab.sleep(seconds + 5);
  }

  @Test
  void endsItsHoldersAtOnceWhenOthersHaveMovedOnMeanwhile() {
    for (long seed = 1; seed <= 5; seed++) {
      Lab.run(
          seed,
          lab -> {
            TestHost paused = member(lab, "a", 1);
            member(lab, "b", 2);
            lab.sleep(20);
            pauseAtTheNextRenewal(lab, paused, 68);
            assertThat(paused.heard("lost EXPIRED")).hasSize(1);
            assertThat(paused.holders.steps(KillPhase.GRACEFUL)).isEmpty();
            assertThat(paused.holders.steps(KillPhase.KILL)).isNotEmpty();
            // Before the renewal that would have made the lease look good again.
            double lost = paused.heard("lost EXPIRED").getFirst().at();
            assertThat(paused.heard("renewed")).filteredOn(it -> it.at() > lost).isNotEmpty();
            // Its watchdog resets it if they cannot be ended.
            int armed = paused.watchdog.log.size();
            lab.sleep(5);
            assertThat(paused.watchdog.log).hasSize(armed);
          });
    }
  }

  @Test
  void aShortPauseCostsNothing() {
    Lab.run(lab -> {
      TestHost paused = member(lab, "a", 1);
      member(lab, "b", 2);
      lab.sleep(20);
      pauseAtTheNextRenewal(lab, paused, 3);
      assertThat(paused.heard("lost")).isEmpty();
    });
  }

  @Test
  void aMachineThatNobodyCanPauseIsNotMovedByTheClocksOfOthers() {
    Lab.run(lab -> {
      TestHost host = member(lab, "a", 1);
      host.clock.isBareMetal();
      member(lab, "b", 2);
      lab.sleep(20);
      pauseAtTheNextRenewal(lab, host, 100);
      assertThat(host.heard("lost")).isEmpty();
    });
  }

  @Test
  void slowStorageIsNotTakenForAPause() {
    for (long seed = 1; seed <= 2; seed++) {
      Lab.run(
          seed,
          lab -> {
            TestHost host = member(lab, "a", 1);
            TestHost slow = member(lab, "b", 2);
            for (int i = 0; i < 12; i++) {
              double until = lab.time.bootNanos() / 1e9 + 10;
              lab.storage.once(Lab.writes("b"), new Fault.Slow(Duration.ofMillis(375L * i)));
              lab.storage.once(Lab.areaReads("a"), new Fault.Slow(Duration.ofMillis(325L * i)));
              lab.sleep(until - lab.time.bootNanos() / 1e9);
            }
            assertThat(host.heard("lost")).isEmpty();
            assertThat(slow.heard("lost")).isEmpty();
          });
    }
  }
}
