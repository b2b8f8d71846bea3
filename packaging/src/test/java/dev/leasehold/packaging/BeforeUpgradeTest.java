// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.state.RecordDirectory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Which hosts {@code before-upgrade} refuses. */
class BeforeUpgradeTest {
  private static final Tool.Result ACCEPTED = new Tool.Result(0, "");

  @TempDir private Path directory;
  private Path configuration;

  @BeforeEach
  void configure() throws Exception {
    configuration = directory.resolve("leasehold.conf");
    Files.writeString(
        configuration, "#restart_guests = \"none\"\ndisk_lease_dir = \"" + directory + "\"\n");
    fakeProgram("dpkg-query", "printf 0.6.0~previous");
  }

  @Test
  void aHostWithoutAConfigurationIsUpgraded() throws Exception {
    Files.delete(configuration);
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
  }

  @Test
  void noFileInTheLeaseStoreBlocksAnUpgrade() throws Exception {
    optOut();
    Path records = Files.createDirectories(directory.resolve(".leasehold"));
    Files.writeString(records.resolve(ClusterSettings.RECORD), "restart_guests=all\n");
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
  }

  @Test
  void aVersionBefore050IsRefusedWithItsSteps() throws Exception {
    fakeProgram("dpkg-query", "printf 0.50.0");
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
    fakeProgram("dpkg-query", "printf 0.2.0");
    assertThat(refusal()).contains("install and start 0.3.0, then 0.4.0, then 0.5.0, as");
    fakeProgram("dpkg-query", "printf 0.4.0");
    String refusal = refusal();
    assertThat(refusal)
        .contains(
            "has version 0.4.0",
            "install and start 0.5.0, as",
            "build/previous-packages",
            "keep running");
    assertThat(run("install", "0.4.0").out()).as("after a removal").isEqualTo(refusal);

    fakeProgram("dpkg-query", "exit 1");
    fakeProgram("rpm", "printf 0.4.0");
    assertThat(run("2")).as("under rpm").isEqualTo(new Tool.Result(1, refusal));
  }

  @Test
  void aFirstInstallationAndARollbackOfDpkgAreNotRefused() throws Exception {
    fakeProgram("dpkg-query", "printf 0.4.0");
    assertThat(run("install")).isEqualTo(ACCEPTED);
    assertThat(run("1")).isEqualTo(ACCEPTED);
    assertThat(run("abort-upgrade", "0.4.0")).isEqualTo(ACCEPTED);
  }

  @Test
  void version050IsUpgradedWithTheChecksOfVersion060() throws Exception {
    fakeProgram("dpkg-query", "printf 0.5.0");
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
    setForCluster("all");
    optOut();
    assertThat(refusal()).contains(configuration + " no longer keeps");
  }

  @Test
  void onlyTheLeaseElementThatStandsForNetworkDisksIsRefused() throws Exception {
    fakeProgram("dpkg-query", "printf 0.5.0");
    UUID uuid = new UUID(1, 2);
    String guest = "<domain>\n  <uuid>" + uuid + "</uuid>\n<lease><key>%s</key></lease></domain>";
    Path defined = Files.createDirectories(directory.resolve("qemu")).resolve("web1.xml");
    Files.writeString(defined, guest.formatted("another"));
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);

    Files.writeString(defined, guest.formatted(LeaseName.ofPath("network:" + uuid)));
    assertThat(refusal()).contains("virsh edit web1");
    Files.move(defined, Files.createDirectories(directory.resolve("running")).resolve("web1.xml"));
    assertThat(refusal()).as("while it still runs with the element").contains("guest web1");
  }

  @ParameterizedTest
  @ValueSource(strings = {"all", "autostart", "chosen"})
  void aHostWhoseGuestsWouldGetHaIsRefusedUntilItsSettingIsRemoved(String scope) throws Exception {
    String kept = Files.readString(configuration);
    setForCluster(scope);
    optOut();
    assertThat(refusal()).contains(configuration + " no longer keeps", "leasehold ha GUEST off");

    runRemedy("sed -i");

    assertThat(configuration).content().isEqualToIgnoringNewLines(kept);
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
  }

  @Test
  void aHostWithAKeyIsRefusedOnlyIfItHasHadHaOrHasAnotherManager() throws Exception {
    Files.writeString(directory.resolve("cluster.key"), "secret");
    fakeProgram("systemctl", "exit 0");
    assertThat(refusal()).contains("VDSM", "put the key aside");
    fakeProgram("systemctl", "exit 1");
    optOut();
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
    Files.createFile(Files.createDirectory(directory.resolve("failover")).resolve("machine"));
    assertThat(refusal()).contains("leasehold settings restart_guests chosen");
    Files.delete(directory.resolve("failover/machine"));
    setForCluster("none");
    assertThat(refusal()).contains("leasehold settings restart_guests chosen");
  }

  @Test
  void aHostWithThePluginIsRefusedUntilItsKeyIsPutAside() throws Exception {
    usePluginWithKey();
    assertThat(refusal()).contains("sanlock plugin");

    runRemedy("mv ");

    assertThat(directory.resolve("cluster.key.replaced-by-none")).hasContent("secret");
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
  }

  @Test
  void aHostWithThePluginThatWouldBeAMemberWithoutItsKeyMustChangeItsDriver() throws Exception {
    usePluginWithKey();
    setForCluster("chosen");

    runRemedy("sed -i");

    assertThat(directory.resolve("qemu.conf")).content().endsWith("\nlock_manager = \"lockd\"\n");
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
  }

  @Test
  void aHostThatAlreadyHasTheTwoModesIsNotRefused() throws Exception {
    fakeProgram("dpkg-query", "printf 0.7.0");
    usePluginWithKey();
    setForCluster("all");
    optOut();
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
  }

  private void optOut() throws Exception {
    Files.writeString(configuration, " restart_guests='none'\n", StandardOpenOption.APPEND);
  }

  private void setForCluster(String scope) throws Exception {
    Path memory = Files.createDirectories(directory.resolve(ClusterSettings.MEMORY));
    new ClusterSettings(Map.of(Key.RESTART_GUESTS, scope))
        .remember(RecordDirectory.readableByAll(memory), directory.toString());
  }

  private void usePluginWithKey() throws Exception {
    Files.writeString(
        directory.resolve("qemu.conf"), "#lock_manager = \"lockd\"\nlock_manager = \"sanlock\"\n");
    Files.writeString(directory.resolve("cluster.key"), "secret");
  }

  /** Runs the command of the refusal that begins with these words. */
  private void runRemedy(String start) throws Exception {
    String refusal = refusal();
    Tool.ok("sh", "-c", refusal.substring(refusal.indexOf(start)).lines().toList().getFirst());
  }

  private void fakeProgram(String name, String script) throws Exception {
    Path program = Files.writeString(directory.resolve(name), "#!/bin/sh\n" + script + "\n");
    Tool.ok("chmod", "+x", program.toString());
  }

  private String refusal() throws Exception {
    Tool.Result result = run("upgrade");
    assertThat(result.code()).as(result.out()).isEqualTo(1);
    return result.out();
  }

  private Tool.Result run(String action) throws Exception {
    return run(action, "");
  }

  private Tool.Result run(String action, String installed) throws Exception {
    return Tool.run(
        "env",
        "PATH=" + directory + ":" + System.getenv("PATH"),
        "LEASEHOLD_CONF=" + configuration,
        "LEASEHOLD_STATE_DIR=" + directory,
        "LEASEHOLD_LIBVIRT_DIR=" + directory,
        "sh",
        Tool.SOURCES.resolve(Control.BEFORE_UPGRADE).toString(),
        action,
        installed);
  }
}
