// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static dev.leasehold.interop.libvirt.LibvirtLab.eventually;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.interop.Programs;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.testkit.NeedsRoot;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * Failover with real libvirt on a lease device, and with disks on another storage than the store.
 * Run by name only. The stories mostly wait for hosts to count as dead, so they run side by side.
 */
@NeedsRoot
@Execution(ExecutionMode.CONCURRENT)
class FailoverStorageRuns {
  private static final Duration LONG = Duration.ofMinutes(3);
  private static final List<String> HOSTS = List.of("a", "b");
  private static final String CONF =
      """
      restart_guests = "all"
      restart_reserve = 0
      io_timeout = 5
      watchdog_fire_timeout = 30
      grace_period = 2
      """;

  @BeforeAll
  static void require() {
    LibvirtLab.require();
    Programs.needFuse();
  }

  /** The device is first as small as one that was formatted without room for records. */
  @Test
  void aDeviceAloneIsEnough(@TempDir Path directory) throws Exception {
    Path image = directory.resolve("device");
    resize(image, 24);
    String device = losetup("--find", "--show", image.toString());
    try {
      Path conf = Files.writeString(directory.resolve("conf"), CONF);
      LeaseholdConfig config = ConfigFiles.read(conf, directory.resolve("none")).config();
      LeaseStore.at(
              new LinuxHost(new LinuxStorage(), new LinuxClock(), directory),
              new StoreAddress(device))
          .initialize(
              new LeaseStore.FirstLockspace(
                  UUID.randomUUID(), config.ioTimeout(), false, OptionalInt.empty()),
              config,
              _ -> {});
      try (LibvirtLab lab = up(true, "disk_lease_dir = \"" + device + "\"")) {
        lab.explained(() -> onDevice(lab, image, device));
      }
    } finally {
      String _ = losetup("--detach", device);
    }
  }

  private static void onDevice(LibvirtLab lab, Path image, String device) throws Exception {
    shareKey(lab);
    start(lab, "web", lab.disk("web.raw"));
    assertThat(flowing(lab.leasehold("a", "check")))
        .contains("has no room for the records of guests");

    resize(image, 64);
    String _ = losetup("--set-capacity", device);
    start(lab, "off", lab.disk("off.raw"));
    start(lab, "local", newDisk(lab, "/var/lib/libvirt/local.raw"));
    awaitRecords(lab, "web", "off", "local");
    lab.leasehold("b", "ha", "off", "off").succeeded();
    lab.leasehold("a", "key", "new").succeeded();
    lab.bringKey();
    for (String host : HOSTS) {
      eventually(
          "the old key is retired", LONG, () -> lab.leasehold(host, "key", "retire").code() == 0);
    }

    lab.run("cut", "a").succeeded();
    lab.awaitLog("b", "guest web was restarted on host");
    lab.awaitLog("b", "it has the local disk /var/lib/libvirt/local.raw");
    assertThat(running(lab, "b")).containsExactly("web");
  }

  /** The hosts have no watchdog, so only the fencing can let a guest start. */
  @Test
  void fencingFreesTheLeasesOfDisksOnAnyStorage() throws Exception {
    try (LibvirtLab lab = up(false, "fence_command = \"true\"\nfence_hosts = \"laba labb\"")) {
      lab.explained(() -> fenced(lab));
    }
  }

  private static void fenced(LibvirtLab lab) throws IOException {
    shareKey(lab);
    String far = mountFar(lab);
    start(lab, "far", newDisk(lab, far + "/far.raw"));
    start(lab, "both", lab.disk("both.raw"), newDisk(lab, far + "/both.raw"));
    awaitRecords(lab, "far", "both");

    lab.run("cut", "a").succeeded();
    for (String guest : List.of("far", "both")) {
      lab.awaitLog("b", "guest " + guest + " was restarted on host");
    }
    assertThat(running(lab, "b")).containsExactly("both", "far");
  }

  private static LibvirtLab up(boolean hasWatchdog, String moreSettings) throws Exception {
    Map<String, String> settings = new HashMap<>();
    settings.put("CONF_LINES", CONF + moreSettings);
    settings.put("LEASES_FS", LibvirtLab.faultFs());
    settings.put("WDMD_FIRE", hasWatchdog ? "30" : "");
    return LibvirtLab.up(settings);
  }

  private static void shareKey(LibvirtLab lab) {
    lab.leasehold("a", "key", "new").succeeded();
    lab.bringKey();
  }

  /** Mounts a second storage on both hosts, and returns its path. */
  private static String mountFar(LibvirtLab lab) throws IOException {
    Path backing = Files.createDirectories(lab.leases().resolveSibling("backing"));
    String far = Files.createDirectory(lab.leases().resolveSibling("far")).toString();
    for (String host : HOSTS) {
      lab.on(
              host,
              "sh",
              "-c",
              "setsid %s %s %s allow_other </dev/null >/dev/null 2>&1 &"
                  .formatted(LibvirtLab.faultFs(), backing, far))
          .succeeded();
      eventually(
          "it is mounted", LONG, () -> lab.on(host, "test", "-e", far + "/.fault").code() == 0);
    }
    return far;
  }

  private static String newDisk(LibvirtLab lab, String path) {
    lab.on("a", "truncate", "-s", "1M", path).succeeded();
    return path;
  }

  private static void start(LibvirtLab lab, String guest, String... disks) {
    lab.define("a", guest, disks);
    lab.start("a", guest).succeeded();
  }

  private static void awaitRecords(LibvirtLab lab, String... guests) {
    for (String guest : guests) {
      eventually(
          "host b reads the record of " + guest,
          LONG,
          () -> lab.leasehold("b", "guests", guest, "--xml").code() == 0);
    }
  }

  private static List<String> running(LibvirtLab lab, String host) {
    return lab.virsh(host, "list", "--name")
        .output()
        .lines()
        .filter(it -> !it.isBlank())
        .sorted()
        .toList();
  }

  private static String flowing(LibvirtLab.Result result) {
    return result.output().replaceAll("\\s+", " ");
  }

  private static void resize(Path image, int mebibytes) throws IOException {
    try (RandomAccessFile file = new RandomAccessFile(image.toFile(), "rw")) {
      file.setLength((long) mebibytes << 20);
    }
  }

  private static String losetup(String... arguments) throws IOException, InterruptedException {
    Process process =
        new ProcessBuilder(Stream.concat(Stream.of("losetup"), Stream.of(arguments)).toList())
            .redirectErrorStream(true)
            .start();
    String said = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    assertThat(process.waitFor()).as(said).isZero();
    return said.strip();
  }
}
