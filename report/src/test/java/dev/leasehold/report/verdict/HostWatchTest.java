// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.console.area.LockspaceImage;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.lease.Clock;
import dev.leasehold.ondisk.AreaImages;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HostEvent;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSighting;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;

/** How the state of a host follows from one read of its record after the other. */
class HostWatchTest {
  private static final Name SPACE = Name.of("__LIBVIRT__DISKS__");
  private static final Instant NOW = Instant.parse("2026-11-22T10:21:07Z");

  private final MemorySegment area =
      MemorySegment.ofArray(new byte[Geometry.SECTOR_512.alignSize()]);
  private long seconds = 5000;
  private long fraction;
  private final Clock clock =
      new Clock() {
        @Override
        public long monotonicSeconds() {
          return seconds;
        }

        @Override
        public long bootNanos() {
          return Duration.ofSeconds(seconds).toNanos() + fraction;
        }

        @Override
        public Instant wallTime() {
          return NOW.plusNanos(fraction);
        }
      };
  private HostWatch hosts = new HostWatch(clock);
  private LeaderRecord record =
      LeaderRecord.freshDelta(SPACE, Geometry.SECTOR_512, 10)
          .deltaAcquired(7, Name.of("kvm7"), 100, 10);

  private SeenHost evaluate(OptionalLong own, DaemonSighting... seen) {
    record.encode(area, Geometry.SECTOR_512.deltaOffset(7));
    LockspaceImage image =
        new LockspaceImage(area, Geometry.SECTOR_512, Name.of(LeaseDirectory.LOCKSPACE));
    Map<Long, DaemonSighting> sightings = new HashMap<>();
    List.of(seen).forEach(one -> sightings.put(7L, one));
    DaemonReport daemon =
        new DaemonReport(
            "kvm4",
            new DaemonWatchdog(Optional.empty(), true, Optional.of(1L), 1, 60, Optional.empty()),
            List.of(),
            Optional.empty(),
            sightings,
            List.of(),
            "",
            "",
            Optional.empty(),
            Duration.ofSeconds(5000).toNanos() + fraction);
    return hosts.evaluate(image.used().getFirst(), own.isPresent(), Optional.of(daemon), 60);
  }

  private SeenHost evaluate() {
    return evaluate(OptionalLong.empty());
  }

  @Test
  void aHostIsAliveOnceItWasSeenToRenewAndUnresponsiveIfItDoesNot() {
    AreaImages.lockspace(SPACE, Geometry.SECTOR_512, 10).writeTo(area, 0);
    assertThat(evaluate().liveness()).isEqualTo(Liveness.UNKNOWN);
    seconds += 5;
    assertThat(evaluate().age().age()).isEqualTo(5);
    seconds += 4;
    record = record.deltaRenewed(120, 10, HostEvent.NONE);
    SeenHost renewed = evaluate();
    assertThat(renewed.liveness()).isEqualTo(Liveness.ALIVE);
    assertThat(renewed.age().age()).isZero();
    seconds += 45;
    assertThat(evaluate().liveness()).isEqualTo(Liveness.ALIVE);
    seconds += 1;
    SeenHost late = evaluate();
    assertThat(late.liveness()).isEqualTo(Liveness.UNRESPONSIVE);
    assertThat(late.age().age()).isEqualTo(46);
    seconds += 94;
    assertThat(evaluate().liveness()).isEqualTo(Liveness.UNRESPONSIVE);
    seconds += 1;
    assertThat(evaluate().liveness()).isEqualTo(Liveness.DEAD);
    record = record.deltaReleased();
    assertThat(evaluate().liveness()).isEqualTo(Liveness.LEFT);
  }

  @Test
  void ofThisMachinesDaemonTheFirstScanTellsTheAge() {
    AreaImages.lockspace(SPACE, Geometry.SECTOR_512, 10).writeTo(area, 0);
    seconds = 109;
    SeenHost own = evaluate(OptionalLong.of(7));
    assertThat(own.liveness()).isEqualTo(Liveness.ALIVE);
    assertThat(own.age().age()).isEqualTo(9);
  }

  /** The first look after this host's daemon has watched it. */
  private SeenHost known(long timestamp, boolean changing, int readAgo, int changed) {
    AreaImages.lockspace(SPACE, Geometry.SECTOR_512, 10).writeTo(area, 0);
    hosts = new HostWatch(clock);
    return evaluate(
        OptionalLong.empty(),
        new DaemonSighting(
            record.ownerGeneration(),
            timestamp,
            changing,
            Duration.ofSeconds(readAgo),
            Duration.ofSeconds(changed),
            Duration.ZERO,
            Duration.ZERO,
            60));
  }

  @Test
  void whatTheDaemonHasSeenNobodyNeedsToWatchAgain() {
    assertThat(known(100, true, 1, 46).liveness()).isEqualTo(Liveness.ALIVE);
    assertThat(known(100, true, 1, 47).liveness()).isEqualTo(Liveness.UNRESPONSIVE);
    assertThat(known(100, false, 1, 15).liveness()).isEqualTo(Liveness.UNKNOWN);
    assertThat(known(100, false, 1, 47).liveness()).isEqualTo(Liveness.UNRESPONSIVE);
    assertThat(known(80, true, 10, 10).liveness()).as("renewed since").isEqualTo(Liveness.ALIVE);
    assertThat(known(80, true, 46, 50).liveness()).as("long ago").isEqualTo(Liveness.UNKNOWN);
    seconds += 1; // since the daemon was asked
    assertThat(known(100, true, 1, 46).liveness()).isEqualTo(Liveness.UNRESPONSIVE);
  }

  @Test
  void theTimeOfAHostsDeathDoesNotDependOnWhenItIsAsked() {
    Instant first = known(100, true, 1, 50).age().deadAt();
    fraction = 700_000_000;
    assertThat(known(100, true, 1, 50).age().deadAt()).isEqualTo(first);
  }
}
