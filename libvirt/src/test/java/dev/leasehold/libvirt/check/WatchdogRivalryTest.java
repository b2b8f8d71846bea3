// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.linux.watchdog.WatchdogUsers;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

class WatchdogRivalryTest {
  private static Optional<CheckResult> check(String ofGuard, String timeout, String ofSystemd) {
    return WatchdogCheck.rivalryWithSystemd(
        new WatchdogUsers(Map.of(), Set.of(ofGuard), true),
        argv ->
            Optional.of(List.of(List.of(argv).contains("WatchdogDevice") ? ofSystemd : timeout)));
  }

  @Test
  void aSystemdThatWaitsForTheDeviceOfTheGuardIsReported() {
    assertThat(check("/dev/watchdog", "30s", "")).isPresent();
    assertThat(check("/dev/watchdog", "30s", "/dev/watchdog0")).isPresent();
    assertThat(check("/dev/watchdog1", "30s", "/dev/watchdog1")).isPresent();
  }

  @Test
  void aSystemdWithoutAWatchdogOrWithAnotherDeviceIsNoRival() {
    assertThat(check("/dev/watchdog", "0", "")).isEmpty();
    assertThat(check("/dev/watchdog1", "30s", "")).isEmpty();
  }

  @Test
  void aSystemdThatDoesNotAnswerIsNoRival() {
    WatchdogUsers users = new WatchdogUsers(Map.of(), Set.of("/dev/watchdog"), true);
    assertThat(WatchdogCheck.rivalryWithSystemd(users, _ -> Optional.empty())).isEmpty();
  }
}
