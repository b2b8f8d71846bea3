// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.daemon.config.DaemonOption;
import dev.leasehold.daemon.config.DaemonOptions;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The keys of leasehold.conf that are about the daemon as a whole have their effect. */
class LeaseOptionsTest {
  private static DaemonOptions options(String leasehold) throws Exception {
    return options(leasehold, new DaemonOptions.Builder());
  }

  private static DaemonOptions options(String leasehold, DaemonOptions.Builder sanlockConf)
      throws Exception {
    LeaseOptions.apply(files(leasehold), sanlockConf);
    return sanlockConf.build();
  }

  private static ConfigFiles files(String text) throws ConfException {
    return ConfigFiles.of(
        ConfFile.parse("l.conf", text.getBytes(StandardCharsets.UTF_8)), ConfFile.empty("q.conf"));
  }

  private static DaemonOptions.Builder sanlockConf() {
    DaemonOptions.Builder builder = new DaemonOptions.Builder();
    builder.put(DaemonOption.WATCHDOG_FIRE_TIMEOUT, 30);
    builder.put(DaemonOption.KILL_GRACE_SECONDS, 12);
    builder.put(DaemonOption.OUR_HOST_NAME, "of-sanlock-conf");
    return builder;
  }

  @Test
  void aKeyThatIsNotSetLeavesWhatSanlockConfSays() throws Exception {
    DaemonOptions options = options("", sanlockConf());
    assertThat(options.watchdogFireTimeout()).isEqualTo(30);
    assertThat(options.grace(options.watchdogFireTimeout())).isEqualTo(12);
    assertThat(options.text(DaemonOption.OUR_HOST_NAME)).hasValue("of-sanlock-conf");
    assertThat(options.useWatchdog()).isTrue();
  }

  @Test
  void timesAndNameThatAreSetCount() throws Exception {
    DaemonOptions options =
        options(
            "watchdog_fire_timeout = 120\ngrace_period = 100\nhost_name = \"kvm3\"\n",
            sanlockConf());
    assertThat(options.watchdogFireTimeout()).isEqualTo(120);
    assertThat(options.grace(options.watchdogFireTimeout()))
        .as("more than sanlock.conf could say")
        .isEqualTo(100);
    assertThat(options.text(DaemonOption.OUR_HOST_NAME)).hasValue("kvm3");
  }

  @Test
  void watchdogs() throws Exception {
    String device = "watchdog_device = \"/dev/w1\"\n";
    DaemonOptions auto = options(device);
    assertThat(auto.useWatchdog()).isTrue();
    assertThat(auto.is(DaemonOption.AUTO_WATCHDOG)).isTrue();
    assertThat(auto.text(DaemonOption.WATCHDOG_DEVICE)).hasValue("/dev/w1");
    assertThat(options("watchdog = \"none\"\n").useWatchdog()).isFalse();
    DaemonOptions.Builder named = new DaemonOptions.Builder();
    named.put(DaemonOption.WATCHDOG_DEVICE, "/dev/other");
    assertThat(options(device, named).is(DaemonOption.AUTO_WATCHDOG))
        .as("sanlock.conf names one")
        .isFalse();
    DaemonOptions.Builder other = new DaemonOptions.Builder();
    other.put(DaemonOption.WATCHDOG_OFF, "use_watchdog = 0");
    other.put(DaemonOption.WATCHDOG_DEVICE, "/dev/other");
    DaemonOptions wdmd = options("watchdog = \"wdmd\"\n", other);
    assertThat(wdmd.useWatchdog()).isTrue();
    assertThat(wdmd.text(DaemonOption.WATCHDOG_DEVICE)).isEmpty();
    DaemonOptions.Builder without = new DaemonOptions.Builder();
    without.put(DaemonOption.WATCHDOG_OFF, "use_watchdog = 0");
    DaemonOptions own = options("watchdog = \"device\"\n" + device, without);
    assertThat(own.useWatchdog()).isTrue();
    assertThat(own.text(DaemonOption.WATCHDOG_DEVICE)).hasValue("/dev/w1");
  }

  @Test
  void theSanlockSocketHasItsName() throws Exception {
    assertThat(files("sanlock_socket = \"/srv/x/sanlock.sock\"\n").config().sanlockSocket())
        .hasValue("/srv/x/sanlock.sock");
    assertThat(files("sanlock_socket = \"\"\n").config().sanlockSocket()).isEmpty();
    assertThatThrownBy(() -> files("sanlock_socket = \"/srv/x/mine.sock\"\n"))
        .isInstanceOf(ConfException.class)
        .hasMessageContaining("l.conf:1")
        .hasMessageContaining("ends in /sanlock.sock");
  }

  /** After fast failover was switched off, a daemon that takes over guests keeps its 15 s. */
  @Test
  void hostsThatPublishNoFireTimeoutHaveThatOfTheFilesAndAMinuteAtLeast(@TempDir Path state)
      throws Exception {
    DaemonOption unpublished = DaemonOption.UNPUBLISHED_FIRE_TIMEOUT;
    assertThat(options("", sanlockConf()).number(unpublished)).isEqualTo(60);
    assertThat(options("watchdog_fire_timeout = 4\n").number(unpublished)).isEqualTo(60);
    assertThat(sanlockConf().build().number(unpublished))
        .as("without leasehold.conf")
        .isEqualTo(60);
    assertThat(options("watchdog_fire_timeout = 15\nisolation_tolerance = 5\n").number(unpublished))
        .isEqualTo(60);

    ConfigFiles files = files("watchdog_fire_timeout = 120\n");
    Records memory = RecordDirectory.readableByAll(state);
    new ClusterSettings(Map.of(Key.WATCHDOG_FIRE_TIMEOUT, "15"))
        .remember(memory, files.config().diskLeaseDir());
    DaemonOptions.Builder builder = sanlockConf();
    LeaseOptions.apply(files.withClusterSettings(memory), builder);
    DaemonOptions options = builder.build();
    assertThat(options.watchdogFireTimeout()).isEqualTo(15);
    assertThat(options.number(unpublished)).isEqualTo(120);
  }
}
