// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.console.args.Arguments;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.LeaseDirectory;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class RunOptionsTest {
  private static RunOptions options(int watchdogFire, Map<String, List<String>> given)
      throws UsageException {
    return RunOptions.of(
        new Arguments(given, List.of(), List.of("true")),
        new LeaseDirectory("/srv/leases", false),
        List.of(),
        watchdogFire);
  }

  @Test
  void theCommandIsKilledBeforeTheWatchdogOfOthersWouldHaveFired() throws Exception {
    assertThat(options(60, Map.of()).grace()).isEqualTo(40);
    assertThat(options(120, Map.of()).watchdogFire()).isEqualTo(120);
    assertThat(options(120, Map.of("grace", List.of("110"))).grace()).isEqualTo(110);
    assertThat(options(30, Map.of()).grace()).isEqualTo(20);
    assertThat(options(5, Map.of()).grace()).isEqualTo(0);
    assertThatThrownBy(() -> options(30, Map.of("grace", List.of("21"))))
        .isInstanceOf(UsageException.class);
  }

  /** A daemon kills the run after 30 s. */
  @Test
  void aRunKillsItsCommandBeforeItIsKilledItself() throws Exception {
    assertThat(options(60, Map.of()).graceWhenLost(false)).isEqualTo(30);
    assertThat(options(60, Map.of()).graceWhenLost(true)).isEqualTo(15);
  }

  @Test
  void timesMayHaveAUnit() throws Exception {
    assertThat(options(60, Map.of("wait", List.of("300"))).patience())
        .isEqualTo(options(60, Map.of("wait", List.of("5m"))).patience())
        .isEqualTo(Duration.ofMinutes(5));
    assertThat(options(60, Map.of("wait", List.of("2d"))).patience()).isEqualTo(Duration.ofDays(2));
    assertThat(options(60, Map.of("wait", List.of("0s"))).patience()).isZero();
    assertThat(options(60, Map.of("io-timeout", List.of("1m"))).ioTimeout()).isEqualTo(60);
    for (String wrong : List.of("5x", "m", "-5", "1.5m", "", "5 m", "99999d")) {
      assertThatThrownBy(() -> options(60, Map.of("wait", List.of(wrong))))
          .as(wrong)
          .isInstanceOf(UsageException.class);
    }
  }

  /** A run says which of its options the daemon has no use for. */
  @Test
  void optionsAboutTheJoinAreKnownByName() throws Exception {
    assertThat(options(60, Map.of("host-id", List.of("auto"))).joinOptions()).isEmpty();
    Map<String, List<String>> given =
        Map.of("host-id", List.of("7"), "io-timeout", List.of("5"), "no-watchdog", List.of(""));
    assertThat(options(60, given).joinOptions())
        .containsExactly("--host-id", "--io-timeout", "--no-watchdog");
  }
}
