// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_16LE;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.interop.Programs;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/**
 * The promises of high availability in one story, with real libvirt, swtpm and OVMF. A guest with a
 * TPM crashes, is drained to the other host, outlives an outage of the storage, and fails over
 * after a power cut.
 *
 * <p>In each place the guest writes a new pattern to its disk and a new secret to its TPM, and must
 * still have all earlier ones. The host to which it fails over has run it before, so a stale state
 * would be noticed as well as an empty one. The test reads only JSON and the names of events.
 *
 * <p>A second guest, the {@link Ledger}, runs Linux on ext4 and shares the drain, the outage and
 * the power cut. In the end its disk must be sound, and have each record that it has acknowledged.
 */
@NeedsRoot
@Order(1) // This class takes long, so it begins first.
@Slow
class HighAvailabilityTest {
  private static final String GUEST = "vault";

  /** Reports sort guests by name, so this one comes second. */
  private static final String LINUX = "wages";

  /** The Linux guest must acknowledge so many records after its start and after each event. */
  private static final int RECORDS_PER_PHASE = 20;

  private static final int IO_TIMEOUT = 5;
  private static final int FIRE_TIMEOUT = 20;

  /** Without promises, the guest would have been stopped and its host reset after this time. */
  private static final int BEYOND_RESET_SECONDS = 8 * IO_TIMEOUT + FIRE_TIMEOUT + 5;

  private static final int MIB = 1 << 20;
  private static final int PATTERN_BYTES = 64 << 10;
  private static final String FIRMWARE = "/usr/share/OVMF/OVMF_CODE_4M.fd";
  private static final String VARIABLES = "/var/lib/libvirt/qemu/nvram/vault_VARS.fd";
  private static final String CONSOLE = "/var/log/libvirt/vault.console";
  private static final String LINUX_CONSOLE = "/var/log/libvirt/wages.console";

  private static final String CONF =
      """
      restart_guests = "all"
      restart_reserve = 0
      io_timeout = %d
      watchdog_fire_timeout = %d
      grace_period = 2
      """
          .formatted(IO_TIMEOUT, FIRE_TIMEOUT);

  private static final String DEFINITION =
      """
      <domain type='qemu'><name>%s</name><memory unit='MiB'>128</memory>
        <os><type arch='x86_64' machine='q35'>hvm</type>
          <loader readonly='yes' type='pflash'>%s</loader>
          <nvram template='/usr/share/OVMF/OVMF_VARS_4M.fd'>%s</nvram></os>
        <features><acpi/></features>
        <devices>
          <disk type='file'><driver type='raw' cache='none'/><source file='%s'/><target dev='vda'/></disk>
          <tpm model='tpm-crb'><backend type='emulator' version='2.0'/></tpm>
          <serial type='file'><source path='%s'/></serial>
          <controller type='usb' model='none'/><memballoon model='none'/>
        </devices>
      </domain>
      """;

  private static final String LINUX_DEFINITION =
      """
      <domain type='qemu'><name>%1$s</name><memory unit='MiB'>128</memory>
        <os><type arch='x86_64' machine='pc'>hvm</type>
          <kernel>%2$s.kernel</kernel><initrd>%2$s.initrd</initrd><cmdline>%3$s</cmdline></os>
        <features><acpi/></features>
        <devices>
          <disk type='file'><driver type='qcow2' cache='none'/><source file='%2$s.img'/><target dev='vda'/></disk>
          <serial type='file'><source path='%4$s' append='on'/></serial>
          <controller type='usb' model='none'/><memballoon model='none'/>
        </devices>
      </domain>
      """;

  private LibvirtLab lab;
  private String disk;

  /** What the guest has stored in its TPM. It has written one pattern with each secret. */
  private final List<String> secrets = new ArrayList<>();

  @Test
  void guestsKeepTheirDataThroughACrashADrainAnOutageAndAPowerCut() throws Exception {
    LibvirtLab.require("swtpm", "swtpm_setup");
    Needs.file(FIRMWARE, "ovmf");
    Programs.needFuse();
    Ledger.require();
    Map<String, String> settings =
        Map.of(
            "CONF_LINES", CONF, "WDMD_FIRE", "" + FIRE_TIMEOUT, "LEASES_FS", LibvirtLab.faultFs());
    try (LibvirtLab hosts = LibvirtLab.up(settings)) {
      lab = hosts;
      lab.explained(() -> {
        setUpTheCluster();
        startLinux();
        startTheGuest();
        itCrashesAndIsRestarted();
        itsSnapshotOutlivesAKilledMigration();
        itIsDrainedToTheOtherHost();
        itOutlivesAnOutageOfTheStorage();
        itFailsOverAfterAPowerCut();
        theSurvivorTellsWhatBothHostsHaveRecorded();
        linuxHasEachRecordThatItAcknowledged();
      });
    }
  }

  private void setUpTheCluster() throws IOException {
    lab.run("connect").succeeded();
    lab.allowDrains();
    lab.shareNewKey();
    lab.awaitEvent("a", "lockspace_joined");
    lab.awaitEvent("b", "lockspace_joined");
    lab.leasehold("a", "stores", "convert", "--to", "leasehold").succeeded();
  }

  private void startLinux() {
    Ledger.make(lab.image(LINUX));
    String files = LibvirtLab.IMAGES + "/" + LINUX;
    // After a migration libvirt gives the files back to root, because it takes them for local.
    // So they get the mode that all disks of the lab have.
    lab.sh("a", "chmod 666 " + files + ".*");
    String xml = LINUX_DEFINITION.formatted(LINUX, files, Ledger.kernelOptions(), LINUX_CONSOLE);
    lab.sh("a", "virsh define /dev/stdin <<END\n" + xml + "END");
    lab.start("a", LINUX).succeeded();
  }

  private void startTheGuest() throws IOException {
    disk = lab.disk(GUEST + ".raw");
    String xml = DEFINITION.formatted(GUEST, FIRMWARE, VARIABLES, disk, CONSOLE);
    lab.sh("a", "virsh define /dev/stdin <<END\n" + xml + "END");
    lab.start("a", GUEST).succeeded();
    awaitBoot("a");
    runsOnlyOn("a", "b");
    write("a", "before the crash");
  }

  private void itCrashesAndIsRestarted() throws IOException {
    int boots = bootsInUefiVariables("a");
    lab.sh("a", "kill -KILL " + qemuOn("a").getFirst());

    lab.awaitEvent("a", "guest_restarted");
    awaitBoot("a");
    runsOnlyOn("a", "b");
    assertThat(eventsOfTheGuest("a")).containsExactly("guest_crashed", "guest_restarted");
    assertThat(bootsInUefiVariables("a")).isEqualTo(boots + 1);
    hasAllThatItWrote("a");
    write("a", "before the drain");
  }

  /** The command is killed and the migration fails while no libvirt lists the snapshot. */
  private void itsSnapshotOutlivesAKilledMigration() {
    lab.virsh(
            "a",
            "snapshot-create-as vault one --memspec /run/one.memory --diskspec vda,snapshot=no")
        .succeeded();
    lab.interruptMigration(
        "a",
        GUEST,
        "labb",
        "migrate",
        "virsh snapshot-list vault --name >/run/listed; kill -KILL $command; echo error: refused"
            + " >&2; exit 1");
    assertThat(lab.sh("a", "cat /run/listed")).isEmpty();
    lab.await("a", "the snapshot", () -> currentSnapshot("a").equals("one"));
  }

  private String currentSnapshot(String host) {
    return lab.virsh(host, "snapshot-current", GUEST, "--name").output().strip();
  }

  private void itIsDrainedToTheOtherHost() throws IOException {
    int boots = bootsInUefiVariables("a");
    // Host b has a namesake, whose UEFI variables lie in the file that the guest is going to use.
    String xml = DEFINITION.formatted(GUEST, FIRMWARE, VARIABLES, disk, CONSOLE);
    lab.sh("b", "virsh define /dev/stdin <<END\n" + xml + "END");
    lab.sh("b", "install -m 666 /usr/share/OVMF/OVMF_VARS_4M.fd " + VARIABLES);
    awaitRecords("a", 0, "after its start");
    lab.leasehold("a", "drain").succeeded();
    assertThat(currentSnapshot("b")).isEqualTo("one");

    lab.sh("b", "cmp /usr/share/OVMF/OVMF_VARS_4M.fd /var/lib/leasehold/guests/replaced/*.nvram.*");
    runsOnlyOn("b", "a");
    awaitStatus("a", "the drain in the report", it -> problems(it).contains("host_drained"));
    awaitStatus(
        "b",
        "that the drain and the cover which it takes away are mere notices",
        status ->
            List.of("host_drained", "host_loss_not_covered").stream()
                .map(kind -> HaCluster.problems(status.path("report"), kind, "severity"))
                .allMatch(List.of("notice")::equals));
    assertThat(lab.sh("a", "virsh list --all --name")).isEmpty();
    assertThat(lab.file("a", VARIABLES)).exists();
    assertThat(bootsInUefiVariables("b")).as("a migration boots nothing").isEqualTo(boots);
    hasAllThatItWrote("b");
    // A boot changes the UEFI variables, so that those which stay on host a are stale.
    lab.virsh("b", "reset", GUEST).succeeded();
    awaitBoot("b");
    assertThat(bootsInUefiVariables("b")).isEqualTo(boots + 1);
    write("b", "before the outage");
    lab.leasehold("a", "drain", "--end").succeeded();
    assertThat(lab.query("a", "status", "--no-wait").output()).doesNotContain("is drained");
  }

  private void itOutlivesAnOutageOfTheStorage() throws IOException {
    for (String host : List.of("a", "b")) {
      awaitStatus(host, "a promise", status -> status.at("/report/outages/0/obstacle").isNull());
    }
    List<String> qemu = qemuOn("b");
    awaitRecords("b", 0, "after its migration");

    lab.fault("hang", LibvirtLab.LEASES, "a", "b");
    lab.fault("hang", LibvirtLab.IMAGES, "a", "b");
    // This write stays in flight for the whole outage, as a guest's own write would.
    qemuIo("b", "aio_write -q -P 255 7M 64k");
    lab.awaitEvent("b", "storage_outage");
    int records = records("b");
    awaitStatus(
        "b",
        "an outage that outlasts the leases",
        status -> status.at("/here/unrenewed").asInt() > BEYOND_RESET_SECONDS);
    assertThat(records("b")).as("the records while the storage hangs").isEqualTo(records);
    lab.fault("ok", LibvirtLab.IMAGES, "a", "b");
    lab.fault("ok", LibvirtLab.LEASES, "a", "b");

    for (String host : List.of("a", "b")) {
      lab.await(
          host,
          "the end of the outage",
          () ->
              lab.log(host)
                  .matches(
                      "(?s).*event=storage_outage .*event=resolved problem=storage_outage .*"));
      assertThat(events(host))
          .extracting(event -> event.path("event").asString())
          .containsSubsequence("storage_outage", "resolved")
          .doesNotContain("lease_lost", "host_dead");
    }
    assertThat(qemuOn("b")).as("the guest's process").isEqualTo(qemu);
    runsOnlyOn("b", "a");
    qemuIo("b", "aio_flush");
    hasPattern(7, 255);
    hasAllThatItWrote("b");
    awaitRecords("b", records, "after the outage");
  }

  private void itFailsOverAfterAPowerCut() throws IOException {
    int boots = bootsInUefiVariables("b");
    awaitStatus(
        "b",
        "that the guest would fail over",
        status -> status.at("/verdict/words").asString().contains("any one host may fail"));
    qemuIo("b", "write -q -P 254 6M 64k");
    int records = records("a");
    lab.run("cut", "b").succeeded();

    lab.awaitEvent("a", "lease_taken_over");
    // The first of these restarts has followed the crash.
    lab.await("a", "both failovers", () -> lab.timesOfEvent("a", "guest_restarted") == 3);
    awaitBoot("a");
    JsonNode restart = events("a").stream().filter(this::isOfTheGuest).toList().getLast();
    assertThat(restart.path("event").asString()).isEqualTo("guest_restarted");
    assertThat(restart.at("/facts/lost_with").asString()).isEqualTo("labb");
    assertThat(bootsInUefiVariables("a")).isEqualTo(boots + 1);
    assertThat(qemuOn("a")).hasSize(1);
    awaitStatus(
        "a",
        "the guest's new host",
        it -> it.at("/report/guests/0/host").asString().equals("laba"));
    hasPattern(6, 254);
    assertThat(currentSnapshot("a")).isEqualTo("one");
    write("a", "after the failover");
    hasAllThatItWrote("a");
    awaitRecords("a", records, "after its failover");
  }

  private void theSurvivorTellsWhatBothHostsHaveRecorded() {
    assertThat(lab.json("a", "events"))
        .extracting(it -> it.path("host").asString() + " " + it.path("event").asString())
        .containsSubsequence(
            "laba guest_crashed", "labb guest_moved", "laba guest_restarted", "labb history_gap");
    assertThat(lab.query("a", "why", GUEST).output())
        .containsSubsequence(
            "runs on host laba",
            "labb  guest " + GUEST + " has migrated",
            "it was lost with host labb, and down for ",
            "events of host labb after ");
  }

  private void linuxHasEachRecordThatItAcknowledged() {
    lab.destroy("a", LINUX);
    Programs.Result audit =
        Ledger.audit(
            lab.image(LINUX + ".img"), lab.file("a", LINUX_CONSOLE), lab.file("b", LINUX_CONSOLE));
    assertThat(audit.status()).as(audit.output()).isZero();
    assertThat(audit.output()).as("only the failover boots Linux again").contains(" in 2 boots");
  }

  // ---- what the guests write ----

  private int records(String host) {
    return Ledger.records(lab.file(host, LINUX_CONSOLE));
  }

  /** Waits until Linux has acknowledged the records of one phase on a host, beyond earlier ones. */
  private void awaitRecords(String host, int earlier, String when) {
    lab.await(
        host,
        "%d records of Linux %s".formatted(RECORDS_PER_PHASE, when),
        () -> {
          assertThat(Files.readString(lab.file(host, LINUX_CONSOLE), ISO_8859_1))
              .doesNotContain("ERROR ");
          return records(host) >= earlier + RECORDS_PER_PHASE;
        });
  }

  private void write(String host, String secret) throws IOException {
    secrets.add(secret);
    int number = secrets.size();
    qemuIo(host, "write -q -P %1$d %1$dM 64k".formatted(number));
    try (GuestTpm tpm = GuestTpm.of(lab, host, GUEST)) {
      tpm.store(number, secret);
    }
  }

  private void hasAllThatItWrote(String host) throws IOException {
    try (GuestTpm tpm = GuestTpm.of(lab, host, GUEST)) {
      for (int number = 1; number <= secrets.size(); number++) {
        assertThat(tpm.read(number)).isEqualTo(secrets.get(number - 1));
        hasPattern(number, number);
      }
    }
  }

  private void hasPattern(int mebibyte, int value) throws IOException {
    byte[] image = Files.readAllBytes(lab.image(disk));
    assertThat(Arrays.copyOfRange(image, mebibyte * MIB, mebibyte * MIB + PATTERN_BYTES))
        .as("the disk at %d MiB", mebibyte)
        .containsOnly((byte) value);
  }

  private void qemuIo(String host, String command) {
    String device = "/machine/peripheral/virtio-disk0/virtio-backend";
    assertThat(lab.monitor(host, GUEST, "qemu-io -d %s \"%s\"".formatted(device, command)))
        .isBlank();
  }

  /**
   * Reads the UEFI variable MTC, to which OVMF adds one at each boot. The file keeps earlier values
   * of a variable, too, and the last one counts.
   */
  private int bootsInUefiVariables(String host) throws IOException {
    byte[] variables = Files.readAllBytes(lab.file(host, VARIABLES));
    String name = new String("MTC\0".getBytes(UTF_16LE), ISO_8859_1);
    int at = new String(variables, ISO_8859_1).lastIndexOf(name);
    assertThat(at).as("the place of the variable MTC on host %s", host).isPositive();
    return ByteBuffer.wrap(variables).order(ByteOrder.LITTLE_ENDIAN).getInt(at + name.length());
  }

  /** Waits until OVMF has found nothing to boot and has opened its shell, where it is idle. */
  private void awaitBoot(String host) {
    lab.await(
        host,
        "the UEFI shell",
        () -> {
          assertThat(qemuOn(host)).as("the guest's process on host %s", host).hasSize(1);
          return Files.readString(lab.file(host, CONSOLE), ISO_8859_1).contains("Shell>");
        });
  }

  // ---- what the hosts say ----

  /** Counts the guest's processes, and waits until the other host reports the same. */
  private void runsOnlyOn(String host, String other) {
    assertThat(lab.state(host, GUEST)).isEqualTo("running");
    assertThat(qemuOn(host)).hasSize(1);
    assertThat(qemuOn(other)).isEmpty();
    awaitStatus(
        other,
        "a protected guest on host " + host,
        status -> {
          JsonNode guest = status.at("/report/guests/0");
          return guest.path("state").asString().equals("running")
              && guest.path("host").asString().equals("lab" + host)
              && guest.path("protected").asBoolean();
        });
  }

  private List<String> qemuOn(String host) {
    return lab.on(host, "pgrep", "-f", "^[^ ]*qemu-system.*guest=" + GUEST)
        .output()
        .lines()
        .toList();
  }

  private JsonNode status(String host) {
    return lab.json(host, "status --no-wait").getFirst();
  }

  private void awaitStatus(String host, String what, Predicate<JsonNode> condition) {
    try {
      lab.await(host, what, () -> condition.test(status(host)));
    } catch (AssertionError e) {
      throw new AssertionError(e.getMessage() + "\n" + status(host).toPrettyString(), e);
    }
  }

  private static List<String> problems(JsonNode status) {
    return status.at("/report/problems").findValuesAsString("kind");
  }

  private List<JsonNode> events(String host) {
    return lab.json(host, "events --local");
  }

  private boolean isOfTheGuest(JsonNode event) {
    // The message of an incident follows the events that it tells of at no fixed time.
    return event.at("/facts/guest").asString().equals(GUEST)
        && !event.path("event").asString().equals("incident");
  }

  private List<String> eventsOfTheGuest(String host) {
    return events(host).stream()
        .filter(this::isOfTheGuest)
        .map(event -> event.path("event").asString())
        .toList();
  }
}
