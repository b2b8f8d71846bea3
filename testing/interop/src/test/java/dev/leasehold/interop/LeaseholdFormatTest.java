// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.lease.FormatConversion;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * A host keeps its leases through an outage only because no host with sanlock's daemon can join a
 * lockspace in Leasehold's format (docs/internals/outage-design.md). The real daemons are asked
 * here.
 */
@NeedsRoot // The daemon of sanlock 5 starts only for root.
@Execution(ExecutionMode.CONCURRENT)
@Slow
class LeaseholdFormatTest {
  private static final String SPACE = "LS0";
  private static final int IO_TIMEOUT = 3;

  /** sanlock 5 answers so when it has tried both sector sizes for a high host id. */
  private static final int EMSGSIZE = -90;

  private static final Duration TIMEOUT = Duration.ofSeconds(30);

  @ParameterizedTest
  @EnumSource(SanlockRelease.class)
  void sanlockJoinsOnlyAfterTheLockspaceIsConvertedBack(SanlockRelease release) throws Exception {
    Lab.needs(release);
    try (Lab lab = Lab.open()) {
      Path lockspace = lab.lockspace(release, SPACE, IO_TIMEOUT);
      byte[] original = AreaFile.read(lockspace).array();
      SocketHost host = lab.cHost(release, "c-host");

      convert(lockspace, true);
      byte[] converted = AreaFile.read(lockspace).array();
      for (int hostId : List.of(1, 2, 2000)) {
        assertThatThrownBy(() -> host.join(SPACE, hostId, lockspace, IO_TIMEOUT))
            .isInstanceOfSatisfying(
                Refused.class,
                e -> assertThat(e.code()).isIn(ErrorCode.LEADER_VERSION.number(), EMSGSIZE));
      }
      assertThat(AreaFile.read(lockspace).array()).isEqualTo(converted);

      convert(lockspace, false);
      assertThat(
              AreaFile.differences(AreaFile.read(lockspace).array(), original, Geometry.SECTOR_512))
          .isEmpty();
      host.join(SPACE, 2, lockspace, IO_TIMEOUT);
    }
  }

  private static void convert(Path lockspace, boolean toLeasehold) throws Exception {
    try (BlockStore file = new LinuxStorage().open(lockspace.toString(), TIMEOUT)) {
      LeaseArea area = new LeaseArea(file, 0, Geometry.SECTOR_512);
      FormatConversion.convertUnused(area, Name.of(SPACE), toLeasehold, TIMEOUT, new LinuxClock());
    }
  }
}
