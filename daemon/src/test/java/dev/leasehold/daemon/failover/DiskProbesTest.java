// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.daemon.failover.DiskProbes.Fault;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** A probe of an image that hangs is kept, instead of being run on a thread. */
class DiskProbesTest {
  private static final int POLL_SECONDS = 5;

  private long now = 1;
  private Optional<Long> renewedAt = Optional.of(0L);
  private boolean renews = true;
  private final List<Disk> disks = new ArrayList<>();
  private final List<Runnable> hanging = new ArrayList<>();
  private final DiskProbes probes = new DiskProbes(() -> now, () -> renewedAt, this::start);

  private final class Disk extends DiskProbes.Image {
    final String storage;
    Optional<String> error = Optional.empty();
    Set<String> writes = Set.of();
    boolean hangs;
    int probed;
    Runnable duringProbe = () -> {};
    Runnable answer = () -> {};

    Disk(String storage) {
      super(false);
      this.storage = storage;
      disks.add(this);
    }

    @Override
    String storage() {
      return storage;
    }

    @Override
    Set<String> waitingWrites() {
      return writes;
    }

    @Override
    Optional<String> probe(Runnable answered) {
      probed++;
      answer = answered;
      duringProbe.run();
      return error;
    }
  }

  private void start(DiskProbes.Image image, Runnable probe) {
    if (((Disk) image).hangs) {
      hanging.add(probe);
    } else {
      probe.run();
    }
  }

  private void pass(int seconds) {
    for (int i = 0; i < seconds; i += POLL_SECONDS) {
      now += Duration.ofSeconds(POLL_SECONDS).toNanos();
      renewedAt = renews ? Optional.of(now) : renewedAt;
      probes.poll(disks);
    }
  }

  private void repair() {
    disks.forEach(it -> it.hangs = false);
    hanging.forEach(Runnable::run);
    hanging.clear();
  }

  @Test
  void aShareThatHangsIsReportedForAllItsDisksWithFewThreadsAndHoldsUpNoOtherShare() {
    List<Disk> stuck = IntStream.range(0, 20).mapToObj(_ -> new Disk("/srv/b")).toList();
    Disk other = new Disk("/srv/a");
    pass(5);
    stuck.forEach(it -> it.hangs = true);

    pass(30);
    assertThat(disks).allMatch(it -> it.fault().isEmpty());
    pass(5);
    assertThat(stuck).allMatch(it -> it.fault().isPresent());
    pass(600);
    assertThat(hanging).hasSize(DiskProbes.MAX_PER_STORAGE);
    assertThat(other.fault()).isEmpty();
    assertThat(other.probed).isEqualTo(640 / POLL_SECONDS);

    repair();
    pass(5);
    assertThat(disks).allMatch(it -> it.fault().isEmpty());
  }

  @Test
  void oneFileThatHangsIsNoFaultOfItsNeighbour() {
    Disk stuck = new Disk("/srv/b");
    Disk neighbour = new Disk("/srv/b");
    stuck.hangs = true;

    pass(60);

    assertThat(stuck.fault()).isPresent();
    assertThat(neighbour.fault()).isEmpty();
    assertThat(hanging).hasSize(1);
  }

  @Test
  void aDiskThatAnswersEachRequestSlowlyIsNoAlarm() {
    Disk slow = new Disk("/srv/b");
    slow.duringProbe =
        () -> {
          for (int request = 0; request < 5; request++) {
            pass(25);
            assertThat(slow.fault()).isEmpty();
            slow.answer.run();
          }
        };

    pass(5);

    assertThat(slow.probed).isOne();
  }

  @Test
  void writesThatHangAreAFaultAlthoughProbesSucceedAndFurtherWritesBegin() {
    Disk disk = new Disk("/srv/b");
    disk.writes = Set.of("first");
    pass(5);
    long first = now;
    disk.writes = Set.of("first", "second");
    pass(25);
    assertThat(disk.fault()).isEmpty();
    pass(5);
    assertThat(disk.fault()).contains(new Fault("does not complete writes", Optional.of(first)));
    renews = false;
    renewedAt = Optional.empty();
    pass(60);
    assertThat(disk.fault()).isPresent();

    disk.writes = Set.of("second", "third");
    pass(5);
    assertThat(disk.fault()).isEmpty();
  }

  @Test
  void aWriteThatQueuesBehindSlowWritesIsNoAlarm() {
    Disk disk = new Disk("/srv/b");
    for (int write = 0; write < 10; write++) {
      disk.writes = Set.of("queued", "write " + write);
      pass(30);
      assertThat(disk.fault()).isEmpty();
    }
  }

  @Test
  void errorsAreReportedOnlyIfTheyLastAndEndWithTheFirstSuccess() {
    Disk disk = new Disk("/dev/vg");
    for (int i = 0; i < 5; i++) {
      disk.error = Optional.of("EIO");
      pass(10);
      assertThat(disk.fault()).isEmpty();
      disk.error = Optional.empty();
      pass(5);
    }

    disk.error = Optional.of("EIO");
    pass(5);
    long first = now;
    pass(10);
    assertThat(disk.fault()).contains(new Fault("fails with EIO", Optional.of(first)));
    disk.error = Optional.empty();
    pass(5);
    assertThat(disk.fault()).isEmpty();
  }

  @Test
  void anOutageThatIncludesTheStoreIsNoFaultOfADiskUnlessTheDiskStaysAway() {
    Disk disk = new Disk("/srv/a");
    disk.hangs = true;
    renews = false;
    pass(60); // With a long io timeout, no renewal has failed yet.
    assertThat(disk.fault()).isEmpty();
    renewedAt = Optional.empty();
    pass(300);
    renews = true;
    pass(25);
    assertThat(disk.fault()).isEmpty();

    pass(5);
    assertThat(disk.fault()).isPresent();
  }

  @Test
  void aLaterOutageOfTheStoreDoesNotEndAFault() {
    Disk disk = new Disk("/srv/b");
    disk.hangs = true;
    pass(40);
    renews = false;
    renewedAt = Optional.empty();

    pass(60);

    assertThat(disk.fault()).isPresent();
  }
}
