// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.HostState;
import dev.leasehold.engine.outage.PeerView;
import dev.leasehold.engine.outage.PeerView.Reachability;
import dev.leasehold.ondisk.LeaseException;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** Which hosts are witnesses, and which count as unreachable, if some do not answer. */
class WitnessChoiceTest {
  private static Set<Long> witnessesOfA(WitnessLab site) {
    return site.lab.record(1).outageTerms().orElseThrow().witnesses();
  }

  /** Joins the hosts a, b and c, of which c lacks the key. */
  private static List<TestHost> threeHosts(WitnessLab site) throws LeaseException {
    site.withoutKey.add("c");
    List<TestHost> hosts =
        List.of(site.member("a", 1, 10), site.member("b", 2, 10), site.member("c", 3, 10));
    site.lab.sleep(70);
    return hosts;
  }

  @Test
  void aHostWithoutTheKeyLosesOnlyItsOwnLeasesInAnOutage() {
    WitnessLab.run(site -> {
      List<TestHost> hosts = threeHosts(site);
      site.away.addAll(List.of("a", "b", "c"));
      site.lab.sleep(300);
      assertThat(hosts).map(it -> it.heard("lost").size()).containsExactly(0, 0, 1);
    });
  }

  @Test
  void aHostIsAWitnessFromItsFirstAnswerUntilItJoinsAgain() {
    WitnessLab.run(site -> {
      TestHost c = threeHosts(site).getLast();
      assertThat(witnessesOfA(site)).containsExactly(2L);
      site.withoutKey.clear();
      site.lab.sleep(30);
      assertThat(witnessesOfA(site)).containsExactly(2L, 3L);

      site.withoutKey.add("c");
      site.lab.sleep(300);
      assertThat(witnessesOfA(site)).as("a lost network slows no failover").contains(3L);

      c.lockspaces.removeLockspace(Lab.spec(3), true);
      c.join(3, 10);
      site.lab.sleep(70);
      assertThat(witnessesOfA(site)).containsExactly(2L);
    });
  }

  @Test
  void aRestartedDaemonKnowsWhoHasAnswered() {
    WitnessLab.run(site -> {
      TestHost a = threeHosts(site).getFirst();
      site.withoutKey.add("b");
      TestHost _ = site.restart(a, "a2");
      site.lab.sleep(70);
      assertThat(witnessesOfA(site)).containsExactly(2L);
    });
  }

  @Test
  void ifNobodyHasAnsweredADeadHostIsFoundAfterTheUsualTime() {
    WitnessLab.run(site -> {
      site.withoutKey.add("a");
      List<TestHost> hosts = threeHosts(site);
      assertThat(witnessesOfA(site)).containsExactly(2L, 3L);
      site.kill(hosts.getFirst());
      site.lab.sleep(190);
      assertThat(WitnessLab.stateOf(1, hosts.getLast())).isEqualTo(HostState.DEAD);
    });
  }

  @Test
  void aHostThatIsNoWitnessWaitsForTheLongTime() {
    WitnessLab.run(site -> {
      List<TestHost> hosts = threeHosts(site);
      site.away.add("a");
      site.lab.sleep(900);
      assertThat(hosts.getFirst().heard("lost")).isEmpty();
      assertThat(WitnessLab.stateOf(1, hosts.getLast())).isEqualTo(HostState.FAIL);
      site.lab.sleep(200);
      assertThat(WitnessLab.stateOf(1, hosts.getLast())).isEqualTo(HostState.DEAD);
    });
  }

  @Test
  void onlyAHostThatRenewsCountsAsUnreachable() {
    WitnessLab.run(site -> {
      site.withoutKey.add("d");
      TestHost a = site.splitWatcher("a");
      a.join(1, 10);
      TestHost b = site.member("b", 2, 10);
      TestHost _ = site.member("c", 3, 10);
      TestHost _ = site.member("d", 4, 10);
      site.lab.sleep(70);
      assertThat(a.lockspaces.outages().peers(Lab.NAME))
          .map(PeerView::reach)
          .containsExactly(Reachability.ANSWERS, Reachability.ANSWERS, Reachability.NEVER_ANSWERED);

      site.kill(b);
      site.withoutKey.add("c");
      for (int second = 0; second < 100; second++) {
        site.lab.sleep(1);
        assertThat(a.lockspaces.outages().peers(Lab.NAME).getFirst().isUnreachable()).isFalse();
      }
      assertThat(a.lockspaces.outages().peers(Lab.NAME))
          .map(PeerView::reach)
          .containsExactly(
              Reachability.UNDECIDED, Reachability.STOPPED_ANSWERING, Reachability.NEVER_ANSWERED);
    });
  }
}
