// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static dev.leasehold.interop.libvirt.LibvirtLab.eventually;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.TestScripts;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/**
 * The wanted and the real states of guests on two libvirt hosts: crashes, a migration, an older
 * definition, a power cut, and a host that goes offline. The status at each of those moments is
 * left in {@code target/pages}, for a person to look at.
 */
@NeedsRoot
class GuestStatesRuns {
  private static final Duration LONG = Duration.ofMinutes(3);
  private static final String AGENT =
      "<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>";
  private static final String CONF =
      """
      restart_guests = "autostart"
      restart_first = "chosen"
      restart_wait = 900
      restart_reserve = 0
      io_timeout = 4
      watchdog_fire_timeout = 30
      grace_period = 20
      """
          + LibvirtLab.STATUS_PAGE;

  @Test
  void theClusterKnowsWhichGuestsShouldRun() throws Exception {
    LibvirtLab.require();
    try (LibvirtLab lab = LibvirtLab.up(Map.of("CONF_LINES", CONF, "WDMD_FIRE", "30"))) {
      lab.explained(() -> {
        setUp(lab);
        crashes(lab);
        migration(lab);
        powerCut(lab);
      });
    }
  }

  private static void setUp(LibvirtLab lab) {
    lab.shareNewKey();
    int number = 0;
    for (String name : List.of("web", "plain", "chosen", "exempt")) {
      number++;
      String devices = name.equals("chosen") ? AGENT : "";
      lab.define(
          Map.of("DOMUUID", new UUID(1, number) + "", "LEASE_XML", devices),
          "a",
          name,
          lab.disk(name + ".raw"));
    }
    virsh(lab, "a", "autostart web; autostart exempt; start web; start plain; start chosen");
    lab.leasehold("a", "ha", "chosen", "on").succeeded();
    virsh(lab, "a", "start exempt");
    awaitRow(lab, "b", "exempt +running +laba +protected +on\n");
    lab.leasehold("b", "ha", "exempt", "off").succeeded();
    awaitRow(lab, "b", "exempt +running +laba +protected +off\n");
    awaitRow(lab, "b", "chosen +running +laba +protected +on\n");
    awaitRow(lab, "b", "plain +running +laba +protected +off\n");
    virsh(lab, "a", "suspend plain");
    awaitRow(lab, "b", "plain +paused +laba");
    for (String host : List.of("a", "b")) {
      assertThat(lab.query(host, "why", "plain").output()).contains("guest plain is paused");
    }
    virsh(lab, "a", "resume plain");
  }

  private static void crashes(LibvirtLab lab) {
    virsh(lab, "a", "destroy chosen");
    shell(lab, "a", "cd /run/libvirt/qemu; kill -9 $(cat web.pid) $(cat plain.pid)");
    lab.awaitLog("a", "the QEMU of guest web has crashed or was killed");
    lab.awaitLog("a", "guest web was restarted on host");
    awaitRow(lab, "b", "plain +failed +laba +protected +off +its QEMU has crashed");
    awaitRow(lab, "b", "chosen +stopped +laba");
    assertThat(lab.state("a", "web")).isEqualTo("running");
    assertThat(lab.state("a", "plain")).isEqualTo("shut off");
    assertThat(lab.state("a", "chosen")).isEqualTo("shut off");
    lab.keepPage("b", "crash");
    virsh(lab, "a", "start chosen");
  }

  private static void migration(LibvirtLab lab) {
    shell(lab, "a", "cp -p /etc/libvirt/qemu/web.xml /run");
    lab.run("migrate", "a", "web", "--persistent").succeeded();
    lab.awaitLog("a", "guest web runs on host labb, so its definition here was put aside");
    awaitRow(lab, "a", "web +running +labb +protected +on\n");
    await("web has autostart on b", () -> virsh(lab, "b", "dominfo web").contains("enable"));

    virsh(lab, "b", "setmaxmem web 96M --config");
    await(
        "the record has the edit",
        () -> lab.leasehold("a", "guests", "web", "--xml").output().contains(">98304<"));
    lab.destroy("b", "web");
    awaitRow(lab, "a", "web +stopped +labb");
    // A host that was off during that run would still have its old definition.
    shell(lab, "a", "virsh define /run/web.xml; touch -r /run/web.xml /etc/libvirt/qemu/web.xml");
    assertThat(lab.start("a", "web").failed().output())
        .contains("is OLDER than the cluster's", "now has 96 MiB of memory");
    shell(lab, "a", lab.leasehold() + " guests web --xml | virsh define /dev/stdin");
    lab.startSoon("a", "web");
    awaitRow(lab, "b", "web +running +laba +protected +on\n");
  }

  private static void powerCut(LibvirtLab lab) {
    connectAgent(lab, "a"); // The next run must not inherit this from the recorded definition.
    lab.run("cut", "a").succeeded();
    awaitRow(lab, "b", "web +failing over at [0-9:]+ +laba");
    lab.keepPage("b", "failover");
    assertThat(lab.query("b", "status").output())
        .contains("guests chosen and web will restart on labb at");
    lab.awaitLog("b", "event=host_silent");
    awaitRow(lab, "b", "chosen +running +labb");
    awaitRow(lab, "b", "web +failing over .*it waits for the guest agent of chosen until");
    connectAgent(lab, "b");
    awaitRow(lab, "b", "web +running +labb");
    awaitRow(lab, "b", "exempt +failed +laba");
    assertThat(virsh(lab, "b", "list --name")).doesNotContain("exempt", "plain");
    assertThat(lab.query("b", "status").output()).contains("host laba is offline");
    lab.keepPage("b", "offline");
  }

  private static void connectAgent(LibvirtLab lab, String host) {
    lab.run("wait-boot", host, "chosen").succeeded();
    lab.sh(host, TestScripts.command(GuestStatesRuns.class, "connect-agent.sh", "chosen"));
  }

  private static void shell(LibvirtLab lab, String host, String script) {
    lab.on(host, "sh", "-ec", script).succeeded();
  }

  private static String virsh(LibvirtLab lab, String host, String commands) {
    String said = lab.virsh(host, commands).succeeded().output();
    assertThat(said).doesNotContain("error:");
    return said;
  }

  private static void awaitRow(LibvirtLab lab, String host, String row) {
    Pattern pattern = Pattern.compile(row);
    await(
        "host " + host + " shows: " + row,
        () -> pattern.matcher(lab.leasehold(host, "guests").output()).find());
  }

  private static void await(String what, BooleanSupplier condition) {
    eventually(
        what,
        LONG,
        () -> {
          LibvirtLab.pause(1500);
          return condition.getAsBoolean();
        });
  }
}
