// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.naming.LeaseName;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Which hosts {@code before-upgrade} refuses. The scene {@code upgrade} of the stock lab plays a
 * refusal with the real packages.
 */
class BeforeUpgradeTest {
  private static final Tool.Result ACCEPTED = new Tool.Result(0, "");

  @TempDir private Path directory;
  private Path configuration;

  @BeforeEach
  void configure() throws Exception {
    configuration = directory.resolve("leasehold.conf");
    Files.writeString(configuration, "#max_hosts = 8\ndisk_lease_dir = \"" + directory + "\"\n");
    fakeProgram("dpkg-query", "printf 0.5.0~previous");
  }

  @Test
  void aHostWithoutAConfigurationIsUpgraded() throws Exception {
    Files.delete(configuration);
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
  }

  @Test
  void noFileInTheLeaseStoreBlocksAnUpgrade() throws Exception {
    Path records = Files.createDirectories(directory.resolve(".leasehold"));
    Files.writeString(records.resolve("store-__LEASEHOLD__.x"), "path=/mnt/share/anything\n");
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
  }

  @Test
  void aVersionBefore050IsRefused() throws Exception {
    fakeProgram("dpkg-query", "printf 0.40.0");
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
    fakeProgram("dpkg-query", "printf 0.4.0");
    String refusal = refusal();
    assertThat(refusal).contains("has version 0.4.0", "0.5.0 on all hosts first", "keep running");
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
  void theRefusalOfARemovedKeyGivesACommandThatRemovesOnlySuchKeys() throws Exception {
    String kept = Files.readString(configuration);
    Files.writeString(
        configuration, " max_hosts=8\n" + kept + "fast_failover = 1\nprotect_backing_files = 0\n");
    String refusal = refusal();
    assertThat(refusal).contains(configuration + " sets max_hosts,");

    Tool.ok("sh", "-c", refusal.substring(refusal.indexOf("sed -i")).lines().toList().getFirst());

    assertThat(configuration).hasContent(kept);
    assertThat(run("upgrade")).isEqualTo(ACCEPTED);
  }

  @Test
  void onlyTheLeaseElementThatStandsForNetworkDisksIsRefused() throws Exception {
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
        "LEASEHOLD_LIBVIRT_DIR=" + directory,
        "sh",
        Tool.SOURCES.resolve(Control.BEFORE_UPGRADE).toString(),
        action,
        installed);
  }
}
