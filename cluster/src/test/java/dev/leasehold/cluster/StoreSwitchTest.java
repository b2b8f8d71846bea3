// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.lease.Timing;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class StoreSwitchTest {
  private static final int ENOENT = 2;
  private static final int EIO = 5;
  private static final int ESTALE = 116;

  @TempDir Path state;
  @TempDir Path root;

  /** Returns a host on which the old store and the new store fail with these errors. */
  private HostSystem failing(int ofOld, int ofNew) {
    Storage fails =
        (Storage)
            Proxy.newProxyInstance(
                Storage.class.getClassLoader(),
                new Class<?>[] {Storage.class},
                (_, _, arguments) -> {
                  String path = (String) arguments[0];
                  int errno = path.startsWith("/mnt/old") ? ofOld : ofNew;
                  throw new StorageException(errno, path, "it fails");
                });
    return new LinuxHost(fails, new LinuxClock(), state, root);
  }

  private StoreSwitch change(int errno) {
    return change(failing(errno, ENOENT));
  }

  private static StoreSwitch change(HostSystem host) {
    KnownStore next = KnownStore.at(host, new StoreAddress("/mnt/new"));
    return new StoreSwitch(host, next, new Timing(10, 60), _ -> true);
  }

  private KnownStore of(String directory) {
    return KnownStore.at(
        new LinuxHost(new LinuxStorage(), new LinuxClock(), state, root),
        new StoreAddress(directory));
  }

  /** Whoever has leases there still is not seen then. */
  @ParameterizedTest
  @ValueSource(ints = {StorageException.TIMED_OUT, EIO, ESTALE})
  void nobodyChangesOverWhileTheOldStorageHangsOrFails(int errno) {
    assertThat(of("/mnt/old").rememberMember(3, 1, Name.of("kvm1"), "boot")).isEmpty();
    assertThatThrownBy(() -> change(errno).requireFormerVacated())
        .isInstanceOf(LeaseFailure.class)
        .hasMessageContaining("the storage of /mnt/old does not answer");
  }

  @Test
  void aNewStoreThatDoesNotAnswerMayBeACopy() {
    assertThat(of("/mnt/old").rememberMember(3, 1, Name.of("kvm1"), "boot")).isEmpty();
    StoreSwitch change = change(failing(ENOENT, StorageException.TIMED_OUT));
    assertThatThrownBy(change::requireFormerVacated)
        .hasMessageContaining("whether /mnt/new is a copy of /mnt/old");
  }

  @Test
  void aStoreThatFailsHasNotLostItsLockspace() {
    HostSystem host = failing(EIO, ENOENT);
    assertThat(LeaseStore.at(host, new StoreAddress("/mnt/old")).hasLockspace()).isTrue();
    assertThat(LeaseStore.at(host, new StoreAddress("/mnt/new")).hasLockspace()).isFalse();
  }

  /** As when the server was away at boot. */
  @Test
  void nobodyChangesOverWhileTheOldStorageIsNotMounted() throws Exception {
    assertThat(of("/mnt/old").rememberMember(3, 1, Name.of("kvm1"), "boot")).isEmpty();
    change(ENOENT).requireFormerVacated();
    Files.createDirectories(root.resolve("etc"));
    Files.writeString(root.resolve("etc/fstab"), "nas:/a /mnt/old nfs4 rw 0 0\n");
    Files.createDirectories(root.resolve("proc/self"));
    Files.writeString(root.resolve("proc/self/mountinfo"), "21 1 0:20 / / rw - ext4 /dev/sda rw\n");
    assertThatThrownBy(() -> change(ENOENT).requireFormerVacated())
        .isInstanceOf(LeaseFailure.class)
        .hasMessageContaining("mount /mnt/old");
  }
}
