// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.storage.NewFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Where a lockspace is made, and where not. */
class NewLockspaceTest {
  @TempDir private Path directory;

  private Path lockspace() {
    return directory.resolve("__LIBVIRT__DISKS__");
  }

  private void make() throws Exception {
    HostSystem host = new LinuxHost(new LinuxStorage(), new LinuxClock(), directory);
    new NewLockspace(host, new StoreAddress(directory.toString()))
        .make(UUID.randomUUID(), 10, NewFile::of);
  }

  @Test
  void isMadeWhereNoLeasesAre() throws Exception {
    Files.createFile(directory.resolve("notes.txt"));
    make();
    assertThat(Files.size(lockspace())).isPositive();
  }

  @Test
  void isNotMadeWhereANamedLeaseIs() throws Exception {
    Files.createFile(directory.resolve(LeaseName.ofName("job")));
    assertThatThrownBy(this::make).hasMessageContaining("has 1 lease but no lockspace");
  }

  @Test
  void isNotMadeBesideLeases() throws Exception {
    Path lease = Files.createFile(directory.resolve(LeaseName.ofPath("/srv/a.img")));
    assertThatThrownBy(this::make)
        .isInstanceOf(LeaseFailure.class)
        .hasMessageContaining(directory + " has 1 lease but no lockspace")
        .hasMessageContaining("End all guests");
    assertThat(lockspace()).doesNotExist();
    Files.delete(lease);
    make();
    assertThat(lockspace()).exists();
  }

  @Test
  void oneThatAnotherHostHasJustMadeStays() throws Exception {
    Files.writeString(lockspace(), "theirs");
    Files.createFile(directory.resolve(LeaseName.ofPath("/srv/a.img")));
    make();
    assertThat(lockspace()).hasContent("theirs");
  }
}
