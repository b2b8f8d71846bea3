// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.HostFacts;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.HostSetup;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.lease.Member;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class SettingWaitTest {
  private static SettingWait haOn() throws ConfException {
    ConfigFiles files = ConfigFiles.of(ConfFile.empty("l.conf"), ConfFile.empty("q.conf"));
    return new SettingWait(files.config(), Key.RESTART_GUESTS, "all");
  }

  private static Optional<HostRecord> host(String restartGuests, boolean restartsItself) {
    Optional<HostSetup> setup = Optional.of(new HostSetup(List.of(), restartsItself));
    HostFacts facts = new HostFacts("test", true, 0, List.of(), false, true, setup, List.of());
    ClusterSettings settings = new ClusterSettings(Map.of(Key.RESTART_GUESTS, restartGuests));
    return Optional.of(new HostRecord(new Member(1, 1), "", facts, 60, settings));
  }

  private static boolean isOver(Optional<HostRecord> host, int seconds) throws ConfException {
    return haOn().isOver(Map.of("kvm1", host), Duration.ofSeconds(seconds));
  }

  @Test
  void onlyAHostThatTakesTheValueByItselfIsWaitedFor() throws Exception {
    assertThat(isOver(host("all", true), 0)).isTrue();
    assertThat(isOver(host("none", true), 30)).isFalse();
    assertThat(isOver(host("chosen", false), 30)).isFalse();
    assertThat(isOver(host("none", true), 45)).isTrue();
    assertThat(isOver(host("none", false), 5)).as("until it has read the setting").isFalse();
    assertThat(isOver(host("none", false), 6)).isTrue();
    assertThat(isOver(Optional.empty(), 6)).isTrue();
  }

  @Test
  void theHostsThatLackTheValueAreNamed() throws Exception {
    assertThat(haOn().outcome(Map.of("kvm1", host("all", true), "kvm2", host("none", true))))
        .contains("in effect on kvm1.", "not in effect yet on kvm2;");
  }
}
