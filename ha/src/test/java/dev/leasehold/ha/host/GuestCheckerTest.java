// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.ha.record.Verdicts.StartVerdict;
import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.Test;

/** What the checker reads and examines, and when. An examination takes 10 ms. */
class GuestCheckerTest implements GuestChecker.CheckPort {
  private final Map<UUID, GuestRecord> records = new LinkedHashMap<>();
  private final Set<String> withoutDisk = new HashSet<>();
  private final Set<String> withoutNetwork = new HashSet<>();
  private long nanos;
  private final GuestChecker checker = new GuestChecker(this);
  private int reads;
  private int examinations;
  private int mounts;
  private int inventories;
  private int comparisons;

  private GuestRecord runs(String name, long digest) {
    GuestRecord guest = SampleRecords.of(name, 1, "", digest);
    records.put(guest.uuid(), guest);
    return guest;
  }

  private Verdicts pass(int seconds) throws IOException {
    Verdicts last = Verdicts.NONE;
    for (int i = 0; i < seconds; i++) {
      last = checker.round(List.copyOf(records.values()));
      nanos += Duration.ofSeconds(1).toNanos();
    }
    return last;
  }

  private void manyAreChecked() throws IOException {
    for (int i = 0; i < 2000; i++) {
      runs("guest" + i, 0);
    }
    assertThat(records.values()).allMatch(pass(21)::hasChecked);
  }

  @Test
  void anIdleClusterCostsLittleAndNoFileIsReadTwice() throws IOException {
    manyAreChecked();
    examinations = 0;
    var _ = pass(300);
    assertThat(examinations).isBetween(50, 100);
    mounts++;
    var _ = pass(10 + 21); // until the change is noticed, and for the examinations
    assertThat(examinations).isGreaterThan(2000);
    assertThat(reads).isEqualTo(2000);
  }

  @Test
  void aLargeClusterIsComparedWithTheInventoryEveryTenSeconds() throws IOException {
    manyAreChecked();
    var _ = pass(10);
    comparisons = 0;
    var _ = pass(100);
    assertThat(comparisons / records.size()).isBetween(9, 10);
  }

  @Test
  void aRoundInWhichNothingIsDueDoesNoWork() throws IOException {
    manyAreChecked();
    Verdicts verdicts = pass(1);
    inventories = 0;
    for (int i = 0; i < 100; i++) {
      assertThat(checker.round(List.copyOf(records.values()))).isSameAs(verdicts);
    }
    assertThat(inventories).isLessThanOrEqualTo(1);
  }

  @Test
  void aNewOrChangedGuestIsCheckedInTheNextRoundEvenAfterAChangeOfMounts() throws IOException {
    manyAreChecked();
    mounts++;
    var _ = pass(3);
    GuestRecord before = records.get(SampleRecords.uuid("guest1999"));
    List<GuestRecord> fresh = List.of(runs("new", 0), runs("guest1999", 1));
    Verdicts verdicts = pass(1);
    assertThat(fresh).allMatch(verdicts::hasChecked);
    assertThat(verdicts.hasChecked(before)).isFalse();
  }

  @Test
  void whatIsMendedOrBrokenIsNoticedWithinSeconds() throws IOException {
    withoutDisk.add("guest1500");
    manyAreChecked();
    GuestRecord mended = records.get(SampleRecords.uuid("guest1500"));
    assertThat(pass(60).obstacle(mended)).isPresent();
    withoutDisk.clear();
    withoutNetwork.add("guest1700");
    Verdicts verdicts = pass(13);
    assertThat(verdicts.obstacle(mended)).isEmpty();
    assertThat(verdicts.obstacle(records.get(SampleRecords.uuid("guest1700")))).isPresent();
  }

  @Override
  public long nanos() {
    return nanos;
  }

  @Override
  public Optional<RecordWithArchive> kept(UUID guest) throws IOException {
    reads++;
    return Optional.of(new RecordWithArchive(records.get(guest), GuestArchive.of(Map.of())));
  }

  @Override
  public GuestChecker.Examination examine(RecordWithArchive guest) {
    examinations++;
    nanos += Duration.ofMillis(10).toNanos();
    String name = guest.record().guest().name();
    boolean lacksDisk = withoutDisk.contains(name);
    return _ -> {
      comparisons++;
      return StartVerdict.on(
          guest.record(),
          Optional.of(new FailoverObstacle("no", ""))
              .filter(_ -> lacksDisk || withoutNetwork.contains(name)));
    };
  }

  @Override
  public HostInventory inventory() {
    inventories++;
    return new HostInventory();
  }

  @Override
  public Object storageVersion() {
    return mounts;
  }
}
