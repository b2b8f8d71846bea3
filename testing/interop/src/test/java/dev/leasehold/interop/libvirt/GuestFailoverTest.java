// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static dev.leasehold.interop.libvirt.LibvirtLab.eventually;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.interop.Programs;
import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;

/**
 * {@code restart_guests} with two libvirt hosts (docs/guide/high-availability.md). The stories
 * mostly wait for hosts to count as dead, so they run side by side.
 */
@NeedsRoot
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Order(1)
@Slow
class GuestFailoverTest {
  private static final Duration LONG = Duration.ofMinutes(8);
  private static final String VARIABLES = "/var/lib/libvirt/qemu/nvram/ofa_VARS.fd";
  private static final String WITHDRAWN = "could not update its record";
  private static final String CONF =
      """
      restart_guests = "all"
      restart_reserve = 0
      io_timeout = 5
      watchdog_fire_timeout = 30
      grace_period = 20
      """;

  private static final String NBD_SERVER = "192.0.2.9";

  private final SideBySide stories = new SideBySide();

  @BeforeAll
  void begin() {
    LibvirtLab.require();
    Programs.needFuse();
    stories.begin("dead", () -> play(Map.of("WDMD_FIRE", "30"), GuestFailoverTest::deadBesideNbd));
    stories.begin("power", () -> play(Map.of(), GuestFailoverTest::power));
    stories.begin(
        "storage",
        () ->
            play(
                Map.of("WDMD_FIRE", "30", "LEASES_FS", LibvirtLab.faultFs()),
                GuestFailoverTest::storage));
  }

  @AfterAll
  void end() {
    stories.close();
  }

  @Test
  void theGuestsOfADeadHostFailOverAndItStartsNoOldCopy() throws Exception {
    stories.await("dead");
  }

  @Test
  void afterAPowerCutEachHostStartsItsOwnAndWithoutAWatchdogNobodyElseDoes() throws Exception {
    stories.await("power");
  }

  @Test
  void afterLostStorageGuestsRestartButNoneThatWasEndedByHand() throws Exception {
    stories.await("storage");
  }

  private interface Story {
    void run(LibvirtLab lab) throws Exception;
  }

  private static void play(Map<String, String> more, Story story) throws Exception {
    Map<String, String> settings = new HashMap<>(more);
    settings.put("CONF_LINES", CONF);
    try (LibvirtLab lab = LibvirtLab.up(settings)) {
      lab.explained(() -> {
        lab.shareNewKey();
        story.run(lab);
      });
    }
  }

  /** Host b serves the network disk, at an address that outlives its cable to host a. */
  private static void deadBesideNbd(LibvirtLab lab) {
    lab.run("connect").succeeded();
    lab.sh(
        "b",
        "ip address add %s/32 dev lo; qemu-nbd --fork -t -e 8 -f raw -x net -b %1$s %s </dev/null >/dev/null 2>&1"
            .formatted(NBD_SERVER, lab.disk("net.raw")));
    networkDisk(lab);
    dead(lab);
  }

  /** Guest net has a network disk. It is refused on the other host, and migrates to a. */
  private static void networkDisk(LibvirtLab lab) {
    String disk =
        "<disk type='network'><source protocol='nbd' name='net'><host name='%s' port='10809'/></source><target dev='vda'/></disk>"
            .formatted(NBD_SERVER);
    UUID uuid = new UUID(1, 1);
    lab.define(Map.of("DOMUUID", uuid.toString(), "LEASE_XML", disk), "b", "net");
    virsh(lab, "b", "start net");
    lab.define(Map.of("DOMUUID", uuid.toString(), "LEASE_XML", disk), "a", "net");
    assertThat(lab.start("a", "net").failed().output())
        .contains(
            "disk nbd://" + NBD_SERVER + ":10809/net " + InUse.byGuest("net"), "on host labb");
    lab.run("migrate", "b", "net").succeeded();
    assertThat(lab.query("b", "why", "net").output()).contains("guest net runs on host laba");
  }

  private static void dead(LibvirtLab lab) {
    String older = guest(lab, "snap", "", "a", "b");
    String newer = older.replace(".raw", ".qcow2");
    String plugged = lab.disk("plugged.raw");
    guest(lab, "saved", "", "a", "b");
    guest(lab, "off", "", "a");
    String common = lab.disk("common.raw");
    lab.define("a", "held", lab.disk("held.raw"), common + ":shared");
    lab.define("b", "blocks", common);
    virsh(lab, "b", "start saved; managedsave saved");
    lab.startSoon("a", "saved");
    virsh(lab, "a", "start snap; autostart snap; start off; destroy off; start held");
    guest(lab, "asleep", "", "a", "b");
    virsh(lab, "a", "start asleep; suspend asleep");
    String stalled = behindLink(lab, guest(lab, "stalled", "", "a")); // This link stays as it is.
    lab.define("b", "stalled", stalled); // A playbook misses the guest there, and defines it anew.
    String namesake = virsh(lab, "b", "domuuid stalled").strip();
    virsh(lab, "a", "start stalled; qemu-monitor-command stalled --hmp stop"); // as on an I/O error
    lab.leasehold("a", "guests", "held", "--pause", "1h").succeeded();
    assertThat(lab.query("a", "check").output())
        .contains("4 of 5 HA guests would fail over")
        .contains("guest held on laba would not fail over: its failover is paused");
    assertThat(lab.start("b", "stalled").failed().output()).contains(InUse.EXCLUSIVELY);
    virsh(
        lab, "a", "snapshot-create-as snap --disk-only --no-metadata --diskspec vda,file=" + newer);
    virsh(lab, "a", "attach-disk snap " + plugged + " vdb --live");
    await(() -> lab.leasehold("b", "guests", "snap", "--xml").output().contains(plugged));
    await(() -> lab.leasehold("b", "guests", "off").output().contains("stopped"));
    String linked = behindLink(lab, guest(lab, "linked", "", "a"));
    virsh(lab, "a", "start linked");
    lab.on("a", "ln", "-sf", "/no/such/file", linked).succeeded();
    virsh(lab, "a", "desc linked --live recorded-again");
    await(
        () -> lab.leasehold("b", "guests", "linked", "--xml").output().contains("recorded-again"));

    for (String guest : List.of("snap", "saved", "asleep")) {
      lab.awaitLog("b", "guest " + guest + " runs on host laba, so its definition here was put");
    }

    lab.run("cut", "a").succeeded();
    lab.awaitLog(
        "b", "guest snap was restarted on host labb; it was lost with host laba, and down");
    lab.awaitLog("b", "guest saved was restarted on host");
    lab.awaitLog("b", "guest net was restarted on host");
    lab.awaitLog("b", "guest stalled was restarted on host");
    await(() -> running(lab, "b").contains("stalled"));
    lab.destroy("b", "stalled");
    assertThat(lab.sh("b", "cat /var/lib/leasehold/guests/replaced/stalled.xml.*"))
        .contains(namesake);
    assertThat(running(lab, "b")).containsExactly("net", "saved", "snap");
    // Its disk is the only one on a network, so the lab's local lease directory is an alarm for it.
    lab.destroy("b", "net");
    assertThat(virsh(lab, "b", "domblklist snap")).contains(newer, plugged);
    assertThat(virsh(lab, "b", "domblklist snap --inactive"))
        .contains(newer)
        .doesNotContain(plugged);
    assertThat(virsh(lab, "b", "dominfo snap")).containsPattern("Autostart: +enable");
    assertThat(lab.sh("b", "ls /var/lib/libvirt/qemu/save")).contains("saved.save.left-");
    assertThat(virsh(lab, "b", "domstate saved --reason")).contains("running (booted)");
    assertThat(
            lab.on("b", "sh", "-c", "cat /var/lib/leasehold/guests/replaced/snap.xml.*").output())
        .contains(older);

    lab.awaitLog("b", "event=guest_down");
    assertThat(lab.query("b", "status").output())
        .contains("guest held, lost with host laba, is DOWN: its failover is paused until");
    // Its start fails when it has its own disk already, and is tried again.
    lab.startSoon("b", "blocks");
    lab.leasehold("b", "guests", "held", "--pause", "0").succeeded();
    await(() ->
        lab.leasehold("b", "why", "held").output().contains("cannot be started on host labb"));
    lab.destroy("b", "blocks");
    lab.awaitLog("b", "guest held was restarted on host");
    await(() -> lab.leasehold("b", "status").output().contains(linked + " -> /no/such/file"));
    // The suspended guest was not restarted, and counts as down until a person starts it.
    assertThat(running(lab, "b")).doesNotContain("asleep");
    guest(lab, "asleep", "", "b");
    lab.startSoon("b", "asleep");
    lab.destroy("b", "asleep");
    await(() -> alarms(lab, "b").equals(List.of("guest_down linked")));

    lab.destroy("b", "snap");
    // With another time, this definition counts as an administrator's, so host a keeps it while the
    // guest is stopped.
    lab.sh(
        "b",
        "touch -r %1$s -d '-1 second' %1$s".formatted(lab.file("a", "/etc/libvirt/qemu/snap.xml")));
    lab.run("boot", "a").succeeded();
    assertThat(running(lab, "a")).isEmpty();
    lab.awaitLog(
        "a",
        "guest snap has autostart enabled, but was not started here: it has been on host labb");
    assertThat(running(lab, "a")).isEmpty();
    assertThat(running(lab, "b")).containsExactly("held", "saved");
    assertThat(lab.query("a", "why", "snap").output()).contains("it has been on host labb since");
    lab.awaitLog("a", "guest held has moved to host labb, so its definition here was put aside");
    assertThat(virsh(lab, "a", "list --all --name"))
        .contains("snap", "asleep", "off")
        .doesNotContain("held");

    // A snapshot at its new home: the definition here has the image below.
    String newest = older.replace(".raw", ".2");
    lab.sh("a", "virsh dumpxml snap >/run/snap.xml");
    virsh(lab, "b", "start snap");
    virsh(
        lab,
        "b",
        "snapshot-create-as snap --disk-only --no-metadata --diskspec vda,file=" + newest);
    await(() -> lab.leasehold("a", "guests", "snap", "--xml").output().contains(newest));
    lab.awaitLog("a", "guest snap runs on host labb, so its definition here was put aside");
    lab.destroy("b", "snap");
    virsh(lab, "a", "define /run/snap.xml");
    String refusal = "the definition of guest snap on this host is OLDER than its data";
    assertThat(lab.start("a", "snap").failed().output()).contains(refusal, newest);
    assertThat(lab.query("a", "why", "snap").failed().output()).startsWith(refusal);
    lab.on("a", "sh", "-c", lab.leasehold() + " guests snap --xml | virsh define /dev/stdin")
        .succeeded();
    lab.startSoon("a", "snap");
  }

  /** Moves an image away, puts a link to it in its place, and returns the path of the link. */
  private static String behindLink(LibvirtLab lab, String image) {
    lab.on("a", "sh", "-ec", "mv %1$s %1$s.real; ln -s %1$s.real %1$s".formatted(image))
        .succeeded();
    return image;
  }

  private static void power(LibvirtLab lab) {
    for (String host : List.of("a", "b")) {
      guest(lab, "of" + host, "", "a", "b");
    }
    giveFirmware(lab, "a", "ofa");
    virsh(lab, "a", "start ofa");
    virsh(lab, "b", "start ofb");
    hostileVariables(lab);
    changeKey(lab);
    guest(lab, "marked", "", "b");
    virsh(lab, "b", "autostart marked");
    lab.run("cut", "a", "b").succeeded();
    lab.run("boot", "a").succeeded();
    lab.run("boot", "b").succeeded();
    lab.awaitLog("a", "guest ofa was restarted on host");
    lab.awaitLog("b", "guest ofb was restarted on host");
    await(() -> running(lab, "b").equals(List.of("marked", "ofb")));
    assertThat(running(lab, "a")).containsExactly("ofa");

    // Only its daemon stands still: its guest goes on writing.
    lab.run("stop-svc", "a", "virtlockd", "STOP").succeeded();
    lab.awaitLog("b", "guest ofa, lost with host laba, is DOWN: host laba has no watchdog");
    assertThat(running(lab, "b")).containsExactly("marked", "ofb");
    lab.run("cut", "a").succeeded();
    lab.leasehold("b", "fenced", "--yes", "laba").succeeded();
    await(() -> running(lab, "b").equals(List.of("marked", "ofa", "ofb")));
    lab.on("b", "grep", "-q", "boot order", VARIABLES).succeeded();
  }

  /** Gives a guest UEFI variables, and a firmware of HLT instructions, which needs no processor. */
  private static void giveFirmware(LibvirtLab lab, String host, String guest) {
    String firmware = lab.disk("firmware.fd");
    String script =
        """
        head -c 128K /dev/zero | tr '\\0' '\\364' >%1$s; chmod 644 %1$s; truncate -s 128K %2$s
        virsh dumpxml %3$s | sed "s|</os>|<loader readonly='yes' type='pflash'>%1$s</loader><nvram>%2$s</nvram>&|" |
          virsh define /dev/stdin
        """;
    lab.on(host, "sh", "-ec", script.formatted(firmware, VARIABLES, guest)).succeeded();
  }

  /** What QEMU can do to its own file costs its own guest the failover, and nothing else. */
  private static void hostileVariables(LibvirtLab lab) {
    lab.on("a", "truncate", "-s", "200M", VARIABLES).succeeded();
    lab.awaitLog("a", "ofa_VARS.fd: it has more than 128 MiB");
    await(() -> isDefinitionNotKept(lab, "ofa"));
    String repair = "echo boot order >%1$s; truncate -s 128K %1$s".formatted(VARIABLES);
    lab.on("a", "sh", "-ec", repair).succeeded();
    await(() -> !isDefinitionNotKept(lab, "ofa"));
  }

  private static boolean isDefinitionNotKept(LibvirtLab lab, String guest) {
    return HaCluster.problems(lab.queryJson("a", "status"), "definition_not_kept", "guest")
        .contains(guest);
  }

  /** The guests run on without a key, and fail over later with one that they did not start with. */
  private static void changeKey(LibvirtLab lab) {
    lab.on("b", "rm", "/etc/leasehold/cluster.key").succeeded();
    lab.awaitLog("b", "this host has no cluster key");
    assertThat(lab.leasehold("b", "key", "new").failed().output()).contains("has a cluster key");
    virsh(lab, "b", "destroy ofb; start ofb");
    assertThat(lab.log("b")).contains("guest ofb starts although its definition is not");
    assertThat(lab.query("a", "guests", "ofb").succeeded().output()).contains(WITHDRAWN);

    String wrongKey = ClusterKey.generate().text();
    lab.importKey("b", wrongKey);
    virsh(lab, "b", "destroy ofb; start ofb");
    assertThat(lab.query("a", "guests", "ofb").succeeded().output()).contains(WITHDRAWN, "labb");
    await(() -> lab.leasehold("b", "guests").output().contains("are sealed with the key"));
    lab.bringKey();
    await(() -> !lab.query("a", "guests", "ofb").succeeded().output().contains(WITHDRAWN));
    await(() -> lab.leasehold("a", "key").output().contains("labb"));

    lab.leasehold("a", "key", "new").succeeded();
    assertThat(lab.leasehold("a", "key", "retire").failed().output()).contains("labb");
    lab.bringKey();
    for (String host : List.of("a", "b")) {
      await(() -> lab.leasehold(host, "key", "retire").code() == 0);
    }
    lab.query("a", "guests", "ofb").succeeded();
    assertThat(running(lab, "b")).containsExactly("ofb");

    lab.leasehold("a", "key", "new", "--stolen").succeeded();
    lab.bringKey();
    assertThat(lab.on("b", "sh", "-c", "ls /etc/leasehold/cluster.key.replaced-*").output())
        .hasLineCount(2);
    await(() -> lab.leasehold("a", "guests", "ofb").code() == 0);
    await(() -> lab.leasehold("b", "guests", "ofa").code() == 0);
  }

  private static void storage(LibvirtLab lab) {
    guest(lab, "stopped", "", "a");
    guest(lab, "paused", "pause", "a");
    guest(lab, "early", "", "a");
    guest(lab, "asleep", "", "a");
    virsh(lab, "a", "start stopped; start paused; start early; start asleep");
    lab.fault("hang", LibvirtLab.LEASES, "a");
    lab.fault("hang", LibvirtLab.LEASES, "b");
    virsh(lab, "a", "destroy early; suspend asleep"); // the other host cannot be told of it
    await(() -> lab.state("a", "stopped").equals("shut off"));
    await(() -> lab.state("a", "paused").equals("shut off"));
    await(() -> lab.state("a", "asleep").equals("shut off"));
    // If a release of host a still hangs when it leaves, it joins again only after its dead time.
    // Host b would start its guests by then (docs/guide/high-availability.md), so it gets the
    // storage back later.
    lab.fault("ok", LibvirtLab.LEASES, "a");
    lab.awaitLog("a", "guest stopped was restarted on host");
    lab.awaitLog("a", "guest paused was restarted on host");
    lab.fault("ok", LibvirtLab.LEASES, "b");
    lab.awaitEnd("b", "lease_lost");
    assertThat(running(lab, "a")).containsExactly("paused", "stopped");

    // Now one host alone, for good.
    lab.fault("hang", LibvirtLab.LEASES, "a");
    lab.awaitLog("b", "guest stopped was restarted on host");
    lab.awaitLog("b", "guest paused was restarted on host");
    assertThat(running(lab, "b")).containsExactly("paused", "stopped");
    assertThat(virsh(lab, "a", "list --name").strip()).isEmpty();
    lab.fault("ok", LibvirtLab.LEASES, "a");
  }

  /** Defines a guest with one UUID on some hosts, and returns its disk. */
  private static String guest(LibvirtLab lab, String name, String onLoss, String... hosts) {
    String disk = lab.disk(name + ".raw");
    String uuid = UUID.nameUUIDFromBytes(name.getBytes(StandardCharsets.UTF_8)).toString();
    for (String host : hosts) {
      lab.define(Map.of("DOMUUID", uuid, "ON_LOCKFAILURE", onLoss), host, name, disk);
    }
    return disk;
  }

  private static String virsh(LibvirtLab lab, String host, String commands) {
    String said = lab.virsh(host, commands).succeeded().output();
    assertThat(said).doesNotContain("error:");
    return said;
  }

  private static List<String> running(LibvirtLab lab, String host) {
    return virsh(lab, host, "list --name --state-running").strip().lines().sorted().toList();
  }

  /** Returns the kind and the guest of each critical problem in the status of a host. */
  private static List<String> alarms(LibvirtLab lab, String host) {
    return lab.queryJson(host, "status")
        .path("problems")
        .valueStream()
        .filter(problem -> problem.path("severity").asString().equals("critical"))
        .map(problem -> problem.path("kind").asString() + " " + problem.path("guest").asString())
        .toList();
  }

  /** For what takes a process to find out. */
  private static void await(BooleanSupplier condition) {
    eventually(
        "it has happened",
        LONG,
        () -> {
          LibvirtLab.pause(1000);
          return condition.getAsBoolean();
        });
  }
}
