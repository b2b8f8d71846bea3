// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static dev.leasehold.interop.libvirt.LibvirtLab.eventually;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.interop.Programs;
import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.NeedsRoot;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;

/**
 * Two libvirt hosts lose the storage of their leases (docs/guide/outages.md). The stories mostly
 * wait, so they run side by side. Run by name only: they take six minutes, and on an overloaded
 * machine a command that does not hear the daemon reads the storage, and hangs.
 */
@NeedsRoot
@Order(1) // This class takes long, so it begins first.
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class StorageOutageRuns {
  private static final String LEASES = "/var/lib/libvirt/sanlock";
  private static final Duration LONG = Duration.ofMinutes(8);
  private static final int IO_TIMEOUT = 5;
  private static final int FIRE_TIMEOUT = 20;

  /** Without promises the guests would be stopped, and the hosts reset, by then. */
  private static final int BEYOND_RESET = 8 * IO_TIMEOUT + FIRE_TIMEOUT + 5;

  private static final Pattern UNRENEWED = Pattern.compile("not renewed for ([0-9]+) s");

  private final SideBySide stories = new SideBySide();

  @BeforeAll
  void begin() {
    LibvirtLab.require();
    Programs.needFuse();
    stories.begin("promises", () -> play(Map.of(), StorageOutageRuns::byPromises));
    stories.begin(
        "announced",
        () ->
            play(
                Map.of("WDMD_FIRE", Integer.toString(FIRE_TIMEOUT)),
                StorageOutageRuns::withoutNetwork));
  }

  @AfterAll
  void end() {
    stories.close();
  }

  @Test
  void guestsOutliveAnOutageByPromisesUntilTheirDisksAreWanted() throws Exception {
    stories.await("promises");
  }

  @Test
  void withoutANetworkOnlyAnAnnouncedOutageIsSurvivedAndStoppedGuestsRestart() throws Exception {
    stories.await("announced");
  }

  private static void play(Map<String, String> more, Consumer<LibvirtLab> story) throws Exception {
    Map<String, String> settings = new HashMap<>(more);
    settings.put("LEASES_FS", LibvirtLab.faultFs());
    settings.put(
        "CONF_LINES",
        "io_timeout = %d\nwatchdog_fire_timeout = %d\ngrace_period = 2\nrestart_guests = \"chosen\"\nmetrics_listen = \"127.0.0.1:9760\""
            .formatted(IO_TIMEOUT, FIRE_TIMEOUT));
    try (LibvirtLab lab = LibvirtLab.up(settings)) {
      lab.explained(() -> {
        String web = lab.disk("web.raw");
        lab.define("a", "web", web);
        String xml = lab.virsh("a", "dumpxml", "web").succeeded().output();
        lab.sh("b", "cat >/run/web.xml <<'END'\n%s\nEND".formatted(xml));
        lab.define("b", "db", lab.disk("db.raw"));
        lab.start("a", "web").succeeded();
        lab.start("b", "db").succeeded();
        awaitStatus(lab, "a", "storage outage   stops the guests after 40 s");
        lab.leasehold("a", "maintenance", "storage", "20m").failed();
        lab.leasehold("a", "stores", "convert", "--to", "leasehold").succeeded();
        story.accept(lab);
      });
    }
  }

  private static void byPromises(LibvirtLab lab) {
    awaitStatus(lab, "a", "would stop the guests: this host has no cluster key");
    lab.awaitEvent("a", "outage_not_survived");
    lab.run("connect").succeeded();
    lab.shareNewKey();
    awaitStatus(lab, "a", "is survived for 15 min, because labb promises to wait");
    awaitStatus(lab, "b", "is survived for 15 min, because laba promises to wait");
    lab.awaitEnd("a", "outage_not_survived");
    changeKeyWithoutHa(lab);
    oneHostIsCutOff(lab);
    bothHostsAreCutOff(lab);
  }

  private static void changeKeyWithoutHa(LibvirtLab lab) {
    lab.leasehold("a", "key", "new").succeeded();
    assertThat(lab.leasehold("a", "key", "retire").failed().output())
        .contains("lack the new one: labb");
    lab.bringKey();
    for (String host : List.of("a", "b")) {
      eventually(
          "the old key is retired", LONG, () -> lab.leasehold(host, "key", "retire").code() == 0);
    }
  }

  private static void oneHostIsCutOff(LibvirtLab lab) {
    String before = processes(lab);
    lab.fault("hang", LEASES, "a");
    awaitUnrenewed(lab, "a", BEYOND_RESET);
    assertThat(lab.leasehold("b", "fenced", "--yes", "laba").failed().output())
        .contains("was heard on the network");
    assertThat(processes(lab)).isEqualTo(before);
    // Host a has no watchdog, so the end of the promise alone frees nothing.
    eventually(
        "the fencing", LONG, () -> lab.leasehold("b", "fenced", "--yes", "laba").code() == 0);
    lab.sh("b", "virsh define /run/web.xml; virsh start web");
    lab.on("a", "pgrep", "-f", "^[^ ]*qemu-system.*guest=web").failed();
    lab.fault("ok", LEASES, "a");
    eventually(
        "a leaves web alone",
        LONG,
        () -> lab.log("a").contains("somebody has had one of them since"));
  }

  private static void bothHostsAreCutOff(LibvirtLab lab) {
    lab.define("a", "mail", lab.disk("mail.raw"));
    lab.start("a", "mail").succeeded();
    String run =
        "setsid %s run --lease-dir %s --disk %s -- sleep 3000 </dev/null >/dev/null 2>&1 &";
    lab.on("b", "sh", "-c", run.formatted(lab.leasehold(), LEASES, lab.disk("run.raw")))
        .succeeded();
    eventually(
        "the command runs", LONG, () -> lab.on("b", "pgrep", "-x", "-f", "sleep 3000").code() == 0);
    awaitStatus(lab, "a", "because labb promises to wait");
    awaitStatus(lab, "b", "because laba promises to wait");
    String before = processes(lab);

    lab.fault("hang", LEASES, "a", "b");
    String common = "is away for all hosts";
    awaitStatus(lab, "a", common, text -> text.replaceAll("\\s+", " ").contains(common));
    assertThat(lab.leasehold("a", "guests").succeeded().output())
        .containsPattern("NOT CURRENT: the storage of \\S+ does not answer; last read at ")
        .containsPattern("\nmail +(running|active) +laba");
    // Each host notices the outage at its own next renewal.
    awaitStatus(lab, "b", "STORAGE OUTAGE");
    assertThat(metrics(lab, "b"))
        .contains("leasehold_outage_survivable{store=\"" + LEASES + "\"} 1.0")
        .containsPattern("leasehold_outage_remaining_seconds\\S+ [1-9]")
        .containsPattern("leasehold_witness_promises\\S*laba\\S* 1.0");
    lab.fault(
        "eio", LEASES, "a"); // unlike with NFS, a process that waits for FUSE cannot be killed
    lab.run("stop-svc", "a", "virtlockd", "KILL").succeeded();
    lab.fault("hang", LEASES, "a");
    lab.run("start-svc", "a", "virtlockd").succeeded();
    awaitUnrenewed(lab, "b", BEYOND_RESET + 4 * IO_TIMEOUT);
    assertThat(status(lab, "a")).startsWith("STORAGE OUTAGE");
    lab.fault("ok", LEASES, "a", "b");
    lab.awaitEnd("b", "storage_outage");
    awaitStatus(lab, "a", "that the outage is over", text -> !text.contains("STORAGE OUTAGE"));
    assertThat(processes(lab)).isEqualTo(before);
    assertThat(lab.log("b")).contains("event=storage_outage").doesNotContain("event=lease_lost");
    lab.define("b", "mail", "/var/lib/libvirt/images/mail.raw");
    assertThat(lab.start("b", "mail").failed().output()).contains(InUse.byGuest("mail"));
  }

  private static void withoutNetwork(LibvirtLab lab) {
    String before = processes(lab);
    assertThat(lab.leasehold("b", "maintenance", "storage", "20m").succeeded().output())
        .contains("Every live host has confirmed", "failover waits");
    aRunBesideTheDaemonIsNamed(lab);
    lab.fault("hang", LEASES, "a", "b");
    assertThat(awaitStatus(lab, "a", "STORAGE OUTAGE")).contains("an outage is announced until");
    lab.awaitEvent("b", "storage_outage");
    lab.fault("ok", LEASES, "b");
    lab.awaitEnd("b", "storage_outage");
    awaitUnrenewed(lab, "a", BEYOND_RESET);
    assertThat(lab.virsh("b", "create", "/run/web.xml").failed().output())
        .contains("through a storage outage, so its leases are free at");
    lab.fault("ok", LEASES, "a");
    lab.awaitEnd("a", "storage_outage");
    assertThat(processes(lab)).isEqualTo(before);

    lab.leasehold("a", "maintenance", "storage", "0").succeeded();
    awaitStatus(lab, "a", "would stop the guests");
    lab.fault("hang", LEASES, "a");
    awaitStatus(lab, "a", "guest web was stopped");
    lab.fault("ok", LEASES, "a");
    lab.awaitEvent("a", "guest_restarted");
    assertThat(lab.state("a", "web")).isEqualTo("running");

    lab.leasehold("a", "stores", "convert", "--to", "sanlock").succeeded();
    assertThat(
            lab.on("b", "sanlock", "direct", "dump", LEASES + "/__LIBVIRT__DISKS__")
                .succeeded()
                .output())
        .contains("laba", "labb");
    awaitStatus(lab, "b", "the store is not converted");
  }

  /** The run does not find the daemon, as if it had begun before the daemon joined. */
  private static void aRunBesideTheDaemonIsNamed(LibvirtLab lab) {
    String run =
        "SANLOCK_RUN_DIR=/nobody setsid %s run --lease-dir %s --io-timeout %d --lease job -- sleep 2999 </dev/null >/dev/null 2>&1 &"
            .formatted(lab.leasehold(), LEASES, IO_TIMEOUT);
    lab.on("a", "sh", "-c", run).succeeded();
    awaitStatus(lab, "a", "the watchdog also guards \"leasehold run\" (pid ");
    eventually(
        "the command is ended", LONG, () -> lab.on("a", "pkill", "-xf", "sleep 2999").code() == 0);
    awaitStatus(lab, "a", "is survived for");
  }

  /** The process ids of the guests, and of the command of {@code leasehold run}. */
  private static String processes(LibvirtLab lab) {
    return Stream.of("a", "b")
        .map(host ->
            lab.on(host, "pgrep", "-f", "^[^ ]*qemu-system.*guest=|^sleep 3000")
                .succeeded()
                .output())
        .collect(Collectors.joining());
  }

  private static String metrics(LibvirtLab lab, String host) {
    String get =
        "exec 3<>/dev/tcp/127.0.0.1/9760; printf 'GET /metrics HTTP/1.0\\r"
            + "\\n"
            + "Host: localhost\\r"
            + "\\n"
            + "\\r"
            + "\\n"
            + "' >&3; cat <&3";
    return lab.on(host, "bash", "-c", get).succeeded().output();
  }

  private static String status(LibvirtLab lab, String host) {
    return lab.leasehold(host, "status", "--all", "--no-wait").output();
  }

  private static String awaitStatus(LibvirtLab lab, String host, String message) {
    return awaitStatus(lab, host, message, text -> text.contains(message));
  }

  private static String awaitStatus(
      LibvirtLab lab, String host, String what, Predicate<String> test) {
    AtomicReference<String> last = new AtomicReference<>("");
    try {
      eventually(what, LONG, () -> test.test(last.updateAndGet(_ -> status(lab, host))));
    } catch (AssertionError e) {
      throw new AssertionError("host " + host + " does not say " + what + ", but\n" + last, e);
    }
    return last.get();
  }

  private static void awaitUnrenewed(LibvirtLab lab, String host, int seconds) {
    String status =
        awaitStatus(
            lab,
            host,
            "that it has not renewed for " + seconds + " s",
            text ->
                text.contains("LOST")
                    || UNRENEWED
                        .matcher(text)
                        .results()
                        .anyMatch(it -> Integer.parseInt(it.group(1)) >= seconds));
    assertThat(status).startsWith("STORAGE OUTAGE");
  }
}
