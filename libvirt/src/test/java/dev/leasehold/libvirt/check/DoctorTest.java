// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.lease.DeviceStorage;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.ondisk.AreaImages;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

@Execution(ExecutionMode.CONCURRENT) // mostly waits
class DoctorTest {
  private static final Name LOCKSPACE = Name.of(LeaseholdConfig.LOCKSPACE);

  /** Seconds: a write may take a quarter of that, also on a busy machine. */
  private static final int IO_TIMEOUT = 20;

  private static final String MODULES = "usr/lib/x86_64-linux-gnu/libvirt/";
  private static final String QEMU_DRIVER = "connection-driver/libvirt_driver_qemu.so";

  private final List<AutoCloseable> open = new ArrayList<>();
  private Path root;
  private Path leases;
  private List<HostEnvironment.Program> programs = List.of();
  private Optional<String> lockService = Optional.of("leasehold.service");
  private long hostId;

  @BeforeEach
  void makeAGoodHost() throws IOException {
    // The path is short, for sockets, and on a disk, for direct I/O. No user can replace its
    // parents.
    root = Files.createTempDirectory(Path.of("/var/tmp"), "lh");
    leases = Files.createDirectories(root.resolve("leases"));
    Files.setPosixFilePermissions(leases, PosixFilePermissions.fromString("rwx------"));
    write("etc/libvirt/qemu.conf", "# user = \"root\"\nlock_manager = \"lockd\"\n");
    write("etc/libvirt/qemu-lockd.conf", "# nothing\n");
    write(MODULES + QEMU_DRIVER, "");
    write(MODULES + "lock-driver/lockd.so", "");
    listen("run/v");
    listen("run/wdmd/wdmd.sock");
    Files.write(leases.resolve(LeaseholdConfig.LOCKSPACE), lockspace("kvm1", 1, IO_TIMEOUT));
    byte[] lease = new byte[1 << 20];
    AreaImages.resource(LOCKSPACE, Name.of(LeaseName.ofPath("/a")), Geometry.SECTOR_512, 14)
        .writeTo(MemorySegment.ofArray(lease), 0);
    Files.write(leases.resolve(LeaseName.ofPath("/a")), lease);
  }

  @AfterEach
  void removeIt() throws Exception {
    for (AutoCloseable resource : open) {
      resource.close();
    }
    try (var paths = Files.walk(root)) {
      for (Path path : paths.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(path);
      }
    }
  }

  private void write(String path, String text) throws IOException {
    Path file = root.resolve(path);
    Files.createDirectories(file.getParent());
    Files.writeString(file, text);
  }

  private void listen(String path) throws IOException {
    Path file = root.resolve(path);
    Files.createDirectories(file.getParent());
    // The address by way of a descriptor's directory would be longer still.
    Path relative = Path.of("").toAbsolutePath().relativize(file);
    ServerSocketChannel channel = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
    channel.bind(UnixDomainSocketAddress.of(relative));
    open.add(channel);
  }

  /** A lockspace in which host id 3 is held. */
  private static byte[] lockspace(String owner, long timestamp, int ioTimeout) {
    byte[] bytes = new byte[1 << 20];
    MemorySegment segment = MemorySegment.ofArray(bytes);
    AreaImages.lockspace(LOCKSPACE, Geometry.SECTOR_512, 1).writeTo(segment, 0);
    LeaderRecord fresh = LeaderRecord.decode(segment, 1024);
    fresh.deltaAcquired(3, Name.of(owner), timestamp, ioTimeout).encodeSector(segment, 1024, 512);
    return bytes;
  }

  /** The same, of a host for whose sign of life nobody waits long. */
  private static byte[] lockspace(String owner, long timestamp) {
    return lockspace(owner, timestamp, 3);
  }

  private List<CheckResult> examine(String conf) throws Exception {
    String text = "virtlockd_socket = \"/run/v\"\nio_timeout = " + IO_TIMEOUT + "\n" + conf;
    ConfFile file = ConfFile.parse("l", text.getBytes(StandardCharsets.UTF_8));
    ConfigFiles files = ConfigFiles.of(file, ConfFile.empty("q"));
    return Doctor.examine(host(), files, leases.toString());
  }

  private HostEnvironment host() {
    return new HostEnvironment(
        Path.of("").toAbsolutePath().relativize(root),
        root.resolve("state"),
        new DeviceStorage(new LinuxStorage()),
        programs,
        "kvm9",
        lockService,
        Optional::empty,
        () -> hostId);
  }

  private static void assertFound(
      List<? extends CheckResult> findings, String level, Topic topic, String message) {
    assertThat(findings)
        .as("%s %s %s", level, topic, message)
        .anyMatch(finding ->
            level(finding).equals(level)
                && finding.topic() == topic
                && finding.cause().contains(message)
                && finding.remedy().isEmpty() == level.equals("OK"));
  }

  @Test
  void aGoodHost() throws Exception {
    List<CheckResult> findings = examine("");
    // The build's disk is no shared one.
    assertThat(findings)
        .filteredOn(finding -> finding.topic() != Topic.SHARED)
        .as("%s", findings)
        .allMatch(finding -> level(finding).equals("OK"));
    assertFound(findings, "OK", Topic.DIRECT_IO, "direct I/O works");
    assertFound(findings, "OK", Topic.LOCKSPACE, "1 host ids are taken");
    assertFound(findings, "OK", Topic.LEASES, "1 leases, all of them sound");
    assertFound(findings, "CRITICAL", Topic.SHARED, "which no other host sees");
    try (var files = Files.list(leases)) {
      assertThat(files).as("no probe is left").hasSize(2);
    }
  }

  @Test
  void libvirtThatDoesNotAsk() throws Exception {
    write("etc/libvirt/qemu.conf", "# lock_manager = \"lockd\"\n");
    assertFound(examine(""), "CRITICAL", Topic.LIBVIRT, "not configured to ask");
    write("etc/libvirt/qemu.conf", "lock_manager = \"nop\"\n");
    assertFound(examine(""), "CRITICAL", Topic.LIBVIRT, "protects nothing");
    write("etc/libvirt/qemu.conf", "lock_manager = \n");
    assertFound(examine(""), "WARNING", Topic.LIBVIRT, "expecting a value");
    write("etc/libvirt/qemu.conf", "lock_manager = \"sanlock\"\n");
    assertFound(examine(""), "CRITICAL", Topic.LIBVIRT, "takes no leases for disks");
    write("etc/libvirt/qemu-sanlock.conf", "auto_disk_leases = 1\n");
    assertFound(examine(""), "WARNING", Topic.LIBVIRT, "needs a host_id");
    Files.delete(root.resolve("etc/libvirt/qemu.conf"));
    assertFound(examine(""), "CRITICAL", Topic.LIBVIRT, "not configured to ask");
    write("etc/libvirt/qemu.conf", "# left behind by a package that was removed\n");
    Files.delete(root.resolve(MODULES + QEMU_DRIVER));
    assertFound(examine(""), "WARNING", Topic.LIBVIRT, "not installed");
    assertThat(fault(true, false)).isEmpty();
  }

  /** Why the daemon says NOT PROTECTED, with these values of its two settings; empty if not. */
  private String fault(boolean autoDiskLeases, boolean requiresLease) {
    return LibvirtLocking.below(root)
        .fault(autoDiskLeases, requiresLease)
        .map(CheckResult::cause)
        .orElse("");
  }

  @Test
  void libvirtThatWasStartedBeforeQemuConfWasRepaired() throws Exception {
    write("run/virtqemud.pid", "42");
    write("proc/42/maps", "/" + MODULES + QEMU_DRIVER + "\n");
    Path pidFile = root.resolve("run/virtqemud.pid");
    Files.setLastModifiedTime(pidFile, FileTime.from(Instant.now().plusSeconds(60)));
    assertThat(fault(true, false)).as("it is still starting").isEmpty();

    Files.setLastModifiedTime(pidFile, FileTime.from(Instant.now().minusSeconds(60)));
    // An old copy of the file was put back.
    Files.setLastModifiedTime(root.resolve("etc/libvirt/qemu.conf"), FileTime.fromMillis(0));
    assertFound(examine(""), "CRITICAL", Topic.LIBVIRT, "virtqemud was started without");

    write("proc/42/maps", "/" + MODULES + QEMU_DRIVER + "\n/" + MODULES + "lock-driver/lockd.so\n");
    assertThat(fault(true, false)).as("another line of the file was changed").isEmpty();
    write("proc/42/maps", "/usr/bin/sleep\n");
    assertThat(fault(true, false)).as("the pid file is stale").isEmpty();
  }

  @Test
  void disksWithoutAutomaticLeasesAreAFaultUnlessTheSiteHasChosenThat() throws Exception {
    assertThat(fault(false, false)).contains("require_lease_for_disks = 0");
    write("etc/libvirt/qemu-lockd.conf", "auto_disk_leases = 0\n");
    assertThat(fault(true, false)).contains("asks for no disk");
    assertThat(examine("")).containsOnlyOnce(LibvirtLocking.LOCKD_SKIPS_DISKS);
    assertThat(fault(false, true)).as("each guest has a lease element").isEmpty();

    write("etc/libvirt/qemu.conf", "lock_manager = \"sanlock\"\n");
    assertThat(fault(true, false)).as("the plugin refuses a guest without a lease").isEmpty();
    write("etc/libvirt/qemu-sanlock.conf", "auto_disk_leases = 0\nrequire_lease_for_disks = 0\n");
    assertThat(fault(true, false)).contains("takes no leases for disks");
    assertThat(fault(false, false)).as("a manager such as VDSM names the leases").isEmpty();
  }

  @Test
  void aRunningVirtlockdIsAFaultUnlessItsSocketIsRedirected() throws Exception {
    write("run/virtlockd.pid", "43");
    assertThat(fault(true, false)).as("the pid file is stale").isEmpty();
    write("proc/43/comm", "virtlockd\n");
    assertThat(fault(true, false)).contains("libvirt asks virtlockd");
    write("etc/systemd/system/virtlockd.socket.d/leasehold.conf", "");
    assertThat(fault(true, false)).isEmpty();
  }

  @Test
  void libvirtThatHidesThePaths() throws Exception {
    write("etc/libvirt/qemu-lockd.conf", "file_lockspace_dir = \"/x\"\nauto_disk_leases = 0\n");
    List<CheckResult> findings = examine("");
    assertFound(findings, "CRITICAL", Topic.LIBVIRT, "sets file_lockspace_dir");
    assertFound(findings, "CRITICAL", Topic.LIBVIRT, "asks for no disk");
  }

  @Test
  void daemonsThatRunOrDoNot() throws Exception {
    programs =
        List.of(
            new HostEnvironment.Program("virtlockd", Optional.empty()),
            new HostEnvironment.Program("libvirtd", Optional.of(Instant.EPOCH)));
    List<CheckResult> findings = examine("sanlock_socket = \"\"\n");
    String virtlockd = "libvirt asks virtlockd";
    assertThat(findings)
        .as("it runs, and nobody asks it")
        .noneMatch(finding -> finding.cause().contains(virtlockd));
    assertFound(findings, "WARNING", Topic.LIBVIRT, "was changed after libvirt was started");
    for (var service : List.of(Optional.of("virtlockd.service"), Optional.<String>empty())) {
      lockService = service;
      assertFound(examine(""), "CRITICAL", Topic.DAEMON, virtlockd);
    }
    programs = List.of();
    open.getFirst().close();
    assertFound(examine(""), "WARNING", Topic.DAEMON, "nobody serves");
  }

  /** Debian 13 has it in a package that is only recommended. */
  @Test
  void libvirtWithoutItsLockDriver() throws Exception {
    Files.delete(root.resolve(MODULES + "lock-driver/lockd.so"));
    assertFound(examine(""), "CRITICAL", Topic.LIBVIRT, "libvirt has no lockd driver");
    write("etc/libvirt/qemu.conf", "# asks nobody yet\n");
    LeaseholdConfig config = ConfigFiles.of(ConfFile.empty("l"), ConfFile.empty("q")).config();
    assertFound(
        Doctor.lockdDriver(host(), config), "CRITICAL", Topic.LIBVIRT, "has no lockd driver");
    write("etc/libvirt/qemu.conf", "lock_manager = \"lockd\"\n");
    write(MODULES + "lock-driver/lockd.so", "");
    assertThat(examine("")).noneMatch(finding -> finding.cause().contains("has no lockd driver"));
  }

  @Test
  void watchdogs() throws Exception {
    assertFound(
        examine("watchdog = \"none\"\n"), "CRITICAL", Topic.WATCHDOG, "watchdog = \"none\"");
    String device = "watchdog_device = \"/dev/w\"\n";
    assertFound(
        examine("watchdog = \"device\"\n" + device),
        "CRITICAL",
        Topic.WATCHDOG,
        "there is no device /dev/w");
    open.getLast().close();
    assertFound(examine(device), "CRITICAL", Topic.WATCHDOG, "wdmd does not run");
    write("dev/w", "");
    assertFound(examine(device), "CRITICAL", Topic.WATCHDOG, "/dev/w is not a device");
    Files.delete(root.resolve("dev/w"));
    Files.createSymbolicLink(root.resolve("dev/w"), Path.of("/dev/null"));
    write("sys/class/watchdog/w/identity", "Software Watchdog\n");
    String used = "there is a device /dev/w (Software Watchdog), which the daemon's guard feeds";
    assertFound(examine(device), "OK", Topic.WATCHDOG, used);
    assertFound(examine("watchdog = \"device\"\n" + device), "OK", Topic.WATCHDOG, used);
    write("proc/7/comm", "watchdog\n");
    Path descriptors = Files.createDirectories(root.resolve("proc/7/fd"));
    Files.createSymbolicLink(descriptors.resolve("3"), Path.of("/dev/w"));
    String rival = "watchdog (pid 7) has the watchdog device /dev/w open";
    assertFound(examine(device), "CRITICAL", Topic.WATCHDOG, rival);
    write("proc/7/comm", "java\n");
    write("proc/7/cmdline", "java\0leasehold-daemon-guard\0/run/sanlock\0");
    assertFound(examine(device), "OK", Topic.WATCHDOG, used);
    Files.delete(descriptors.resolve("3"));
    Files.createSymbolicLink(descriptors.resolve("4"), Path.of("/dev/null"));
    assertFound(examine(device), "CRITICAL", Topic.WATCHDOG, "the daemon does not use /dev/w");
    write("sys/class/watchdog/w/nowayout", "1\n");
    write("sys/class/watchdog/w/max_timeout", "16\n");
    assertFound(examine(device), "CRITICAL", Topic.WATCHDOG, "/dev/w can neither be set to 60 s");
    write("sys/class/watchdog/w/options", "0x8580\n");
    assertFound(examine(device), "CRITICAL", Topic.WATCHDOG, "/dev/w only raises an alarm");
    assertFound(
        examine("watchdog = \"wdmd\"\n" + device), "CRITICAL", Topic.WATCHDOG, "wdmd does not run");
  }

  @Test
  void wdmdMustHalveTheTimeoutOfAChipThatCountsTwice() throws Exception {
    write("sys/class/watchdog/watchdog0/identity", "iTCO_wdt\n");
    write("sys/class/watchdog/watchdog0/timeout", "60\n");
    assertFound(
        examine(""),
        "CRITICAL",
        Topic.WATCHDOG,
        "wdmd runs, but the watchdog /dev/watchdog (iTCO_wdt)");
    write("sys/class/watchdog/watchdog0/timeout", "30\n");
    assertFound(examine(""), "OK", Topic.WATCHDOG, "wdmd runs");
  }

  @Test
  void aWatchdogThatWdmdCannotStopIsAWarning() throws Exception {
    write("sys/class/watchdog/watchdog0/identity", "Software Watchdog\n");
    write("sys/class/watchdog/watchdog0/nowayout", "0\n");
    assertFound(examine(""), "OK", Topic.WATCHDOG, "wdmd");
    write("sys/class/watchdog/watchdog0/nowayout", "1\n");
    assertFound(examine(""), "WARNING", Topic.WATCHDOG, "nowayout");
  }

  @Test
  void wdmdIsJudgedByTheDeviceThatItHasOpen() throws Exception {
    write("sys/class/watchdog/watchdog0/identity", "iTCO_wdt\n");
    write("proc/7/comm", "wdmd\n");
    Path descriptors = Files.createDirectories(root.resolve("proc/7/fd"));
    Files.createSymbolicLink(descriptors.resolve("0"), Path.of("/dev/null"));
    Files.createSymbolicLink(descriptors.resolve("3"), Path.of("/dev/watchdog1"));
    assertFound(examine(""), "OK", Topic.WATCHDOG, "wdmd runs");
    write("sys/class/watchdog/watchdog1/identity", "iTCO_wdt\n");
    assertFound(
        examine(""),
        "CRITICAL",
        Topic.WATCHDOG,
        "wdmd runs, but the watchdog /dev/watchdog1 (iTCO_wdt)");
  }

  @Test
  void theLeaseDirectory() throws Exception {
    Files.setPosixFilePermissions(leases, PosixFilePermissions.fromString("rwxrwxrwx"));
    Files.write(leases.resolve(LeaseName.ofPath("/b")), new byte[0]);
    List<CheckResult> findings = examine("auto_disk_leases = 0\n");
    assertFound(findings, "CRITICAL", Topic.PERMISSIONS, "every user of this host");
    assertFound(findings, "WARNING", Topic.LEASES, LeaseName.ofPath("/b"));
    assertFound(findings, "CRITICAL", Topic.CONFIGURATION, "auto_disk_leases = 0");
    Files.delete(leases.resolve(LeaseholdConfig.LOCKSPACE));
    assertFound(examine(""), "CRITICAL", Topic.LOCKSPACE, "2 leases but no lockspace");
    Files.delete(leases.resolve(LeaseName.ofPath("/a")));
    Files.delete(leases.resolve(LeaseName.ofPath("/b")));
    assertFound(examine(""), "WARNING", Topic.LOCKSPACE, "no lockspace yet");
    Files.writeString(leases.resolve(LeaseholdConfig.LOCKSPACE), "short");
    assertFound(examine(""), "CRITICAL", Topic.LOCKSPACE, "cannot be used");
    leases = root.resolve("none");
    assertFound(examine(""), "WARNING", Topic.DIRECTORY, "does not exist");
  }

  /** Only what is damaged may be removed: other hosts may use what this one cannot read. */
  @Test
  void aLockspaceThatThisHostCannotRead() throws Exception {
    Path lockspace = leases.resolve(LeaseholdConfig.LOCKSPACE);
    byte[] area = lockspace("kvm1", 1);
    byte[] later = area.clone();
    later[6] = 9; // the high half of the version
    for (byte[] content : List.of(later, new byte[0])) {
      Files.write(lockspace, content);
      assertThat(examine(""))
          .filteredOn(finding -> finding.topic() == Topic.LOCKSPACE)
          .singleElement()
          .satisfies(finding -> {
            assertThat(level(finding)).isEqualTo("CRITICAL");
            assertThat(finding.remedy()).containsIgnoringCase("do not remove");
          });
    }
    Files.write(lockspace, new byte[area.length]);
    assertThat(examine(""))
        .anyMatch(finding -> finding.remedy().contains("only if no guest on any host"));
  }

  @Test
  void aDeviceHasNoFileToRemove() throws Exception {
    leases = Files.write(root.resolve("device.img"), new byte[8 << 20]);
    LeaseStore.at(host().system(), new StoreAddress(leases.toString()))
        .initialize(
            new LeaseStore.FirstLockspace(UUID.randomUUID(), 10, false, OptionalInt.empty()),
            ConfigFiles.of(ConfFile.empty("ours"), ConfFile.empty("theirs")).config(),
            _ -> {});
    byte[] device = Files.readAllBytes(leases);
    Files.write(leases, Arrays.copyOf(device, 4 << 20));
    assertFound(examine(""), "WARNING", Topic.DIRECTORY, "it was formatted for 8 MiB");
    System.arraycopy(lockspace("kvm1", 1), 1024, device, 1024, 512);
    Arrays.fill(device, 0, 512, (byte) 0); // somebody has made a partition table
    Files.write(leases, device);
    assertThat(examine(""))
        .filteredOn(finding -> finding.topic() == Topic.LOCKSPACE)
        .singleElement()
        .extracting(CheckResult::remedy)
        .asString()
        .contains("only if no guest on any host", "make a new lease device")
        .doesNotContain("file");
  }

  @Test
  void aGroupThatMayNotMakeLeases() throws Exception {
    assertFound(examine("group = \"+4\"\n"), "WARNING", Topic.PERMISSIONS, "group is set to 4");
    assertThat(examine("user = \"root\"\ngroup = \"root\"\n"))
        .noneMatch(finding -> finding.cause().contains("group is set"));
  }

  @Test
  void theHostId() throws Exception {
    Path lockspace = leases.resolve(LeaseholdConfig.LOCKSPACE);
    assertFound(examine("host_id = 4\n"), "OK", Topic.HOST_ID, "free or this host's own");
    Files.write(lockspace, lockspace("3f1c.kvm9", 1, 1));
    assertFound(examine("host_id = 3\n"), "OK", Topic.HOST_ID, "free or this host's own");
    Files.write(lockspace, lockspace("rack7", 1, 1));
    assertFound(
        examine("host_id = 3\nhost_name = \"rack7\"\n"),
        "OK",
        Topic.HOST_ID,
        "free or this host's own");
    Files.write(lockspace, lockspace("3f1c2b00-9a8d-4c5e-8f00-0123456789ab.kvm1", 1));
    assertFound(examine("host_id = 3\n"), "WARNING", Topic.HOST_ID, "was taken by kvm1");
    hostId = 3;
    assertFound(examine("host_id = 3\n"), "OK", Topic.HOST_ID, "this host's own");
    assertFound(examine(""), "OK", Topic.HOST_ID, "a free host id");
  }

  @Test
  void hostsThatFenceCommandMayNotSwitchOff() throws Exception {
    assertThat(examine("fence_command = \"off\"\n"))
        .noneMatch(finding -> finding.cause().contains("fence_command"));
    Files.write(leases.resolve(LeaseholdConfig.LOCKSPACE), lockspace("rack", 1, IO_TIMEOUT));
    assertThat(examine("")).noneMatch(finding -> finding.cause().contains("fence_command"));
    assertThat(examine("fence_command = \"off\"\n"))
        .anyMatch(finding -> finding.remedy().contains("set fence_hosts = 'kvm* rack' in"));
  }

  private static String level(CheckResult result) {
    return result instanceof Problem problem ? problem.severity().name() : "OK";
  }
}
