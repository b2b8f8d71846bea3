// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.console.args.CommandLines;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.LeaseDirectory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RunOptionsTest {
  static RunOptions parse(String directory, int watchdogFire, List<String> args)
      throws UsageException {
    RunCommand command = new RunCommand(List::of);
    CommandLines.parse(command, args);
    return command.options(new LeaseDirectory(directory, false), List.of(), watchdogFire);
  }

  private static RunOptions options(int watchdogFire, String... given) throws UsageException {
    return parse(
        "/srv/leases",
        watchdogFire,
        Stream.concat(Stream.of(given), Stream.of("--", "true")).toList());
  }

  @Test
  void disksAndTheCommandArriveUnchanged(@TempDir Path directory) throws Exception {
    String atFile = "@" + Files.writeString(directory.resolve("words"), "other");
    for (String odd :
        List.of(atFile, "@@a", "${sys:user.home}", "$$", "%n", "\"a b\"", "a,b=c", " ")) {
      List<String> tokens = List.of(odd, "--help", "--", "--quiet", "", "-h", odd);
      RunCommand run = new RunCommand(List::of);
      List<String> args =
          Stream.concat(
                  Stream.of("--disk", odd, "--disk=" + odd, "--lease-dir", odd, "--"),
                  tokens.stream())
              .toList();
      assertThat(CommandLines.parse(run, args).isUsageHelpRequested()).isFalse();
      assertThat(run.disks).containsExactly(odd, odd);
      assertThat(run.leaseDir).contains(odd);
      assertThat(run.command).isEqualTo(tokens);
      assertThat(run.quiet).isFalse();
    }
  }

  @Test
  void theCommandIsKilledBeforeTheWatchdogOfOthersWouldHaveFired() throws Exception {
    assertThat(options(60).grace()).isEqualTo(40);
    assertThat(options(120).watchdogFire()).isEqualTo(120);
    assertThat(options(120, "--grace", "110").grace()).isEqualTo(110);
    assertThat(options(30).grace()).isEqualTo(20);
    assertThat(options(5).grace()).isEqualTo(0);
    assertThatThrownBy(() -> options(30, "--grace", "21")).isInstanceOf(UsageException.class);
  }

  /** A daemon kills the run after 30 s. */
  @Test
  void aRunKillsItsCommandBeforeItIsKilledItself() throws Exception {
    assertThat(options(60).graceWhenLost(false)).isEqualTo(30);
    assertThat(options(60).graceWhenLost(true)).isEqualTo(15);
  }

  @Test
  void timesMayHaveAUnit() throws Exception {
    assertThat(options(60, "--wait", "300").maxWait())
        .isEqualTo(options(60, "--wait", "5m").maxWait())
        .isEqualTo(Duration.ofMinutes(5));
    assertThat(options(60, "--wait", "2d").maxWait()).isEqualTo(Duration.ofDays(2));
    assertThat(options(60, "--wait", "1.5 m").maxWait()).isEqualTo(Duration.ofSeconds(90));
    assertThat(options(60, "--wait", "0s").maxWait()).isZero();
    assertThat(options(60, "--io-timeout", "1m").ioTimeout()).isEqualTo(60);
    for (String wrong : List.of("5x", "m", "-5", "1.5s", "1.500m", "", "99999d")) {
      assertThatThrownBy(() -> options(60, "--wait", wrong))
          .as(wrong)
          .isInstanceOf(UsageException.class);
    }
  }

  /** A run says which of its options the daemon has no use for. */
  @Test
  void optionsAboutTheJoinAreKnownByName() throws Exception {
    assertThat(options(60, "--host-id", "auto").joinOptions()).isEmpty();
    assertThat(options(60, "--host-id", "7", "--io-timeout", "5", "--no-watchdog").joinOptions())
        .containsExactly("--host-id", "--io-timeout", "--no-watchdog");
  }
}
