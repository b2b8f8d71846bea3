// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.libvirt.client.Virsh;
import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/**
 * A guest's definition moves with the guest, and neither a removed file nor a hotplug lets a second
 * guest keep writing to its disks (decision 0100). One guest goes through all scenes, with real
 * libvirt.
 */
@NeedsRoot
@Slow
class OneHostPerGuestTest {
  private static final String CONF =
      "restart_guests = 'all'\nrestart_reserve = 0\nio_timeout = 5\n";
  private static final String IMAGE = LibvirtLab.IMAGES + "/web.qcow2";
  private static final String SPARE = LibvirtLab.IMAGES + "/spare.qcow2";
  private static final String CLONE = LibvirtLab.IMAGES + "/clone.qcow2";
  private static final String VOLUME =
      "<disk type='volume'><driver type='qcow2' cache='none'/><source pool='default'"
          + " volume='web.qcow2'/><target dev='vda'/></disk>";

  private static final String PLAYBOOKS = "/var/lib/libvirt/playbooks";
  private static final String NO_ANSWER = "\"failed_when_result\": true";
  private static final String TEMPLATE =
      """
      <domain type='qemu'><name>{{ guest }}</name><memory unit='MiB'>16</memory>
        <os><type arch='x86_64' machine='pc'>hvm</type></os>
        <devices><emulator>/var/lib/libvirt/qemu-lab</emulator>
          <disk type='file'><driver type='raw' cache='none'/><source file='{{ disk }}'/><target dev='vda'/></disk>
          <controller type='usb' model='none'/><memballoon model='none'/>
        </devices>
      </domain>
      """;

  private HaCluster cluster;
  private LibvirtLab lab;

  @Test
  void aGuestHasOneDefinitionAndItsDisksHaveOneWriter() throws Exception {
    LibvirtLab.require("qemu-nbd");
    Needs.file("/usr/bin/ansible-playbook", "ansible-core");
    try (LibvirtLab hosts = LibvirtLab.up(Map.of("CONF_LINES", CONF))) {
      lab = hosts;
      cluster = new HaCluster(lab, List.of("a", "b"));
      lab.explained(() -> {
        libvirtJudgesHardwareAndDefinesNothing();
        thePlaybookCreatesNothingWithoutAnAnswer();
        startTheGuestOnANewVolume();
        defineAGuestThatNeverRuns();
        itsLeaseFileIsRemoved();
        itsImageIsRenamed();
        theGuestThatNeverRanIsFetched();
        itMigratesWithItsDefinition();
        itIsStoppedAndFetched();
        thePlaybookCreatesAGuestOnlyOnce();
        itIsMigratedByHand();
        itIsStartedByHandOnTheOtherHost();
        itGetsTheNetworkDiskOfAnotherGuest();
        aCloneMovesOnlyWithItsOwnTemplate();
        aBackupWorksAfterACrash();
      });
    }
  }

  private void libvirtJudgesHardwareAndDefinesNothing() throws IOException {
    Virsh libvirt =
        Virsh.at("qemu+unix:///system?socket=" + lab.file("b", "/run/libvirt/libvirt-sock"));
    String hardware =
        """
        <domain type='qemu'><memory>65536</memory><os><type arch='x86_64' machine='pc'>hvm</type></os>
          <devices><emulator>/var/lib/libvirt/qemu-lab</emulator><watchdog model='%s'/></devices>
        </domain>
        """;
    assertThat(libvirt.objectionTo(hardware.formatted("ib700"))).isEmpty();
    assertThat(libvirt.objectionTo(hardware.formatted("newfangled")).orElseThrow())
        .contains("newfangled");
    assertThat(libvirt.completed(hardware.formatted("ib700")))
        .contains("<watchdog model='ib700' action='reset'/>", "model='pci-root'");
    assertThat(definedOn("b")).isEmpty();
  }

  private void startTheGuestOnANewVolume() throws IOException {
    lab.allowDrains();
    lab.shareNewKey();
    String pool = "virsh pool-create-as default dir --target " + LibvirtLab.IMAGES;
    lab.sh("b", pool);
    lab.sh(
        "a",
        "qemu-img convert -O qcow2 %s %s; chmod 666 %2$s; %s"
            .formatted(lab.disk("web.raw"), IMAGE, pool));
    lab.define(Map.of("LEASE_XML", VOLUME), "a", "web");
    lab.sh("a", "virsh autostart web; virsh start web");
    cluster.awaitState("web", "running");
  }

  /** The holder's daemon is stopped at first, so that only the record can refuse the rival. */
  private void itsLeaseFileIsRemoved() {
    lab.define("b", "rival", IMAGE);
    lab.run("stop-svc", "a", "virtlockd", "STOP").succeeded();
    lab.sh("b", "rm " + LibvirtLab.LEASES + "/" + "[0-9a-f]".repeat(32));
    assertThat(lab.start("b", "rival").failed().output())
        .contains("guest web on host laba may still hold it");

    lab.run("stop-svc", "a", "virtlockd", "CONT").succeeded();
    lab.awaitEvent("a", "lease_restored");
    assertThat(lab.start("b", "rival").failed().output()).contains(InUse.EXCLUSIVELY, "laba");
    assertThat(lab.state("a", "web")).isEqualTo("running");
    lab.sh("b", "virsh undefine rival");
  }

  /** The following scenes pass the time that the guest's first record takes. */
  private void defineAGuestThatNeverRuns() {
    String disk =
        VOLUME
            .replace("type='volume'", "type='file'")
            .replaceAll("pool=.*qcow2'", "file='" + SPARE + "'");
    lab.sh("a", "qemu-img create -f qcow2 %s 8M; chmod 666 %1$s".formatted(SPARE));
    lab.define(Map.of("LEASE_XML", disk), "a", "spare");
    lab.sh("a", "virsh snapshot-create-as spare installed");
  }

  private void theGuestThatNeverRanIsFetched() {
    cluster.awaitState("spare", "stopped");
    lab.sh("a", "cp -p %s %1$s.new; mv %1$s.new %1$s".formatted(SPARE));
    assertThat(lab.leasehold("b", "start", "spare", "laba").failed().output())
        .as("its own host checks its disks, too")
        .contains(SPARE, "virsh start spare");
    assertThat(lab.leasehold("b", "migrate", "spare").failed().output()).contains("--accept-disks");
    lab.leasehold("b", "migrate", "spare", "--accept-disks").succeeded();
    assertThat(lab.sh("b", "virsh snapshot-list spare --name")).isEqualTo("installed");
    lab.sh("b", "virsh undefine spare --snapshots-metadata");
    lab.awaitLog("a", "so its definition here was put aside");
    assertThat(definedOn("a")).isEqualTo("web");
  }

  private void itMigratesWithItsDefinition() {
    lab.sh("a", "virsh checkpoint-create-as web full; virsh checkpoint-create-as web daily");
    lab.virsh("b", "vol-path --pool default web.qcow2").failed();
    String namesake = defineNamesake("b");

    assertThat(lab.leasehold("a", "migrate", "web").succeeded().output())
        .contains("guest web migrated to labb")
        .doesNotContain("stays defined");
    assertThat(definedOn("a")).isEmpty();
    assertThat(copyOn("a", "web.xml")).contains("web.qcow2");
    assertThat(copyOn("b", "web.xml")).contains(namesake);
    assertThat(copyOn("a", "web.checkpoints")).contains("full", "daily");
    assertThat(lab.sh("b", "virsh list --autostart --name")).isEqualTo("web");
    assertThat(lab.sh("b", "virsh checkpoint-parent web daily")).isEqualTo("full");
  }

  private void itIsStoppedAndFetched() {
    lab.destroy("b", "web");
    cluster.awaitState("web", "stopped");
    itsDiskIsRefusedToAnotherGuest();
    String namesake = defineNamesake("a");

    assertThat(lab.leasehold("a", "migrate", "web").succeeded().output())
        .contains("guest web moved from labb to laba", namesake + " was put aside");
    assertThat(lab.sh("a", "virsh list --inactive --autostart --name")).isEqualTo("web");
    lab.awaitLog("b", "guest web has moved to host laba, so its definition here was put aside");
    assertThat(definedOn("b")).isEmpty();
    assertThat(copyOn("b", "web.xml")).contains("volume='web.qcow2'");
    lab.start("a", "web").succeeded();
  }

  /** Host a does not define the stopped guest, so virt-install could not warn there. */
  private void itsDiskIsRefusedToAnotherGuest() {
    String refusal = "disk %s belongs to guest web of host labb".formatted(IMAGE);
    lab.define("a", "fresh", IMAGE);
    assertThat(lab.start("a", "fresh").failed().output()).contains(refusal);
    assertThat(lab.query("a", "why", "fresh").failed().output()).contains(refusal);
    lab.sh("a", "virsh undefine fresh");

    lab.define("a", "fresh", lab.disk("fresh.raw"));
    lab.start("a", "fresh").succeeded();
    assertThat(lab.virsh("a", "attach-disk fresh " + IMAGE + " vdb").failed().output())
        .contains(refusal);
    lab.sh("a", "virsh destroy fresh; virsh undefine fresh");
  }

  /** Defines the guest anew, as a careless playbook would, and returns the new UUID. */
  private String defineNamesake(String host) {
    lab.define(host, "web", IMAGE);
    cluster.awaitReport(
        host, "the namesake", it -> HaCluster.problems(it, "namesake", "guest").contains("web"));
    return lab.sh(host, "virsh domuuid web");
  }

  /** The hosts have no cluster key yet, so they cannot read the records of guests. */
  private void thePlaybookCreatesNothingWithoutAnAnswer() throws IOException {
    String guide =
        Files.readString(Path.of(System.getProperty("leasehold.root"), "docs/guide/ansible.md"));
    Path directory = Files.createDirectory(lab.file("a", PLAYBOOKS));
    Files.writeString(directory.resolve("site.yml"), guide.split("```(yaml)?\n", -1)[1]);
    Files.writeString(directory.resolve("guest.xml.j2"), TEMPLATE);
    String _ = lab.disk("golden.raw");

    assertThat(play().failed().output()).contains(NO_ANSWER, "changed=0");
    assertThat(lab.image("app.raw")).doesNotExist();
  }

  private void thePlaybookCreatesAGuestOnlyOnce() {
    assertThat(playUntilAnswered()).contains("changed=3");
    cluster.awaitState("app", "running");
    lab.leasehold("a", "migrate", "app", "labb").succeeded();
    cluster.awaitReport(
        "a",
        "the new host",
        it -> HaCluster.guest(it, "app").path("host").asString().equals("labb"));

    assertThat(playUntilAnswered()).contains("app is on labb", "changed=0");
    assertThat(definedOn("a")).isEqualTo("web");
    assertThat(cluster.processes("app")).containsExactly("b");
  }

  /** libvirt would ask for no lease before it wrote a snapshot into the running guest's image. */
  private void itIsMigratedByHand() {
    lab.run("migrate", "a", "web", "--persistent").succeeded();

    lab.awaitLog("a", "guest web runs on host labb, so its definition here was put aside");
    lab.virsh("a", "snapshot-create-as web harmful").failed();
    lab.await(
        "b", "the autostart", () -> lab.sh("b", "virsh list --autostart --name").contains("web"));
  }

  /**
   * A snapshot follows its guest only once it is in the guest's record, which no command shows. So
   * the guest's memory is changed after the snapshot, and the test waits until the record has that
   * change.
   */
  private void itIsStartedByHandOnTheOtherHost() {
    lab.destroy("b", "web");
    cluster.awaitState("web", "stopped");
    lab.sh("b", "virsh snapshot-create-as web kept; virsh setmaxmem web 81920 --config");
    lab.await(
        "b",
        "the record of the edit",
        () -> lab.leasehold("a", "guests", "web", "--xml").output().contains(">81920<"));
    lab.sh("a", lab.leasehold() + " guests web --xml | virsh define /dev/stdin");
    lab.startSoon("a", "web");

    lab.await(
        "a", "the snapshot", () -> lab.sh("a", "virsh snapshot-list web --name").equals("kept"));
  }

  /** On a busy machine the daemon can be late, which the playbook takes for no answer. */
  private String playUntilAnswered() {
    LibvirtLab.Result result = play();
    for (int retries = 0; retries < 3 && result.output().contains(NO_ANSWER); retries++) {
      result = play();
    }
    return result.succeeded().output();
  }

  /** Runs the first playbook of the guide on host a. */
  private LibvirtLab.Result play() {
    return lab.on(
        "a",
        "sh",
        "-ec",
        """
        cd %s
        export PATH="%s:$PATH" HOME="$PWD" ANSIBLE_REMOTE_TMP="$PWD/tmp" ANSIBLE_PIPELINING=1
        /usr/bin/ansible-playbook -i kvm1, -c local -u root site.yml \\
          -e ansible_python_interpreter=/usr/bin/python3 -e images=%s
        """
            .formatted(PLAYBOOKS, lab.leasehold().getParent(), LibvirtLab.IMAGES));
  }

  private void itsImageIsRenamed() {
    LibvirtLab.pause(5000); // The daemon misses a local image only if an earlier poll has seen it.
    lab.on("b", "mv", IMAGE, IMAGE + ".old").succeeded();
    assertThat(cluster.awaitEvent("a", "image_removed", "web")).contains(IMAGE);
    lab.on("b", "mv", IMAGE + ".old", IMAGE).succeeded();
  }

  private void itGetsTheNetworkDiskOfAnotherGuest() {
    Path socket = lab.image("nbd");
    lab.sh(
        "b",
        "qemu-nbd --fork -t -e 4 -f raw -k %s %s; chmod 666 %1$s"
            .formatted(socket, lab.disk("net.raw")));
    String disk =
        "<disk type='network'><source protocol='nbd' name=''><host transport='unix' socket='%s'/></source><target dev='vdb'/></disk>"
            .formatted(socket);
    lab.define(Map.of("LEASE_XML", disk), "b", "owner");
    lab.start("b", "owner").succeeded();

    lab.sh("a", "virsh attach-device web --live /dev/stdin <<END\n" + disk + "\nEND");
    lab.awaitLog("a", "was paused, because another guest writes to one of its disks");
    assertThat(lab.state("a", "web")).isEqualTo("paused");
    assertThat(lab.state("b", "owner")).isEqualTo("running");
  }

  private void aCloneMovesOnlyWithItsOwnTemplate() {
    String template = lab.disk("template.raw");
    lab.sh(
        "b",
        "qemu-img create -f qcow2 -F raw -b %s %s; chmod 666 %2$s; cp %1$s %1$s.original"
            .formatted(template, CLONE));
    lab.define("b", "clone", CLONE);
    lab.start("b", "clone").succeeded();
    cluster.awaitState("clone", "running");

    lab.sh(
        "b",
        "qemu-img create -f qcow2 -u -F raw -b /etc/passwd %s.forged 8M; dd if=%1$s.forged of=%1$s bs=1k count=1 conv=notrunc"
            .formatted(CLONE));
    lab.leasehold("b", "migrate", "clone", "laba").succeeded();
    assertThat(lab.sh("a", "ls -l /proc/$(cat /run/libvirt/qemu/clone.pid)/fd"))
        .contains(template)
        .doesNotContain("/etc/passwd");

    aStoppedGuestStartsOnlyOnItsOwnTemplate(template);

    lab.sh("a", "truncate -s 8M %s.new; mv %1$s.new %1$s".formatted(template));
    assertThat(lab.leasehold("a", "migrate", "clone", "labb").failed().output())
        .contains(template + " was removed or replaced");
    Matcher remedy =
        Pattern.compile("on host laba: (virsh .* --pivot)")
            .matcher(cluster.awaitEvent("a", "image_removed", "clone"));
    assertThat(remedy.find()).isTrue();
    lab.sh("a", remedy.group(1));
    lab.destroy("a", "clone");
    lab.sh("a", "qemu-img compare %s.original %s.saved".formatted(template, CLONE));
    assertThat(lab.sh("a", "virsh domblklist clone")).contains(CLONE + ".saved");
  }

  /** Also puts the true backing file into the header again. */
  private void aStoppedGuestStartsOnlyOnItsOwnTemplate(String template) {
    cluster.awaitReport(
        "b",
        "the record of the guest's arrival",
        report -> HaCluster.guest(report, "clone").path("host").asString().equals("laba"));
    lab.destroy("a", "clone");
    cluster.awaitState("clone", "stopped");
    assertThat(lab.start("a", "clone").failed().output()).contains("depends on /etc/passwd");
    lab.sh("a", "qemu-img rebase -u -F raw -b %s %s".formatted(template, CLONE));
    lab.sh("a", "mv %s %1$s.aside; truncate -s 8M %1$s; chmod 666 %1$s".formatted(template));

    String refusal = "the backing file %s of guest clone was replaced".formatted(template);
    assertThat(lab.start("a", "clone").failed().output()).contains(refusal);
    assertThat(lab.query("a", "why", "clone").failed().output()).contains(refusal);

    lab.sh("a", "mv %s.aside %1$s".formatted(template));
    lab.startSoon("a", "clone");
    cluster.awaitState("clone", "running");
  }

  /** The crash breaks one bitmap, whose checkpoint is gone as after a failover, and loses one. */
  private void aBackupWorksAfterACrash() {
    lab.sh(
        "a",
        """
        virsh start clone; virsh checkpoint-create-as clone saved
        virsh destroy clone; virsh start clone
        virsh checkpoint-delete clone saved --metadata; virsh checkpoint-create-as clone lost
        """);
    cluster.awaitState("clone", "running");
    cluster.kill("KILL", "clone");

    lab.awaitLog("a", "guest clone: the broken bitmap saved was removed");
    lab.sh("a", "virsh checkpoint-create-as clone saved; virsh checkpoint-create-as clone lost");
  }

  private String definedOn(String host) {
    return lab.sh(host, "virsh list --all --name");
  }

  private String copyOn(String host, String name) {
    return lab.sh(host, "cat /var/lib/leasehold/guests/replaced/" + name + ".*");
  }
}
