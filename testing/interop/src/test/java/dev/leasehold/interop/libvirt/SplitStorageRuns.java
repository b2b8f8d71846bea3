// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.interop.Programs;
import dev.leasehold.testkit.NeedsRoot;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/**
 * The storage of two libvirt hosts splits while they reach each other
 * (docs/internals/split-storage.md). The store has sanlock's format.
 */
@NeedsRoot
class SplitStorageRuns {
  private static final String CONF =
      """
      restart_guests = "all"
      restart_reserve = 0
      io_timeout = 2
      watchdog_fire_timeout = 10
      grace_period = 2
      """;

  @Test
  void nothingIsStartedUntilTheOtherHostIsFenced() throws Exception {
    LibvirtLab.require();
    Programs.needFuse();
    Map<String, String> settings = Map.of("CONF_LINES", CONF, "LEASES_FS", LibvirtLab.faultFs());
    try (LibvirtLab lab = LibvirtLab.up(settings)) {
      lab.explained(() -> {
        split(lab);
        nothingIsStarted(lab);
        theAlarmOutlastsARestart(lab);
        theOtherHostIsFenced(lab);
      });
    }
  }

  private static void split(LibvirtLab lab) {
    lab.run("connect").succeeded();
    lab.shareNewKey();
    lab.define("a", "web", lab.disk("web.raw"));
    lab.define("b", "db", lab.disk("db.raw"));
    lab.start("a", "web").succeeded();
    // A split of faultfs still shares the names of new files, so one that is being created would
    // be empty on the other host.
    String countLeases = "ls " + LibvirtLab.LEASES + " | grep -cE '^[0-9a-f]{32}$'";
    lab.await(
        "a",
        "the leases of web's disk and claim",
        () -> lab.sh("a", countLeases).strip().equals("2"));
    for (String host : List.of("a", "b")) {
      lab.awaitEvent(host, "lockspace_joined");
      lab.sh(host, "echo split >" + LibvirtLab.LEASES + "/.fault");
    }
    lab.awaitEvent("a", "storage_split");
    lab.awaitEvent("b", "storage_split");
  }

  private static void nothingIsStarted(LibvirtLab lab) {
    assertAlarm(lab);
    assertThat(lab.start("b", "db").failed().output()).contains("has split");
    // At first the command is refused because the last heartbeat on the storage is recent.
    lab.await(
        "b",
        "the refusal to fence a host that answers",
        () ->
            lab.leasehold("b", "fenced", "--yes", "laba")
                .failed()
                .output()
                .contains("is alive: it answers over the network"));
    assertThat(lab.state("a", "web")).isEqualTo("running");
  }

  private static void assertAlarm(LibvirtLab lab) {
    assertThat(lab.query("b", "status").failed().output())
        .startsWith("NOT PROTECTED: STORAGE SPLIT: host laba")
        .doesNotContain("are free since", " protected  ");
  }

  private static void theAlarmOutlastsARestart(LibvirtLab lab) {
    lab.run("cut", "a").succeeded();
    lab.run("stop-svc", "b", "virtlockd", "KILL").succeeded();
    lab.run("start-svc", "b", "virtlockd").succeeded();
    lab.awaitEvent("b", "lockspace_resumed");
    assertAlarm(lab);
    assertThat(lab.start("b", "db").failed().output()).contains("has split");
  }

  private static void theOtherHostIsFenced(LibvirtLab lab) {
    lab.await(
        "b",
        "that laba is unresponsive for longer than a dead host",
        () ->
            lab.leasehold("b", "status", "--all")
                .output()
                .matches("(?s).*\n[0-9]+ [^\n]*\\b([3-9][0-9]|[0-9]{3}) s ago.*"));
    assertAlarm(lab);
    assertThat(lab.log("b")).doesNotContain("event=host_dead", "event=guest_restarted");
    lab.await("b", "the fencing", () -> lab.leasehold("b", "fenced", "--yes", "laba").code() == 0);
    lab.awaitEnd("b", "storage_split");
    lab.awaitEvent("b", "guest_restarted");
    lab.start("b", "db").succeeded();
  }
}
