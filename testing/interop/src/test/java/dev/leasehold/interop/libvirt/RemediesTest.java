// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/**
 * An administrator types what Leasehold's messages advise, in the worst state in which they advise
 * it (docs/internals/remedies.md). The commands are cut out of those messages.
 */
@NeedsRoot
@Slow
class RemediesTest {
  private HaCluster cluster;
  private LibvirtLab lab;

  @Test
  void followingTheAdviceLosesNoData() throws Exception {
    try (HaCluster hosts = HaCluster.up("a", "b")) {
      cluster = hosts;
      lab = hosts.lab();
      lab.explained(() -> {
        hosts.startOnA("linked", "snap", "lost");
        hosts.awaitState("linked", "running");
        aRunningGuestIsDefinedElsewhereThroughALink();
        aDefinitionIsOlderThanASnapshot();
        aGuestWithoutHaIsStartedWhereItIsNotDefined();
      });
    }
  }

  /** The guest's record refuses the start before the leases do, and knows the remedy. */
  private void aRunningGuestIsDefinedElsewhereThroughALink() {
    String disk = lab.disk("linked.raw");
    lab.sh("b", "ln -s %s /run/linked.raw".formatted(disk));
    define("b", lab.sh("a", "virsh dumpxml --inactive linked").replace(disk, "/run/linked.raw"));

    String refusal = lab.start("b", "linked").failed().output();
    assertThat(refusal).contains("is the same as " + disk).doesNotContain("--forget");
    assertThat(type("b", "leasehold guests linked --forget").failed().output())
        .contains("it runs on host laba");
    assertThat(type("b", "leasehold guests linked --firmware local").failed().output())
        .contains("it runs on host laba");
    assertThat(type("b", "leasehold stores forget").failed().output()).contains("/run/linked.raw");
    lab.start("b", "linked").failed();

    String xml = lab.sh("b", "virsh dumpxml linked");
    define("b", xml.replace(">linked<", ">other<").replaceFirst("<uuid>.*</uuid>", ""));
    assertThat(lab.start("b", "other").failed().output()).contains("is the same as " + disk);
    assertThat(type("b", "leasehold why other").failed().output()).contains("linked");

    type("b", command(refusal, "leasehold guests linked --xml [|] virsh define \\S+")).succeeded();
    assertThat(lab.start("b", "linked").failed().output()).contains(InUse.byGuest("linked"));
    assertThat(cluster.processes("linked")).containsExactly("a");
  }

  private void aDefinitionIsOlderThanASnapshot() {
    String overlay = lab.disk("snap.raw") + ".overlay";
    String older = lab.sh("a", "virsh dumpxml --inactive snap");
    snapshot("snap", overlay);
    define("b", older); // It would be put aside if the guest ran for another half minute.
    assertThat(lab.start("b", "snap").failed().output())
        .as("nothing is to be given up while the guest runs")
        .contains("OLDER than its data")
        .doesNotContain("--forget", "mv ");

    lab.destroy("a", "snap");
    cluster.awaitState("snap", "stopped");
    String digest = lab.sh("b", "md5sum <" + overlay);
    String outdated = lab.start("b", "snap").failed().output();
    assertThat(outdated).contains(overlay, "give up all data");
    assertThat(type("b", command(outdated, "leasehold guests snap --forget")).succeeded().output())
        .contains("last used " + overlay);

    String endangered = lab.start("b", "snap").failed().output();
    assertThat(endangered).contains("To discard all that the guest has written");
    type("b", command(endangered, "mv -n \\S+ \\S+")).succeeded();
    lab.startSoon("b", "snap");
    assertThat(lab.sh("b", "md5sum <" + overlay + ".discarded")).isEqualTo(digest);
  }

  private void aGuestWithoutHaIsStartedWhereItIsNotDefined() {
    lab.leasehold("a", "ha", "lost", "off").succeeded();
    cluster.awaitReport(
        "a",
        "HA off",
        report -> HaCluster.guest(report, "lost").path("ha").asString().equals("off"));
    cluster.kill("KILL", "lost");
    cluster.awaitState("lost", "failed");

    String advice = HaCluster.guest(cluster.report("b"), "lost").path("cause").asString();
    type("b", command(advice, "leasehold start lost")).succeeded();
    assertThat(cluster.processes("lost")).as("it starts on its last host").containsExactly("a");

    cluster.awaitState("lost", "running");
    cluster.kill("KILL", "lost");
    cluster.awaitState("lost", "failed");
    lab.leasehold("a", "start", "lost", "labb").succeeded();
    assertThat(cluster.processes("lost")).containsExactly("b");

    lab.leasehold("a", "stop", "--force", "lost").succeeded();
    assertThat(cluster.processes("lost")).isEmpty();
    lab.leasehold("b", "start", "lost", "laba").succeeded();
    assertThat(cluster.processes("lost")).containsExactly("a");
  }

  /** Gives a guest on host a an overlay, and waits until host b reads that in its record. */
  private void snapshot(String guest, String overlay) {
    lab.sh(
        "a",
        "virsh snapshot-create-as %s --disk-only --no-metadata --diskspec hda,file=%s"
            .formatted(guest, overlay));
    cluster.await(
        "b",
        "the record of the snapshot",
        () -> lab.leasehold("b", "guests", guest, "--xml").output().contains(overlay));
  }

  private void define(String host, String xml) {
    lab.sh(host, "virsh define /dev/stdin <<'END'\n" + xml + "\nEND");
  }

  private static String command(String message, String pattern) {
    Matcher found = Pattern.compile(pattern).matcher(message);
    assertThat(found.find()).as("%s in: %s", pattern, message).isTrue();
    return found.group();
  }

  private LibvirtLab.Result type(String host, String command) {
    return lab.on(host, "sh", "-c", command.replaceFirst("^leasehold ", lab.leasehold() + " "));
  }
}
