// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.lease.Timing;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.disklease.LeaseDevices;
import dev.leasehold.libvirt.disklease.LeaseFailure;
import dev.leasehold.libvirt.rpc.RpcError;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Arrays;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Hosts whose {@code disk_lease_dir} is a device, for which a file stands. */
@Execution(ExecutionMode.CONCURRENT) // mostly waits
class SharedDeviceTest {
  @TempDir private Path directory;

  @Test
  void aGuestIsKeptOffTheDiskOfAnotherHost() throws Exception {
    Path device = device("device");
    try (TestDoor one = host("kvm1", 1, device);
        TestDoor two = host("kvm2", 2, device)) {
      assertThat(start(one)).isEqualTo("granted");
      assertThat(start(two)).contains("in use by guest web", "kvm1");
    }
  }

  @Test
  void anotherDeviceOfTheSameNameIsRefused() throws Exception {
    Path device = device("device");
    try (TestDoor host = host("kvm1", 1, device)) {
      assertThat(start(host)).isEqualTo("granted");
      awaitIdentity();
    }
    Files.move(device("other"), device, StandardCopyOption.REPLACE_EXISTING);

    try (TestDoor host = host("kvm1", 1, device)) {
      assertThat(start(host)).contains("is not the one that this host has used");
    }
  }

  @Test
  void whoComesBackToADeviceThatWasLeftIsRefused() throws Exception {
    Path old = device("old");
    Path next = device("next");
    for (Path device : new Path[] {old, next}) {
      try (TestDoor host = host("kvm1", 1, device)) {
        assertThat(start(host)).isEqualTo("granted");
        awaitIdentity();
        while (device.equals(next) && Files.readAllBytes(old)[255 * 4096] == 0) {
          Thread.sleep(50);
        }
      }
    }

    try (TestDoor host = host("kvm2", 2, old)) {
      assertThat(start(host)).contains("have them in " + next + " now", "dd if=/dev/zero");
    }
  }

  @Test
  void theDaemonFormatsNothing() throws Exception {
    Path device = device("device");
    byte[] unfinished = Files.readAllBytes(device);
    Arrays.fill(unfinished, 0, 512, (byte) 0);
    Files.write(device, unfinished);

    try (TestDoor host = host("kvm1", 1, device)) {
      assertThat(start(host)).contains("is no lease device", "leasehold setup " + device);
    }
    assertThat(Arrays.mismatch(Files.readAllBytes(device), unfinished)).isNegative();
    try (TestDoor host = host("kvm2", 2, Path.of("/dev/no-such-group/leases"))) {
      assertThat(start(host)).contains("there is no block device /dev/no-such-group/leases");
    }
  }

  private Path device(String name) throws IOException, LeaseFailure {
    Path device = Files.write(directory.resolve(name), new byte[5 << 20]);
    new LeaseDevices(new LinuxStorage(), device.toString())
        .format(
            Name.of(LeaseholdConfig.LOCKSPACE),
            new LockspaceIdentity(UUID.randomUUID(), 1),
            new Timing(3, 60),
            new LinuxClock(),
            _ -> {});
    return device;
  }

  private TestDoor host(String name, int id, Path device) throws IOException {
    Path own = Files.createDirectories(directory.resolve(name));
    Files.deleteIfExists(own.resolve("virtlockd-sock"));
    TestDoor host = new TestDoor(own, device, name, new TestDoor.Setting(id, true, false));
    host.leases.start();
    return host;
  }

  private static String start(TestDoor host) throws IOException {
    try (LibvirtClient client = host.connect().register("web", host.guest().pid())) {
      return client.acquire("/dev/vg/web").map(RpcError::message).orElse("granted");
    }
  }

  private void awaitIdentity() throws IOException, InterruptedException {
    while (true) {
      try (Stream<Path> notes = Files.list(directory.resolve("kvm1/state/lease-directories"))) {
        for (Path note : notes.filter(file -> !file.toString().endsWith(".new")).toList()) {
          if (Files.readString(note).contains("identity=")) {
            return;
          }
        }
      }
      Thread.sleep(50);
    }
  }
}
