// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.HostState;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.engine.outage.Outages;
import dev.leasehold.engine.outage.Respite;
import dev.leasehold.engine.resource.fake.Fault;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Predecessor;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.List;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Outages that meet a join, a leave, a restart or a reboot of one of two hosts. */
class WitnessedOutageTest {
  private static final JoinOptions DEFAULT_OPTIONS = JoinOptions.DEFAULT.withIoTimeout(10);
  private static final Member FIRST = new Member(1, 1);

  private static JoinOptions afterBootOfB(long formerGeneration) {
    return DEFAULT_OPTIONS.withPredecessor(new Predecessor(Name.ofOwner("b"), formerGeneration));
  }

  private static OutageView viewOf(TestHost host) {
    return host.lockspaces.outages().view(Lab.NAME).orElseThrow();
  }

  private static void awaitRenewal(TestHost host) {
    int before = host.heard("renewed").size();
    while (host.heard("renewed").size() == before) {
      host.lab.sleep(0.1);
    }
  }

  /**
   * Joins a, and then b so that b renews that many seconds after a. Returns after a renewal of b.
   */
  private static List<TestHost> twoHosts(WitnessLab site, double offset) throws LeaseException {
    TestHost a = site.splitWatcher("a");
    a.join(1, 10);
    awaitRenewal(a);
    site.lab.sleep(offset);
    TestHost b = site.splitWatcher("b");
    b.join(2, 10);
    site.lab.sleep(70);
    awaitRenewal(b);
    return List.of(a, b);
  }

  @ParameterizedTest
  @ValueSource(doubles = {0.2, 6, 12, 19})
  void theFirstAlarmOfAnOutageOfAllHostsSaysSo(double offset) {
    WitnessLab.run(site -> {
      List<TestHost> hosts = twoHosts(site, offset);
      site.away.addAll(List.of("a", "b"));
      site.lab.sleep(61);
      for (TestHost host : hosts) {
        assertThat(host.heard("outage of all hosts")).isNotEmpty();
        assertThat(host.heard("outage of this host")).isEmpty();
      }

      site.away.remove("b");
      site.lab.sleep(30);
      assertThat(viewOf(hosts.getFirst()).isCommon()).isFalse();
    });
  }

  @Test
  void theAlarmOfOneHostsOutageComesAfterFourIoTimeouts() {
    WitnessLab.run(site -> {
      TestHost b = twoHosts(site, 10).getLast();
      site.away.add("b");
      site.lab.sleep(41);
      assertThat(b.heard("outage of this host")).hasSize(1);
      site.lab.sleep(200);
      assertThat(b.heard("outage of all hosts")).isEmpty();
    });
  }

  /** Host b leaves with a farewell. After a short reboot, the record of a still names it. */
  @ParameterizedTest
  @CsvSource({"a, 0, 1", "b, 0, 1", "a, 60, 1", "b, 60, 1", "a, 60, 13", "b, 60, 13"})
  void aFailoverTakesTheUsualTimeAsSoonAsAHostSeesNoLackOfWitnesses(
      String observer, int downtime, int offset) {
    WitnessLab.run(site -> {
      List<TestHost> hosts = twoHosts(site, offset);
      TestHost a = hosts.getFirst();
      hosts.getLast().lockspaces.removeLockspace(Lab.spec(2), true);
      site.kill(hosts.getLast());
      site.lab.sleep(downtime);
      TestHost b = site.splitWatcher("b2");
      b.join(2, afterBootOfB(1));
      site.lab.sleep(2);

      Outages seen = (observer.equals("a") ? a : b).lockspaces.outages();
      assertThat(seen.lacksWitness(Lab.NAME, 1)).isTrue();
      for (int second = 0; seen.lacksWitness(Lab.NAME, 1); second++) {
        assertThat(second).isLessThan(90);
        site.lab.sleep(1);
      }
      site.kill(a);
      site.lab.sleep(190);
      assertThat(WitnessLab.stateOf(1, b)).isEqualTo(HostState.DEAD);
    });
  }

  @Test
  void anOutageJustAfterAHostHasLeftIsSurvived() {
    WitnessLab.run(site -> {
      TestHost a = site.member("a", 1, 10);
      TestHost b = site.member("b", 2, 10);
      site.lab.sleep(70);
      awaitRenewal(a);
      b.lockspaces.removeLockspace(Lab.spec(2), true);
      site.kill(b);
      site.away.add("a");
      assertThat(site.lab.record(1).outageTerms().orElseThrow().witnesses()).containsExactly(2L);
      site.lab.sleep(200);
      assertThat(a.heard("lost")).isEmpty();
    });
  }

  @Test
  void anOutageWhileAHostJoinsIsSurvived() {
    WitnessLab.run(site -> {
      TestHost a = site.member("a", 1, 10);
      site.lab.sleep(30);
      awaitRenewal(a);
      site.lab.sleep(19.5);
      site.beginJoin(site.daemon("b"), 2, DEFAULT_OPTIONS);
      awaitRenewal(a);
      assertThat(site.lab.record(2).isClaim()).isTrue();
      site.away.addAll(List.of("a", "b"));
      site.lab.sleep(200);
      assertThat(a.heard("lost")).isEmpty();
    });
  }

  @Test
  void aHostWithAFullDiskIsNoWitness() {
    WitnessLab.run(site -> {
      site.full.add("b");
      TestHost a = site.member("a", 1, 10);
      TestHost b = site.member("b", 2, 10);
      site.lab.sleep(70);
      site.away.addAll(List.of("a", "b"));
      site.lab.sleep(300);
      assertThat(b.heard("lost")).isNotEmpty();
      assertThat(a.heard("lost")).isEmpty();
    });
  }

  @Test
  void aDaemonThatIsRestartedJustAfterItsFirstTermsKeepsItsLeases() {
    WitnessLab.run(site -> {
      TestHost a = site.member("a", 1, 10);
      awaitRenewal(a);
      site.lab.sleep(1);
      site.away.add("a2");
      TestHost next = site.restart(a, "a2");
      site.lab.sleep(200);
      assertThat(next.heard("lost")).isEmpty();
      assertThat(viewOf(next).isSurviving()).isTrue();
    });
  }

  @Test
  void aDaemonThatIsRestartedJustAfterAnOutageWaitsForALateHost() {
    WitnessLab.run(site -> {
      TestHost a = site.member("a", 1, 10);
      TestHost b = site.member("b", 2, 10);
      site.lab.sleep(70);
      assertThat(viewOf(b).isRecovering()).isFalse();
      site.away.addAll(List.of("a", "b"));
      site.lab.sleep(120);
      site.away.remove("b");
      awaitRenewal(b);
      TestHost next = site.restart(b, "b2");
      for (int second = 0; second < 170; second++) {
        site.lab.sleep(1);
        next.lockspaces.outages().want(Lab.NAME, FIRST);
      }
      assertThat(a.heard("lost")).isEmpty();
      assertThat(viewOf(next).isRecovering()).isTrue();
      site.lab.sleep(120);
      assertThat(a.heard("lost")).as("the wait has an end").isNotEmpty();
      assertThat(viewOf(next).isRecovering()).isFalse();
    });
  }

  @Test
  void aWitnessWithALongIoTimeoutPromisesBeforeItMissesTheStorage() {
    WitnessLab.run(site -> {
      TestHost a = site.member("a", 1, 5);
      TestHost b = site.member("b", 2, 30);
      site.lab.sleep(130);
      awaitRenewal(b);
      site.away.addAll(List.of("a", "b"));
      site.lab.sleep(17);
      b.lockspaces.outages().want(Lab.NAME, FIRST);
      site.lab.sleep(200);
      assertThat(a.heard("lost")).isEmpty();
    });
  }

  /** A farewell would make the other host wait for the long time. */
  @Test
  void aHostThatStaysOffAfterTheLimitIsDeadAfterTheUsualTime() {
    WitnessLab.run(site -> {
      site.tolerance = Duration.ofMinutes(5);
      TestHost a = site.member("a", 1, 10);
      site.lab.sleep(10); // so the hosts lose their leases one after the other
      TestHost b = site.member("b", 2, 10);
      site.lab.sleep(70);
      awaitRenewal(b);
      awaitRenewal(a);
      site.away.addAll(List.of("a", "b"));
      site.lab.sleep(430);
      assertThat(a.heard("lost")).isNotEmpty();
      site.kill(a);
      site.kill(b);
      TestHost next = site.daemon("b2");
      next.join(2, afterBootOfB(1));
      site.lab.sleep(140);
      assertThat(WitnessLab.stateOf(1, next)).isEqualTo(HostState.DEAD);
    });
  }

  @Test
  void aSecondPowerCutDuringTheJoinDoesNotDelayTheFailover() {
    WitnessLab.run(site -> {
      TestHost a = site.member("a", 1, 10);
      TestHost b = site.member("b", 2, 10);
      site.lab.sleep(70);
      site.kill(a);
      site.kill(b);
      TestHost second = site.daemon("b2");
      site.beginJoin(second, 2, afterBootOfB(1));
      site.lab.sleep(42);
      assertThat(site.lab.record(2).isClaim()).isTrue();
      site.kill(second);
      TestHost third = site.daemon("b3");
      third.join(2, afterBootOfB(2));
      site.lab.sleep(140);
      assertThat(WitnessLab.stateOf(1, third)).isEqualTo(HostState.DEAD);
    });
  }

  /** That machine may have said farewell. */
  @Test
  void notesFromBeforeAnotherMachinesMembershipAreNotBelieved() {
    WitnessLab.run(site -> {
      TestHost a = site.member("a", 1, 10);
      TestHost b = site.member("b", 2, 10);
      site.lab.sleep(70);
      site.kill(b);
      TestHost stranger = site.member("c", 2, 10);
      site.lab.sleep(70);
      site.kill(a);
      stranger.lockspaces.removeLockspace(Lab.spec(2), true);
      TestHost next = site.daemon("b2");
      next.join(2, afterBootOfB(1));
      site.lab.sleep(200);
      assertThat(site.lab.record(1).outageTerms().orElseThrow().witnesses()).containsExactly(2L);
      assertThat(WitnessLab.stateOf(1, next)).isEqualTo(HostState.FAIL);
    });
  }

  @Test
  void eachStoreOutlivesItsOutageByItself() {
    WitnessLab.run(site -> {
      TestHost a = site.member("a", 1, 10);
      TestHost b = site.member("b", 2, 10);
      a.lockspaces.addLockspace(
          new LockspaceSpec(WitnessLab.SECOND_NAME, 4, WitnessLab.SECOND_PATH, 0), DEFAULT_OPTIONS);
      b.lockspaces.addLockspace(
          new LockspaceSpec(WitnessLab.SECOND_NAME, 3, WitnessLab.SECOND_PATH, 0), DEFAULT_OPTIONS);
      site.lab.sleep(70);
      site.lab.storage.always(op -> op.path().equals(WitnessLab.SECOND_PATH), Fault.EIO);
      site.lab.sleep(200);
      assertThat(a.heard("lost")).isEmpty();
      assertThat(viewOf(a).isOverdue()).isFalse();

      // The outage of the second store does not delay a failover in the first one.
      site.lab.storage.always(
          op -> op.path().equals(WitnessLab.SECOND_PATH) || op.host().equals("a"), Fault.EIO);
      site.lab.sleep(30);
      b.lockspaces.outages().want(Lab.NAME, FIRST);
      site.lab.sleep(170);
      assertThat(WitnessLab.stateOf(1, b)).isEqualTo(HostState.DEAD);
      assertThat(a.lockspaces.outages().view(WitnessLab.SECOND_NAME).orElseThrow().isSurviving())
          .isTrue();

      site.lab.storage.heal();
      site.lab.sleep(5);
      assertThat(a.lockspaces.outages().view(WitnessLab.SECOND_NAME).orElseThrow().isRecovering())
          .isTrue();
      assertThat(a.heard("lost")).as("only the first store").hasSize(1);
      assertThat(b.heard("lost")).isEmpty();
    });
  }

  @Test
  void aLongShortTimeIsWaitedForByTheNextDaemonOfTheSameBoot() {
    WitnessLab.run(site -> {
      site.isolation = Duration.ofMinutes(10);
      TestHost a = site.member("a", 1, 10);
      site.lab.sleep(70);
      awaitRenewal(a);
      site.kill(a);
      assertThat(site.lab.record(1).outageTerms().orElseThrow().shortTime()).isEqualTo(766);
      assertThat(a.membership().lease().remaining().toSeconds()).isBetween(759L, 760L);

      site.beginJoin(
          site.daemon("a2"),
          1,
          DEFAULT_OPTIONS.withPredecessor(Predecessor.unproven(Name.ofOwner("a"), 1)));
      site.lab.sleep(825);
      assertThat(site.lab.record(1).ownerGeneration()).isEqualTo(1);
      site.lab.sleep(40);
      assertThat(site.lab.record(1).ownerGeneration()).isEqualTo(2);
    });
  }

  @Test
  void aLongShortTimeDelaysFencingOnlyAfterTheSwitchWasOff() {
    WitnessLab.run(site -> {
      site.isolation = Duration.ofMinutes(10);
      TestHost a = site.member("a", 1, 10);
      TestHost b = site.member("b", 2, 10);
      Supplier<Respite> ofA = () -> b.membership().table().view(1, b.clock.bootNanos()).respite();
      site.lab.sleep(70);
      site.away.add("a");
      site.withoutKey.add("a");
      site.lab.sleep(50);
      assertThat(ofA.get().isSpared()).isFalse();
      assertThat(ofA.get().promised()).isZero();

      site.away.add("b");
      site.lab.sleep(500);
      site.away.remove("b");
      site.lab.sleep(150);
      assertThat(ofA.get().isSpared()).isTrue();
      assertThat(a.heard("lost")).isEmpty();
    });
  }
}
