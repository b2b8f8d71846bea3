// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Which hosts {@code before-upgrade} refuses, given the records that 0.4.0 writes. The scene {@code
 * upgrade} of the stock lab plays the refusal with the real packages.
 */
class BeforeUpgradeTest {
  private static final String LOCKSPACE = "__LEASEHOLD__0123456789abcdef0123456789abcdef";
  private static final String FAST = "/mnt/fast/leases";
  private static final String REMOVAL = "leasehold stores remove " + FAST + "\n";
  private static final Tool.Result ACCEPTED = new Tool.Result(0, "");

  @TempDir private Path directory;
  private Path store;
  private Path entry;
  private Path configuration;

  @BeforeEach
  void configure() throws IOException {
    store = directory.resolve("the leases");
    entry = Files.createDirectories(store.resolve(".leasehold")).resolve("store-" + LOCKSPACE);
    configuration = directory.resolve("leasehold.conf");
    Files.writeString(
        configuration, "#disk_lease_dir = [\"/old\"]\ndisk_lease_dir = \"" + store + "\" # NAS\n");
  }

  @Test
  void aHostWithOneStoreOrWithoutAConfigurationIsUpgraded() throws Exception {
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
    Files.delete(configuration);
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
  }

  @Test
  void theRefusalNamesTheWayOutAndItsDowntime() throws Exception {
    list(FAST, "IN_USE");
    remember(FAST);
    assertThat(refusal()).containsOnlyOnce(REMOVAL).contains("keep running", "downtime");
    assertThat(run("2")).as("under rpm").isEqualTo(run("upgrade"));
  }

  @Test
  void aFirstInstallationAndARollbackOfDpkgAreNotRefused() throws Exception {
    remember(FAST);
    assertThat(run("install")).isEqualTo(ACCEPTED);
    assertThat(run("1")).isEqualTo(ACCEPTED);
    assertThat(run("abort-upgrade")).isEqualTo(ACCEPTED);
  }

  @Test
  void aStoreThatAStoppedDaemonHasMissedCountsUntilItIsRemoved() throws Exception {
    remember();
    list(FAST, "IN_USE");
    assertThat(refusal()).contains(REMOVAL);
    list(FAST, "CLOSING");
    assertThat(refusal()).contains(REMOVAL);
    list(FAST, "REMOVED");
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
  }

  @Test
  void aRemovalThatAStoppedDaemonHasMissedCounts() throws Exception {
    remember(FAST);
    list(FAST, "REMOVED");
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
  }

  @Test
  void theStoreIsAlsoFoundInTheFileOfLibvirtsPlugin() throws Exception {
    Files.delete(configuration);
    Files.writeString(directory.resolve("qemu-sanlock.conf"), " disk_lease_dir='" + store + "'");
    list(FAST, "IN_USE");
    assertThat(refusal()).contains(REMOVAL);
  }

  @Test
  void whileTheStorageHangsTheCopyOfTheHostDecides() throws Exception {
    Tool.ok("mkfifo", entry.toString());
    remember(FAST);
    assertThat(refusal()).contains(REMOVAL);
  }

  @Test
  void aForgedPathCannotAddACommand() throws Exception {
    list("/a;$(reboot)\033", "IN_USE");
    assertThat(refusal()).contains("remove /a???reboot??\n");
  }

  @Test
  void aListInTheConfigurationIsRefused() throws Exception {
    Files.writeString(configuration, "disk_lease_dir = [\n'" + store + "', '" + FAST + "']\n");
    assertThat(refusal()).contains(configuration + " is a list", "keep only the first path");
  }

  @Test
  void aVersionBefore040IsRefused() throws Exception {
    assertThat(run("upgrade", "0.4.0~previous")).isEqualTo(ACCEPTED);
    assertThat(run("upgrade", "0.10.0")).isEqualTo(ACCEPTED);
    Tool.Result refused = run("upgrade", "0.3.0");
    assertThat(refused.code()).isEqualTo(1);
    assertThat(refused.out()).contains("has version 0.3.0", "0.4.0 on all hosts first");

    fakeProgram("rpm", "printf 0.3.0");
    assertThat(run("2")).as("under rpm").isEqualTo(refused);
  }

  @Test
  void anEarlierDaemonThatStillRunsIsRefused() throws Exception {
    fakeProgram("systemctl", "exit 0");
    Files.createFile(directory.resolve("leasehold.guard"));
    assertThat(refusal()).contains("the running daemon is older than 0.4.0");
    Files.createFile(directory.resolve("guard.sock"));
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
  }

  private void fakeProgram(String name, String script) throws Exception {
    Path program = Files.writeString(directory.resolve(name), "#!/bin/sh\n" + script + "\n");
    Tool.ok("chmod", "+x", program.toString());
  }

  private void list(String path, String stage) throws IOException {
    Fields fields =
        new Fields().put("path", path).put("primary", new UUID(1, 2)).put("stage", stage);
    Files.write(entry, new RecordKind("store", 1).encode(fields));
  }

  private void remember(String... paths) throws IOException {
    Fields fields = new Fields().put("primary", store);
    for (String path : paths) {
      fields.put("store", LOCKSPACE + " " + path);
    }
    Path copy = Files.createDirectories(directory.resolve("cluster")).resolve("stores");
    Files.write(copy, new RecordKind("stores", 1).encode(fields));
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
        "SANLOCK_RUN_DIR=" + directory,
        "LEASEHOLD_STATE_DIR=" + directory,
        "LEASEHOLD_CONF=" + configuration,
        "LEASEHOLD_LIBVIRT_DIR=" + directory,
        "timeout",
        "60",
        "sh",
        Tool.SOURCES.resolve(Control.BEFORE_UPGRADE).toString(),
        action,
        installed);
  }
}
