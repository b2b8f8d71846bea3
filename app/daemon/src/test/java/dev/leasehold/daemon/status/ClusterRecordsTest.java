// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.StoreList;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.disk.LeaseDirectory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ClusterRecordsTest {
  private static final StoreAddress FAST = StoreAddress.additional("/mnt/fast", new UUID(1, 2));

  @TempDir private Path directory;

  private static List<String> storesOf(LeaseStore primary) {
    ReadJob<ClusterRecords> job = ClusterRecords.job(primary, List.of(), List.of(FAST));
    while (!job.isOver()) {
      job.readNext();
    }
    return job.result().orElseThrow().stores();
  }

  /** Guests still have leases in a store whose entry somebody has deleted. */
  @Test
  void aStoreInUseIsListedIfTheListIsLostButNotIfTheStoreWasRemoved() throws IOException {
    Files.createFile(directory.resolve(LeaseDirectory.LOCKSPACE));
    Files.createDirectory(directory.resolve(".leasehold"));
    LeaseStore primary = new LeaseDirectory(directory.toString(), false).store();
    assertThat(storesOf(primary)).containsExactly(FAST.path());

    new StoreList.Entry(FAST, new UUID(3, 4), StoreList.Stage.REMOVED).write(primary.records());
    assertThat(storesOf(primary)).isEmpty();
  }
}
