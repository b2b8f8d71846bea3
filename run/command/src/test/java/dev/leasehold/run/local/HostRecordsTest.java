// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.ondisk.AreaImages;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class HostRecordsTest {
  /** Such a claim may have replaced the delta lease of a rival that keeps its guests. */
  @Test
  void theClaimOfARunThatHasNotJoinedIsNotGivenBack(@TempDir Path leases) throws Exception {
    LeaseDirectory directory = new LeaseDirectory(leases.toString(), false);
    RunRecord run = RunRecord.of(leases.toString(), 255, "true", List.of());
    byte[] bytes = new byte[Geometry.SECTOR_512.alignSize()];
    MemorySegment area = MemorySegment.ofArray(bytes);
    AreaImages.lockspace(Name.of(LeaseDirectory.LOCKSPACE), Geometry.SECTOR_512, 10)
        .writeTo(area, 0);
    LeaderRecord.decode(area, 0)
        .inLeaseholdFormat(Optional.empty())
        .deltaAcquired(1, Name.ofOwner(run.owner()), HostPorts.clock().monotonicSeconds(), 255)
        .encode(area, 0);
    Files.write(Path.of(directory.lockspacePath()), bytes);
    HostRecords records = new HostRecords(directory, 60);

    records.release(run);
    assertThat(records.isClean(run)).isFalse();

    records.release(run.in(RunRecord.Phase.HELD));
    assertThat(records.isClean(run)).isTrue();
  }
}
