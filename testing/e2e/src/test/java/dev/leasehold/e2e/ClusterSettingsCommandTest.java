// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** {@code leasehold settings} with real daemons. */
@Execution(ExecutionMode.CONCURRENT)
@Slow
class ClusterSettingsCommandTest {
  private static final String MIGRATING =
      """
      <domstatus state='running' reason='booted' pid='%d'><job type='none' async='migration out'/>
      <domain><uuid>00000000-0000-4000-8000-000000000001</uuid><devices/></domain></domstatus>
      """;

  @Test
  void aSettingReachesAnotherHostAtItsRestartAndOutlivesItsRecord() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Sandbox other = box.otherMachine("two");
      GuestHost one = GuestHost.of(box, "host_name = \"one\"");
      GuestHost two = GuestHost.of(other, "host_name = \"two\"");
      one.daemon();
      Cli daemon = two.daemon();
      String config = one.configuration().toString();
      String[] show = {"settings", "--config", config};
      box.pollUntil(out -> out.matches("(?s).*\ntwo .* 300 .*"), show);

      Cli retired = box.start("settings", "--config", config, "lease_identity", "device");
      assertThat(retired.expect(0).out()).contains("no longer needed");
      Cli change = box.start("settings", "--config", config, "reboot_wait", "77");
      assertThat(change.expect(0).out()).containsPattern("not in effect yet on .*two");
      other.pollUntil(
          out -> out.matches("(?s).*reboot_wait has changed.*systemd.*"),
          "status",
          "--lease-dir",
          box.leases().toString());
      daemon.signal("TERM");
      daemon.code();
      two.daemon();
      assertThat(box.pollUntil(out -> out.matches("(?s).*\ntwo .* 77 .*"), show))
          .containsPattern("one .* 300 ");

      Path record = box.leases().resolve(".leasehold/settings");
      Files.delete(record);
      box.pollUntil(out -> out.lines().anyMatch(it -> it.matches(".cluster.* 77 .*")), show);
    }
  }

  /** The test plays systemd: it starts the next daemon when one has exited. */
  @Test
  void aDaemonRestartsItselfForANewWatchdogTimeoutAndKeepsItsGuest() throws Exception {
    try (Sandbox box = Sandbox.create(5)) {
      GuestHost host =
          GuestHost.of(box, "host_name = \"one\"", "io_timeout = 5", "watchdog_fire_timeout = 60");
      List<String> bySystemd = List.of("env", "NOTIFY_SOCKET=" + box.newFile("notify"));
      Cli first = host.daemonOf(bySystemd);
      Process guest = host.process();
      assertThat(host.start("web", guest, box.disk("web.raw"))).isEmpty();
      Records records = RecordDirectory.onStorage(box.leases().resolve(".leasehold"), 4096);
      String config = host.configuration().toString();

      Path migration = Files.createDirectories(box.libvirt().resolve("running")).resolve("db.xml");
      Files.writeString(migration, MIGRATING.formatted(host.process().pid()));
      Cli shorten = box.start("settings", "--config", config, "watchdog_fire_timeout", "15");
      String[] status = {"status", "--lease-dir", box.leases().toString()};
      box.pollUntil(out -> out.matches("(?s).*because\\s+guest\\s+db\\s.*migrated.*"), status);
      Files.delete(migration);
      first.awaitErr("exiting for a restart").expect(0);
      assertThat(HostRecord.readAll(records).getFirst().fireTimeout()).isEqualTo(60);
      Cli second = host.daemonOf(bySystemd);
      assertThat(shorten.expect(0).out()).contains("It is in effect on one.");
      assertThat(HostRecord.readAll(records).getFirst().fireTimeout()).isEqualTo(15);

      // No setting has the longer timeout, so only the daemon's own pledge can publish it.
      Cli lengthen = box.start("settings", "--config", config, "watchdog_fire_timeout", "unset");
      second.expect(0);
      assertThat(HostRecord.readAll(records).getFirst().fireTimeout()).isEqualTo(60);
      host.daemonOf(bySystemd);
      assertThat(lengthen.expect(0).out()).doesNotContain("not in effect");
      assertThat(host.start("other", host.process(), box.directory().resolve("web.raw")))
          .contains("in use");
      assertThat(guest.isAlive()).isTrue();
    }
  }

  @Test
  void haIsSwitchedOnOnlyByASealedSettingOnAHostThatHasTheKey() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      List<String> onHost = withFiles(box, "host", GuestHost.of(box));
      Sandbox other = box.otherMachine("two");
      List<String> onOther = withFiles(other, "other", GuestHost.of(other));
      Cli daemon = box.start(onHost, List.of("daemon")).awaitErr("ready");
      Path records = box.leases().resolve(".leasehold");
      Path state = Path.of(box.environment().get("LEASEHOLD_STATE_DIR"));
      Records memory = RecordDirectory.readableByAll(state.resolve(ClusterSettings.MEMORY));
      Supplier<ClusterSettings> copy = () -> ClusterSettings.remembered(memory, "" + box.leases());
      daemon.await("the host's record", () -> Files.isDirectory(records));

      // Somebody who can write to the storage forges the settings.
      new ClusterSettings(Map.of(Key.RESTART_GUESTS, "all", Key.REBOOT_WAIT, "300"))
          .write(RecordDirectory.onStorage(records, 4096));
      daemon.await("the copy", () -> !copy.get().values().isEmpty());
      assertThat(copy.get().values()).containsOnlyKeys(Key.REBOOT_WAIT);
      assertThat(box.start(onHost, List.of("ha", "on")).awaitErr("needs a cluster").code())
          .isEqualTo(78);

      ClusterKey key = ClusterKey.generate();
      key.write(box.directory().resolve("other/cluster.key"));
      other.start(onOther, List.of("settings", "restart_guests", "unset")).awaitErr("ha off");
      other.start(onOther, List.of("ha", "on")).expect(0);
      assertThat(box.start(onHost, List.of("key", "import")).input(key.text()).expect(0).out())
          .contains("This host has the cluster key", "leasehold setup --cluster");
      daemon.await("HA in the copy", () -> copy.get().values().containsKey(Key.RESTART_GUESTS));
    }
  }

  /** The start of a command line for a host whose configuration and key lie in a new directory. */
  private static List<String> withFiles(Sandbox box, String name, GuestHost host)
      throws IOException {
    Path directory = Files.createDirectory(box.directory().resolve(name));
    Path file = Files.copy(host.configuration(), directory.resolve("leasehold.conf"));
    return List.of("env", "LEASEHOLD_CONF=" + file);
  }
}
