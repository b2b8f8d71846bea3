// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.OutageSettings;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.lease.Timing;
import dev.leasehold.libvirt.LockRecovery;
import dev.leasehold.linux.SystemProgram;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class OutageCheckTest {
  private static final SystemProgram NO_MULTIPATH = _ -> Optional.of(List.of("No devices found"));

  @TempDir Path root;

  @BeforeEach
  void mount() throws IOException {
    write(
        "proc/self/mountinfo",
        """
        1 0 8:1 / / rw - ext4 /dev/sda1 rw
        2 1 0:40 / /four rw - nfs4 nas:/a rw,vers=4.2,hard,clientaddr=10.9.0.1,local_lock=none,addr=10.1.0.9
        3 1 0:41 / /soft rw - nfs nas:/b rw,vers=3,soft,nolock,local_lock=all
        4 1 0:42 / /three rw - nfs nas:/c rw,vers=3,hard,local_lock=none
        """);
  }

  private void write(String file, String text) throws IOException {
    Files.createDirectories(root.resolve(file).getParent());
    Files.writeString(root.resolve(file), text);
  }

  private List<String> warnings(boolean failsOverFast, SystemProgram programs, String... paths) {
    return OutageCheck.of(root, failsOverFast, List.of(paths), programs).stream()
        .filter(it -> it instanceof Problem problem && problem.severity() == Severity.WARNING)
        .map(CheckResult::cause)
        .toList();
  }

  @Test
  void aShareThatFollowsLinksIsNamedOnceAndOnlyIfItIsUsed() {
    assertThat(
            SymbolicLinkCheck.of(
                root, "/four/a", List.of("/four/a", "/four/b", "/var/disk", "rbd:vms/a")))
        .singleElement()
        .satisfies(it ->
            assertThat(it.cause()).startsWith("/four is mounted without nosymfollow and nodev,"));
  }

  @Test
  void aSoftMountIsNamedOnceAndOnlyIfItIsUsed() {
    assertThat(warnings(false, NO_MULTIPATH, "/three/leases", "/var/disk")).isEmpty();
    assertThat(warnings(false, NO_MULTIPATH, "/soft/a", "/soft/b"))
        .singleElement()
        .asString()
        .startsWith("/soft is a soft mount");
  }

  @Test
  void locksOfVersion4AreNamedUnlessTheyAreRecovered() throws IOException {
    assertThat(warnings(false, NO_MULTIPATH, "/four/a"))
        .singleElement()
        .asString()
        .contains("may drop");
    write("sys/module/nfs/parameters/recover_lost_locks", "Y\n");
    assertThat(warnings(false, NO_MULTIPATH, "/four/a")).isEmpty();
  }

  @Test
  void aProgramThatKeepsTheRecoveryOfLocksOffIsNamed() throws IOException {
    write(LockRecovery.MODULE_OPTIONS.substring(1), "");
    LockRecovery recovery = new LockRecovery(root);
    assertThat(warnings(false, NO_MULTIPATH, "/four/a")).isEmpty();
    assertThat(OutageCheck.blockedRecovery(recovery, "/four/a")).isEmpty();
    write("proc/locks", "1: POSIX  ADVISORY  WRITE 77 00:28:9 0 EOF\n");
    assertThat(OutageCheck.blockedRecovery(recovery, "/four/a").orElseThrow().cause())
        .endsWith("another program has a file lock in /four");
  }

  @Test
  void aFastFailoverIsWarnedOfTheLocksOfADeadHost() {
    assertThat(warnings(true, NO_MULTIPATH, "/three/a"))
        .singleElement()
        .asString()
        .contains("until that host has booted again");
    assertThat(warnings(true, NO_MULTIPATH, "/soft/a"))
        .noneMatch(message -> message.contains("file locks"));
  }

  @Test
  void aShortLeaseTimeOfTheServerEndsThatWarning() throws IOException {
    String statistics =
        """
        device nas:/a mounted on /four with fstype nfs4 statvers=1.1
        \tnfsv4:\tbm0=0xfdffbfff,sessions,pnfs=not configured,lease_time=%d,lease_expired=0
        device nas:/d mounted on /other with fstype nfs4 statvers=1.1
        \tnfsv4:\tbm0=0xfdffbfff,sessions,pnfs=not configured,lease_time=10,lease_expired=0
        """;
    write("proc/self/mountstats", statistics.replace("%d", "90"));
    assertThat(warnings(true, NO_MULTIPATH, "/four/a")).anyMatch(it -> it.contains("dead host"));
    write("proc/self/mountstats", statistics.replace("%d", "20"));
    assertThat(warnings(true, NO_MULTIPATH, "/four/a")).noneMatch(it -> it.contains("dead host"));
  }

  @Test
  void aMultipathDeviceIsNamedUnlessItQueues() {
    SystemProgram dmsetup =
        _ ->
            Optional.of(
                List.of(
                    "good: 0 2097152 multipath 1 queue_if_no_path 1 alua 1 1 service-time 0 1 2"
                        + " 8:16 1 1",
                    "bad: 0 2097152 multipath 0 1 alua 1 1 service-time 0 1 2 8:32 1 1"));
    assertThat(warnings(false, dmsetup))
        .singleElement()
        .asString()
        .contains("device bad does not queue");
  }

  @Test
  void oneCardForStorageAndHostsIsWarnedOfUnlessTheToleranceIsRaised() throws IOException {
    write("proc/net/route", "Iface\tDestination\nbr0\t00000000\n");
    for (String file :
        List.of(
            "br0/lower_bond0",
            "br0/lower_vnet0",
            "bond0/lower_eth0",
            "eth0/device",
            "eth1/device")) {
      write("sys/class/net/" + file, "");
    }
    assertThat(switchAdvice(0, "/four/leases").orElseThrow())
        .contains("isolation_tolerance 300", "523 s instead of 140 s");
    assertThat(switchAdvice(300, "/four/leases")).isEmpty();
    assertThat(switchAdvice(0, "/dev/sdb")).isEmpty();

    write("sys/class/net/bond0/lower_eth1", "");
    assertThat(switchAdvice(0, "/four/leases")).isEmpty();

    write("proc/net/route", "Iface\tDestination\neth0\t00000000\neth1\t0000000A\n");
    assertThat(switchAdvice(0, "/four/leases")).isEmpty();
  }

  @Test
  void aSecondCardCountsOnlyIfItLeadsToAnotherHost() throws IOException {
    write("proc/net/route", "Iface\tDestination\neth0\t0000010A\neth1\t00000000\n");
    write("sys/class/net/eth0/device", "");
    write("sys/class/net/eth1/device", "");
    assertThat(switchAdvice(0, "/four/leases", "10.1.0.2:7655", "-batch:1")).isPresent();
    assertThat(switchAdvice(5, "/four/leases", "10.1.0.2:7655").orElseThrow())
        .contains("523 s instead of 31 s");
    assertThat(switchAdvice(0, "/four/leases", "10.2.0.2:7655")).isEmpty();
    assertThat(switchAdvice(0, "/four/leases", "10.1.0.2:7655", "[fd00::2]:7655")).isEmpty();
    assertThat(switchAdvice(0, "/three/leases", "10.1.0.2:7655")).as("unknown server").isEmpty();
  }

  private Optional<String> switchAdvice(int tolerance, String store, String... peers) {
    OutageSettings settings =
        new OutageSettings(Duration.ZERO, Duration.ofSeconds(tolerance), Optional.empty());
    Timing timing = settings.failsOverFast() ? new Timing(10, 15) : Timing.DEFAULT;
    SystemProgram ip =
        argv -> {
          String card = argv[3].startsWith("10.1.") ? "eth0" : "eth1";
          return Optional.of(List.of(argv[3] + " dev " + card + " uid 0", "    cache"));
        };
    return SwitchCheck.of(root, settings, timing, store, List.of(peers), ip)
        .map(CheckResult::remedy);
  }
}
