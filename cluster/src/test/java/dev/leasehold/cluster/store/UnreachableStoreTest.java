// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.io.LinuxStorage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What a directory says when a record is to be written, and its lockspace cannot be seen. */
class UnreachableStoreTest {
  @TempDir private Path directory;

  private void writeRecord() throws IOException {
    HostSystem host = new LinuxHost(new LinuxStorage(), new LinuxClock(), directory);
    LeaseStore.at(host, new StoreAddress(directory.toString())).records().replace("a", new byte[1]);
  }

  /**
   * A loop of links stands in for a file server that was cut off: stat(2) fails, but not with
   * ENOENT.
   */
  @Test
  void anErrorOfTheStorageIsNotCalledAMissingLockspace() throws IOException {
    Path lockspace = directory.resolve("__LIBVIRT__DISKS__");
    Files.createSymbolicLink(lockspace, lockspace);
    assertThatThrownBy(this::writeRecord)
        .hasMessageContaining("symbolic links")
        .hasMessageNotContaining("lockspace");
  }

  @Test
  void anEmptyMountPointSaysNothingAboutTheStorage() {
    assertThatThrownBy(this::writeRecord).hasMessageEndingWith("check that its storage is mounted");
    assertThat(directory).isEmptyDirectory();
  }
}
