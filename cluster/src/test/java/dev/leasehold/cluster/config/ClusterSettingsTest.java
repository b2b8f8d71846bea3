// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.Records;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.NullSource;
import org.junit.jupiter.params.provider.ValueSource;

class ClusterSettingsTest {
  @TempDir private Path state;

  private ConfigFiles files(String text) throws ConfException {
    ConfFile ours = ConfFile.parse("ours", text.getBytes(StandardCharsets.UTF_8));
    return ConfigFiles.of(ours, ConfFile.empty("theirs")).withClusterSettings(state);
  }

  private void remember(Key key, String value) throws Exception {
    ClusterSettings.NONE
        .with(key, Optional.of(value))
        .remember(RecordDirectory.readableByAll(state.resolve(ClusterSettings.MEMORY)), "/mnt/a");
  }

  @Test
  void theClusterCountsBeforeTheFileOfAHostThatBelongsToIt() throws Exception {
    remember(Key.WATCHDOG_FIRE_TIMEOUT, "30");
    String own = "\nwatchdog_fire_timeout = 90\ngrace_period = 50";

    ConfigFiles member = files("disk_lease_dir = '/mnt/a'" + own);
    assertThat(member.config().watchdogFireTimeout()).isEqualTo(30);
    assertThat(member.config().gracePeriod()).isEqualTo(30);
    assertThat(member.remarks().toString()).contains("ours:2: watchdog_fire_timeout is ignored");
    assertThat(files("disk_lease_dir = '/mnt/b'" + own).config().watchdogFireTimeout())
        .isEqualTo(90);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "-oQ@x",
        "a@b\n",
        "a@b\nBcc: c@d",
        "a@b,c@d",
        "a@b c@d",
        "|id@x",
        "/etc/x@y",
        "$(id)@x",
        "a'@b",
        "y"
      })
  void aMailAddressCarriesNothingElse(String text) {
    assertThatExceptionOfType(ConfException.class)
        .isThrownBy(() -> ClusterSettings.NONE.with(Key.NOTIFY_MAIL, Optional.of(text)));
  }

  @ParameterizedTest
  @NullSource
  @ValueSource(strings = {"10", "15", "30", "120"})
  void theEndOfAFastFailoverRestoresTheFormerWatchdogTimeout(@Nullable String former)
      throws Exception {
    Records store = RecordDirectory.onStorage(state, 4096);
    ClusterSettings before =
        ClusterSettings.NONE.with(Key.WATCHDOG_FIRE_TIMEOUT, Optional.ofNullable(former));
    assertThat(before.withIsolation(Optional.of("0")).fireTimeout())
        .isEqualTo(before.fireTimeout());

    before
        .withIsolation(Optional.of("5"))
        .withIsolation(Optional.of("5"))
        .with(Key.REBOOT_WAIT, Optional.of("10"))
        .write(store);
    ClusterSettings fast = ClusterSettings.read(store);

    assertThat(fast.fireTimeout()).hasValue(Math.min(15, before.fireTimeout().orElse(60)));
    assertThat(fast.withIsolation(Optional.of("0")).fireTimeout()).isEqualTo(before.fireTimeout());
  }

  @Test
  void aWatchdogTimeoutThatIsSetDuringAFastFailoverStays() throws Exception {
    ClusterSettings fast =
        ClusterSettings.NONE
            .with(Key.WATCHDOG_FIRE_TIMEOUT, Optional.of("120"))
            .withIsolation(Optional.of("5"))
            .with(Key.WATCHDOG_FIRE_TIMEOUT, Optional.of("30"));

    assertThat(fast.withIsolation(Optional.empty()).fireTimeout()).hasValue(30);
  }

  @Test
  void noHostCanOverrideTheClustersHighAvailability() throws Exception {
    remember(Key.RESTART_GUESTS, "all");
    String store = "disk_lease_dir = '/mnt/a'\n";

    assertThat(files(store + "restart_guests = 'none'").config().restarts().guests())
        .isEqualTo(RestartPolicy.Scope.ALL);
    assertThat(files(store + "restart_guests = 'chosen'").config().restarts().guests())
        .isEqualTo(RestartPolicy.Scope.ALL);
  }

  @Test
  void theOrderOfRestartsIsTheClustersIfItHasOneAndElseTheHostsOwn() throws Exception {
    String own = "disk_lease_dir = '/mnt/a'\nrestart_first = 'web'";
    remember(Key.REBOOT_WAIT, "10");
    assertThat(files(own).config().restarts().first()).containsExactly("web");
    remember(Key.RESTART_FIRST, "dns,  db*");
    assertThat(files(own).config().restarts().first()).containsExactly("dns", "db*");
    remember(Key.RESTART_FIRST, "101");
    assertThat(files(own).config().restarts().first()).containsExactly("101");
    assertThatThrownBy(() -> remember(Key.RESTART_FIRST, "a" + (char) 27))
        .hasMessageContaining("control characters");
  }

  @Test
  void theRecordHasOnlyFormsThatOlderHostsPassOnUnchanged() throws Exception {
    ClusterSettings settings =
        ClusterSettings.NONE
            .with(Key.REBOOT_WAIT, Optional.of("5m"))
            .with(Key.RESTART_FIRST, Optional.of("Windows Server 2022,db*"));

    assertThat(settings.fields().find("reboot_wait")).hasValue("300");
    assertThat(settings.fields().find("restart_first")).hasValue("Windows/Server/2022 db*");
    assertThat(ClusterSettings.of(settings.fields())).isEqualTo(settings);
    assertThat(ClusterSettings.of(new Fields().put("restart_first", "dns db*")).values())
        .containsEntry(Key.RESTART_FIRST, "dns db*");
  }

  /** A daemon restarts for as long as the value that it publishes is not the cluster's. */
  @ParameterizedTest
  @ValueSource(strings = {"", ",", "a b", "a b,", " a  b ,c", "a,b"})
  void aHostPublishesTheOrderOfRestartsAsTheClusterHasIt(String typed) throws Exception {
    remember(Key.RESTART_FIRST, typed);
    assertThat(ClusterSettings.allOf(files("disk_lease_dir = '/mnt/a'").config()).values())
        .containsAllEntriesOf(
            ClusterSettings.NONE.with(Key.RESTART_FIRST, Optional.of(typed)).values());
  }

  @Test
  void aSingleNameWithSpacesNeedsNoComma() throws Exception {
    RestartPolicy policy = files("restart_first = 'Windows Server 2022'").config().restarts();
    assertThat(policy.rank("Windows Server 2022")).isLessThan(policy.rank("Windows Server 2019"));
  }

  /** Whoever can write to the storage can choose the patterns. */
  @Test
  void aPatternWithManyStarsIsMatchedWithoutBacktracking() {
    List<String> first = List.of("*a".repeat(60) + "*b", "db", "d*b*1", "ab*ba");
    RestartPolicy policy = new RestartPolicy(RestartPolicy.Scope.ALL, first, 0);

    assertThat(
            Stream.of("a".repeat(200), "a".repeat(60) + "b", "db", "db1", "dxbx1", "aba", "abba"))
        .map(policy::rank)
        .containsExactly(4, 0, 1, 2, 2, 4, 3);
  }

  @Test
  void aValueThatItsKeyDoesNotTakeIsRefused() {
    assertThatThrownBy(() -> remember(Key.IO_TIMEOUT, "256"))
        .hasMessageContaining("io_timeout = 256");
    assertThatThrownBy(() -> remember(Key.RESTART_GUESTS, "name")).hasMessageContaining("expected");
  }
}
