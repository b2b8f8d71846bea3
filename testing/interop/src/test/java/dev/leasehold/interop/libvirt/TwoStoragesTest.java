// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static dev.leasehold.interop.libvirt.LibvirtLab.eventually;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.interop.Programs;
import dev.leasehold.testkit.NeedsRoot;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Two hosts with real guests, and a store on each of two storages; one fails for good. */
@NeedsRoot
class TwoStoragesTest {
  private static final Duration LONG = Duration.ofMinutes(5);
  private static final List<String> HOSTS = List.of("a", "b");

  private LibvirtLab lab;
  private String far;

  @BeforeEach
  void up() throws Exception {
    LibvirtLab.require();
    Programs.needFuse();
    lab = LibvirtLab.up(Map.of("CONF_LINES", "watchdog_fire_timeout = 5\ngrace_period = 2"));
    Path backing =
        Files.createDirectories(lab.leases().resolveSibling("backing/leases")).getParent();
    far = Files.createDirectory(lab.leases().resolveSibling("far")).toString();
    String mount = LibvirtLab.faultFs() + " " + backing + " " + far + " allow_other";
    for (String host : HOSTS) {
      lab.on(host, "sh", "-c", "setsid " + mount + " </dev/null >/dev/null 2>&1 &").succeeded();
      eventually(
          "it is mounted", LONG, () -> lab.on(host, "test", "-e", far + "/.fault").code() == 0);
    }
  }

  @AfterEach
  void down() {
    if (lab != null) {
      storage("ok");
      lab.close();
    }
  }

  private void storage(String how) {
    String each = "for kind in read write open stat; do echo $kind %s >%s/.fault; done";
    HOSTS.forEach(host -> lab.on(host, "sh", "-c", each.formatted(how, far)));
  }

  private String farDisk(String name) {
    lab.on("a", "truncate", "-s", "1M", far + "/" + name).succeeded();
    lab.on("a", "chmod", "666", far + "/" + name).succeeded();
    return far + "/" + name;
  }

  @Test
  void guestsOfTheOtherStorageRunOn() throws Exception {
    lab.explained(this::play);
  }

  private void play() {
    String store = far + "/leases";
    String near = lab.disk("near.raw");
    String moves = farDisk("moves.raw");
    lab.define("a", "near", near);
    lab.define("a", "moves", moves);
    lab.define("a", "both", lab.disk("both.raw"), farDisk("both.raw"));
    lab.start("a", "near").succeeded();
    lab.start("a", "moves").succeeded();

    lab.leasehold("a", "stores", "add", "--accept", "shared", store).succeeded();
    assertThat(lab.query("b", "stores").output()).endsWith("\n" + store + "\n");
    HOSTS.forEach(host -> lab.awaitLog(host, "has joined " + store));
    lab.start("a", "both").succeeded();
    lab.destroy("a", "moves"); // its lease moves to the new store at its next start
    lab.startSoon("a", "moves");
    lab.run("migrate", "a", "moves").succeeded();

    assertThat(lab.query("a", "who", "--no-wait", moves).output()).contains("on host labb");
    String status = lab.query("b", "status", "--no-wait").output();
    assertThat(status.substring(status.indexOf("additional store")))
        .contains(moves)
        .doesNotContain(near);
    assertThat(status).contains("protected").doesNotContain("damaged");
    assertThat(lab.query("a", "who", moves).succeeded().output()).contains("on host labb");
    assertThat(lab.query("b", "who", "both").succeeded().output().lines()).hasSize(2);
    assertThat(lab.query("b", "why", "both").output()).startsWith("guest both runs");
    // Of FUSE nobody can say whether hosts share it.
    String unknown = "which does not tell whether other hosts see it";
    assertThat(lab.query("a", "check").output().replaceAll("\\s+", " "))
        .contains(store + ": the lockspace is sound", unknown);
    assertThat(
            lab.leasehold(
                    "a", "verify-storage", "--json", "--seconds", "1", "--io-timeout", "2", far)
                .output())
        .contains(unknown);
    assertThat(lab.leasehold("a", "cleanup", "--older-than", "0").succeeded().output())
        .contains(store + ": Removed 0 leases, 0 MiB, 2 in use");

    // All or none: the lease that it got first is free again.
    String spare = lab.disk("spare.raw");
    lab.define("a", "greedy", spare, moves);
    assertThat(lab.start("a", "greedy").failed().output()).contains("is in use by guest moves");
    lab.define("b", "spare", spare);
    lab.startSoon("b", "spare");

    // What sanlock says, which knows the primary store alone.
    String lease = LeaseName.ofPath(moves);
    String resource = "__LIBVIRT__DISKS__:" + lease + ":" + lab.leases().resolve(lease) + ":0";
    assertThat(
            lab.on(
                    "a",
                    "/usr/sbin/sanlock",
                    "direct",
                    "acquire",
                    "-i",
                    "9",
                    "-g",
                    "1",
                    "-r",
                    resource)
                .output())
        .contains("acquire done -226");

    storage("hang");
    // The guests cannot end while their file system hangs.
    lab.awaitLog("a", "guest both is killed");
    lab.awaitLog("b", "guest moves is killed");
    assertThat(lab.leasehold("a", "status", "--no-wait").failed().output())
        .contains("(in " + store + " only)", near);
    assertThat(lab.state("a", "near")).isEqualTo("running");
    assertThat(lab.state("b", "spare")).isEqualTo("running");
    lab.run("migrate", "a", "near").succeeded();
  }
}
