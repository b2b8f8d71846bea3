// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.libvirt.virtlockd.rpc.RpcError;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.io.LinuxStorage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Arrays;
import java.util.OptionalInt;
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
    try (TestHost one = host("kvm1", 1, device);
        TestHost two = host("kvm2", 2, device)) {
      assertThat(start(one)).isEqualTo("granted");
      assertThat(start(two)).contains("in use by guest web", "kvm1");
    }
  }

  @Test
  void anotherDeviceOfTheSameNameIsRefused() throws Exception {
    Path device = device("device");
    try (TestHost host = host("kvm1", 1, device)) {
      assertThat(start(host)).isEqualTo("granted");
      awaitIdentity();
    }
    Files.move(device("other"), device, StandardCopyOption.REPLACE_EXISTING);

    try (TestHost host = host("kvm1", 1, device)) {
      assertThat(start(host)).contains("is not the one that this host has used");
    }
  }

  @Test
  void whoComesBackToADeviceThatWasLeftIsRefused() throws Exception {
    Path old = device("old");
    Path next = device("next");
    for (Path device : new Path[] {old, next}) {
      try (TestHost host = host("kvm1", 1, device)) {
        assertThat(start(host)).isEqualTo("granted");
        awaitIdentity();
        while (device.equals(next) && !isLeft(host, old)) {
          Thread.sleep(50);
        }
      }
    }

    try (TestHost host = host("kvm2", 2, old)) {
      assertThat(start(host)).contains("have them in " + next + " now", "setup --recover " + old);
    }
  }

  @Test
  void theDaemonFormatsNothing() throws Exception {
    Path device = device("device");
    byte[] unfinished = Files.readAllBytes(device);
    Arrays.fill(unfinished, 0, 512, (byte) 0);
    Files.write(device, unfinished);

    try (TestHost host = host("kvm1", 1, device)) {
      assertThat(start(host)).contains("is not a lease device", "leasehold setup " + device);
    }
    assertThat(Arrays.mismatch(Files.readAllBytes(device), unfinished)).isNegative();
    try (TestHost host = host("kvm2", 2, Path.of("/dev/no-such-group/leases"))) {
      assertThat(start(host)).contains("there is no block device /dev/no-such-group/leases");
    }
  }

  private Path device(String name) throws IOException, LeaseFailure {
    Path device = Files.write(directory.resolve(name + ".img"), new byte[8 << 20]);
    HostSystem system = new LinuxHost(new LinuxStorage(), new LinuxClock(), directory);
    LeaseholdConfig config = TestHost.config(device, TestHost.Setting.PLAIN);
    LeaseStore.at(system, config.store())
        .initialize(
            new LeaseStore.FirstLockspace(
                UUID.randomUUID(), config.ioTimeout(), false, OptionalInt.empty()),
            config,
            _ -> {});
    return device;
  }

  private static boolean isLeft(TestHost host, Path device) throws IOException {
    LeaseStore store = LeaseStore.at(host.system, new StoreAddress(device.toString()));
    return store.records().read("successor").isPresent();
  }

  private TestHost host(String name, int id, Path device) throws IOException {
    Path own = Files.createDirectories(directory.resolve(name));
    Files.deleteIfExists(own.resolve("virtlockd-sock"));
    TestHost host = new TestHost(own, device, name, new TestHost.Setting(id, true, false));
    host.start();
    return host;
  }

  private static String start(TestHost host) throws IOException {
    try (LibvirtClient client = host.connect().register("web", host.guest().pid())) {
      return client.acquire("/dev/vg/web").map(RpcError::message).orElse("granted");
    }
  }

  private void awaitIdentity() throws IOException, InterruptedException {
    while (true) {
      try (Stream<Path> notes = Files.list(directory.resolve("kvm1/state/lease-directories"))) {
        for (Path note : notes.filter(file -> !file.toString().contains(".new-")).toList()) {
          if (Files.readString(note).contains("identity=")) {
            return;
          }
        }
      }
      Thread.sleep(50);
    }
  }
}
