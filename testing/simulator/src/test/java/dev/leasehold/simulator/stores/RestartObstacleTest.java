// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.stores;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.Cluster;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.simulator.disk.DiskFaults;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** What the real {@link Cluster} tells a daemon that wants to restart itself. */
class RestartObstacleTest {
  private final Site site = Site.healthy(1);
  private final SiteHost one = site.hosts().getFirst();
  private final SiteHost two = site.hosts().get(1);

  @AfterEach
  void close() {
    site.close();
  }

  private <T> T on(SiteHost host, Function<Cluster, T> call) {
    SiteHost.Daemon daemon = host.daemon().orElseThrow();
    List<T> answer = new ArrayList<>();
    daemon.start("test", () -> answer.add(call.apply(daemon.cluster())));
    for (int second = 0; second < 60 && answer.isEmpty(); second++) {
      site.pass(1);
    }
    return answer.getFirst();
  }

  private void cutOff(SiteHost host) {
    site.disk().takeDown(site.storeVolume().lane(host.number()), DiskFaults.Outage.FAILS);
  }

  @Test
  void anOutageThatNoRenewalHasNoticedYetHoldsARestartUp() {
    assertThat(on(one, Cluster::restartObstacle)).isEmpty();

    cutOff(one);

    assertThat(on(one, Cluster::isHealthy)).isTrue();
    assertThat(on(one, Cluster::restartObstacle).orElseThrow()).contains("does not answer");
  }

  @Test
  void anotherHostThatHasMissedARenewalHoldsARestartUpUntilItIsDead() {
    cutOff(two);

    site.pass(60);
    assertThat(on(one, Cluster::restartObstacle).orElseThrow()).contains("missed a renewal");

    site.pass(300);
    assertThat(on(one, Cluster::restartObstacle)).isEmpty();
  }

  private static Optional<String> publish(Cluster cluster) {
    try {
      cluster.publishFireTimeout(600);
      return Optional.empty();
    } catch (LeaseFailure e) {
      return Optional.of(e.message());
    }
  }

  @Test
  void aLongerFireTimeoutStaysPublishedUntilItIsRetracted() {
    assertThat(on(one, RestartObstacleTest::publish)).isEmpty();
    site.pass(120);
    assertThat(on(two, Cluster::hosts)).map(HostRecord::fireTimeout).containsOnlyOnce(600);

    one.daemon().orElseThrow().cluster().retractFireTimeout();
    site.pass(20);
    assertThat(on(two, Cluster::hosts)).map(HostRecord::fireTimeout).doesNotContain(600);
  }

  @Test
  void aFireTimeoutDoesNotCountAsPublishedDuringAnOutage() {
    cutOff(one);

    assertThat(on(one, RestartObstacleTest::publish)).isPresent();
  }
}
