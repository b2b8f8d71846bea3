// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class SanlockConfTest {
  @TempDir Path dir;

  private DaemonOptions read(String text) throws IOException, BadOptionException {
    DaemonOptions.Builder builder = new DaemonOptions.Builder();
    SanlockConf.read(Files.writeString(dir.resolve("conf"), text), builder);
    return builder.build();
  }

  private static List<String> shown(DaemonOptions options) {
    return options.shown(1, 2).entrySet().stream().map(Map.Entry::toString).toList();
  }

  @Test
  void aMissingFileLeavesTheDefaults() throws BadOptionException {
    DaemonOptions.Builder builder = new DaemonOptions.Builder();
    SanlockConf.read(dir.resolve("none"), builder);
    DaemonOptions options = builder.build();
    assertThat(options.useWatchdog()).isTrue();
    assertThat(grace(options)).isEqualTo(40);
    assertThat(String.join(" ", shown(options)))
        .isEqualTo(
            "use_watchdog=1 high_priority=0 mlock_level=1 quiet_fail=1 debug_renew=0"
                + " debug_clients=0 debug_cmds=0xfffffffffe06ffff renewal_history_size=180 gid=2"
                + " uid=1 sh_retries=8 max_sectors_kb_ignore=0 max_sectors_kb_align=0"
                + " max_sectors_kb_num=1024 max_worker_threads=8 write_init_io_timeout=60"
                + " use_aio=1 kill_grace_seconds=40");
  }

  @Test
  void aFileThatIsNamedMustBeThere() throws Exception {
    DaemonOptions.Builder builder = new DaemonOptions.Builder();
    assertThatThrownBy(() -> SanlockConf.readNamed(dir.resolve("none"), builder))
        .isInstanceOf(BadOptionException.class);
    Path file = Files.writeString(dir.resolve("conf"), "watchdog_fire_timeout = 90\n");
    SanlockConf.readNamed(file, builder);
    assertThat(builder.build().watchdogFireTimeout()).isEqualTo(90);
  }

  @Test
  void keysOfTheOriginalAreTaken() throws Exception {
    DaemonOptions options =
        read(
            """
            # use_watchdog = 1
            use_watchdog = 0 and more words
            our_host_name=kvm1
            uname\t= nobody
            renewal_read_extend_sec = 0
            max_sectors_kb = ignore
            kill_grace_seconds = 61
            debug_cmd = +status
            some_key_of_another_version = x
            no equals sign
            """);
    assertThat(options.useWatchdog()).isFalse();
    assertThat(options.text(DaemonOption.OUR_HOST_NAME)).contains("kvm1");
    assertThat(options.text(DaemonOption.UNAME)).contains("nobody");
    assertThat(options.number(DaemonOption.RENEWAL_READ_EXTEND_SEC)).isZero();
    assertThat(grace(options)).isEqualTo(40);
    assertThat(shown(options)).contains("max_sectors_kb_ignore=1");
  }

  @Test
  void theGracePeriodSuitsTheWatchdog() throws Exception {
    assertThat(grace(read("watchdog_fire_timeout = 30"))).isEqualTo(15);
    assertThat(grace(read("watchdog_fire_timeout = 10"))).isZero();
    assertThat(grace(read("watchdog_fire_timeout = 10\nkill_grace_seconds = 20"))).isEqualTo(10);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "use_watchdog = yes",
        "io_timeout = 0",
        "mlock_level = 3",
        "max_sectors_kb = 3",
        "watchdog_fire_timeout =",
        "sh_retries = 99999999999"
      })
  void whatCannotBeUsedIsRefusedWithItsPlace(String line) {
    assertThatThrownBy(() -> read("\n" + line))
        .isInstanceOf(BadOptionException.class)
        .hasMessageContaining("conf line 2: " + line.substring(0, line.indexOf(' ')));
  }

  private static int grace(DaemonOptions options) {
    return options.grace(options.watchdogFireTimeout());
  }
}
