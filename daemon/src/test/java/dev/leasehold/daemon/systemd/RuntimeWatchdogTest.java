// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.systemd;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.linux.watchdog.KernelWatchdogs;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Executor;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RuntimeWatchdogTest {
  @TempDir Path root;

  private final Map<String, List<String>> properties = new HashMap<>();
  private long now;

  private RuntimeWatchdog systemd(Executor background) {
    return new RuntimeWatchdog(
        argv -> Optional.ofNullable(properties.get(argv[argv.length - 1])),
        new KernelWatchdogs(root),
        () -> now,
        background);
  }

  private void set(String timeout, String device) {
    properties.put("RuntimeWatchdogUSec", List.of(timeout));
    properties.put("WatchdogDevice", List.of(device));
    now += 30;
  }

  @Test
  void followsTheSetting() {
    RuntimeWatchdog systemd = systemd(Runnable::run);
    set("0", "");
    assertThat(systemd.wants("/dev/watchdog")).isFalse();
    set("30s", "");
    assertThat(systemd.wants("/dev/watchdog")).isTrue();
    assertThat(systemd.wants("/dev/watchdog0")).isTrue();
    assertThat(systemd.wants("/dev/watchdog1")).isFalse();
    set("0", "");
    assertThat(systemd.wants("/dev/watchdog")).isFalse();
  }

  @Test
  void keepsTheLastAnswerWhileSystemdGivesNone() {
    RuntimeWatchdog systemd = systemd(Runnable::run);
    set("30s", "/dev/watchdog1");
    assertThat(systemd.wants("/dev/watchdog1")).isTrue();
    for (String unanswered : List.of("WatchdogDevice", "RuntimeWatchdogUSec")) {
      properties.remove(unanswered);
      now += 30;
      assertThat(systemd.wants("/dev/watchdog1")).isTrue();
      assertThat(systemd.wants("/dev/watchdog")).isFalse();
    }
  }

  @Test
  void asksInTheBackgroundAndNotAtEachCall() {
    List<Runnable> queries = new ArrayList<>();
    RuntimeWatchdog systemd = systemd(queries::add);
    set("30s", "");
    assertThat(systemd.wants("/dev/watchdog")).isFalse();
    queries.getFirst().run();
    assertThat(systemd.wants("/dev/watchdog")).isTrue();
    assertThat(queries).hasSize(1);
  }
}
