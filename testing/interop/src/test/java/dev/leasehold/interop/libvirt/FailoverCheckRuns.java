// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static dev.leasehold.interop.libvirt.LibvirtLab.eventually;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.TestScripts;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import org.junit.jupiter.api.Test;

/**
 * What the failover check promises is what happens (docs/guide/high-availability.md). Guests with
 * different obstacles run on one host, its power is cut, and exactly the promised guests run on the
 * other, besides one whose bridge a hook creates. Run by name only; it takes five minutes.
 */
@NeedsRoot
class FailoverCheckRuns {
  private static final Duration LONG = Duration.ofMinutes(3);
  private static final String OWN = "/var/lib/libvirt";

  private static final String SECRET = "5f1e1d00-0000-4000-8000-0000000000aa";
  private static final String DISPLAY = "<graphics type='vnc' port='5977' autoport='no'/>";

  private static final String CONF =
      """
      restart_guests = "all"
      restart_reserve = 0
      io_timeout = 5
      watchdog_fire_timeout = 30
      grace_period = 20
      """;

  /** The guests whose failover the check does not promise, each with what it says of them. */
  private static final Map<String, String> STRANDED =
      Map.of(
          "big2", "it needs ",
          "bridged", "the bridge or interface br7 is missing",
          "locked", "secret " + SECRET + " is not defined",
          "logged", "the directory " + OWN + "/logs is missing",
          "odd", "does not support arch",
          "twin", "another guest here has its name, but other disks",
          "viewed", "port 5977 of its display is in use");

  /** Those of the stranded guests that libvirt is not asked to start. */
  private static final List<String> VETOED = List.of("big2", "twin");

  private static final String DOUBTED = "would be tried, but libvirt may refuse it";

  /** Creates a bridge just before the guest that needs it starts. */
  private static final String HOOK =
      """
      mkdir -p /etc/libvirt/hooks
      printf '%s\\n' '#!/bin/sh' 'cat >/dev/null' \\
        '[ $1/$2 != hooked/prepare ] || ip link add br9 type bridge || true' >/etc/libvirt/hooks/qemu
      chmod +x /etc/libvirt/hooks/qemu
      """;

  private static final List<String> PROMISED = List.of("big1", "db1", "mended");

  @Test
  void exactlyThePromisedGuestsFailOver() throws Exception {
    LibvirtLab.require();
    try (LibvirtLab lab = LibvirtLab.up(Map.of("WDMD_FIRE", "30", "CONF_LINES", CONF))) {
      lab.explained(() -> {
        lab.leasehold("a", "key", "new").succeeded();
        lab.sh("b", HOOK);
        lab.run("stop-svc", "b", "libvirtd").succeeded(); // It looks for hooks when it starts.
        lab.run("start-svc", "b", "libvirtd").succeeded();

        startGuests(lab);
        hostWithoutTheKey(lab);
        predict(lab);
        cutThePower(lab);
      });
    }
  }

  private static void define(LibvirtLab lab, String host, String name, String devices) {
    lab.define(Map.of("LEASE_XML", devices), host, name, lab.disk(host + name + ".raw"));
  }

  private static void startGuests(LibvirtLab lab) {
    String card =
        "<interface type='%1$s'><source %1$s='%2$s'/><model type='virtio'/><rom"
            + " enabled='no'/></interface>";
    for (String name : List.of("big1", "big2", "db1", "odd", "twin")) {
      define(lab, "a", name, "");
    }
    define(lab, "a", "bridged", card.formatted("bridge", "br7"));
    lab.sh("a", "ip link add br9 type bridge");
    define(lab, "a", "hooked", card.formatted("bridge", "br9"));
    define(lab, "a", "mended", card.formatted("network", "lan"));
    define(
        lab, "a", "logged", "<serial type='file'><source path='" + OWN + "/logs/out'/></serial>");
    define(lab, "a", "viewed", DISPLAY);
    define(
        lab,
        "a",
        "locked",
        """
        <disk type='file'><driver name='qemu' type='raw'/><target dev='vdb'/>
          <source file='%s/images/luks'>
            <encryption format='luks'><secret type='passphrase' uuid='%s'/></encryption>
          </source>
        </disk>
        """
            .formatted(OWN, SECRET));
    define(lab, "b", "twin", "");
    define(lab, "b", "db2", DISPLAY);
    startNetwork(lab, "a");
    // The same path leads to an emulator for another architecture on b.
    lab.sh("b", "cd " + OWN + "; sed s/x86_64/i386/ qemu-lab >qemu-odd; chmod +x qemu-odd");
    lab.sh(
        "a",
        TestScripts.command(FailoverCheckRuns.class, "start-demanding-guests.sh", OWN, SECRET));
  }

  private static void startNetwork(LibvirtLab lab, String host) {
    lab.sh(
        host,
        """
        ip link add br8 type bridge
        echo "<network><name>lan</name><forward mode='bridge'/><bridge name='br8'/></network>" |
          virsh net-create /dev/stdin
        """);
  }

  /** Waits until a command says something. A command costs much time of the processor. */
  private static String await(LibvirtLab lab, String host, String command, Predicate<String> says) {
    long end = System.nanoTime() + LONG.toNanos();
    String said = lab.leasehold(host, command.split(" ", -1)).output();
    while (!says.test(said)) {
      assertThat(System.nanoTime()).as(said).isLessThan(end);
      LibvirtLab.pause(10_000);
      said = lab.leasehold(host, command.split(" ", -1)).output();
    }
    System.out.println(host + "# leasehold " + command + "\n" + said);
    return said;
  }

  private static void hostWithoutTheKey(LibvirtLab lab) {
    assertThat(
            await(
                lab, "a", "status --no-wait", said -> said.contains("host labb keeps no records")))
        .contains("it lacks the cluster key");
    await(lab, "b", "check", said -> said.contains("leasehold key import"));
    assertThat(lab.leasehold("a", "check").output())
        .containsPattern("warning +failover: .* 0 of 11 HA guests would fail over");
    lab.bringKey();

    lab.start("b", "db2").succeeded();
  }

  private static void predict(LibvirtLab lab) {
    for (String guest : List.of("db1", "db2")) {
      lab.leasehold("b", "ha", guest, "--apart", "db").succeeded();
    }
    await(lab, "a", "check", said -> said.contains("on labb: network lan is not active"));
    startNetwork(lab, "b");
    String check =
        await(
            lab,
            "b",
            "check",
            said -> !said.contains("guest mended") && said.contains("port 5977"));
    assertThat(check)
        .contains("3 of 12 HA guests would fail over, 6 might, and 3 would stay down")
        .contains("guest hooked on laba " + DOUBTED + ": on labb: the bridge or interface br9")
        .contains("guest db1 on laba would fail over to labb, although")
        // The two big guests overcommit their host.
        .contains("guest db2 on labb would not fail over: on laba: it needs 64 MiB, and 0 MiB");
    STRANDED.forEach((guest, cause) ->
        assertThat(check.lines())
            .filteredOn(line -> line.contains("guest " + guest + " on laba would "))
            .singleElement()
            .asString()
            .contains(VETOED.contains(guest) ? "would not fail over" : DOUBTED, cause));
    await(lab, "b", "status --no-wait", said -> said.contains("big2, bridged, hooked and 5 more"));
    eventually(
        "the daemon has announced the lost cover by itself",
        LONG,
        () -> lab.log("b").contains("event=host_loss_not_covered"));
  }

  private static void cutThePower(LibvirtLab lab) {
    // The check has doubted two guests that start all the same.
    List<String> lucky = List.of("hooked", "viewed");
    List<String> down = STRANDED.keySet().stream().filter(it -> !lucky.contains(it)).toList();
    lab.run("cut", "a").succeeded();
    eventually(
        "each guest has been started, or has been reported as down",
        LONG.multipliedBy(2),
        () -> {
          String log = lab.log("b");
          return log.split("event=guest_down", -1).length > down.size()
              && log.split("event=guest_restarted", -1).length > PROMISED.size() + lucky.size();
        });
    assertThat(lab.virsh("b", "list", "--name", "--state-running").output().strip().lines())
        .containsAll(lucky)
        .filteredOn(guest -> !guest.equals("db2") && !lucky.contains(guest))
        .containsExactlyInAnyOrderElementsOf(PROMISED);
    assertThat(lab.log("b").lines())
        .as("the alarm has libvirt's words")
        .filteredOn(line -> line.contains("guest bridged: failing over -> failed"))
        .anyMatch(line -> line.contains("br7") && line.contains("No such device"));
    await(lab, "b", "status --no-wait", said -> down.stream().allMatch(said::contains));
  }
}
