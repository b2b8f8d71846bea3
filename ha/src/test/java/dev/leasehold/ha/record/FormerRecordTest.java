// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import static dev.leasehold.ha.record.OpenShare.ARCHIVE;
import static dev.leasehold.ha.record.OpenShare.GUEST;
import static dev.leasehold.ha.record.OpenShare.amend;
import static dev.leasehold.ha.record.OpenShare.poll;
import static dev.leasehold.ha.record.OpenShare.run;
import static dev.leasehold.ha.record.OpenShare.runOn;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.Run;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** The records of version 0.5.0: alone, and beside records in the present format. */
class FormerRecordTest {
  private static final String FORMER = "guest-" + GUEST;
  private static final String WITHDRAWAL = "withdrawn-" + GUEST;
  private static final GuestRecord RUNNING = runOn(1, 5);
  private static final GuestRecord STOPPED = RUNNING.ended(End.ON_PURPOSE);

  private final OpenShare share = new OpenShare();
  private final GuestStore kvm1 = share.processOn("kvm1");
  private final GuestStore kvm2 = share.processOn("kvm2");

  private void assertAllRead(GuestRecord record) throws IOException {
    assertThat(kvm1.record(GUEST)).contains(record);
    assertThat(kvm2.records()).containsExactly(record);
  }

  @Test
  void itIsReadWithItsArchiveAndStaysUntilTheNextWrite() throws IOException {
    share.writeFormer(RUNNING, 100);
    poll(kvm1, "m1");

    assertAllRead(RUNNING);
    assertThat(kvm2.kept(GUEST).orElseThrow().archive().bytes()).isEqualTo(ARCHIVE.bytes());
    assertThat(share.files).containsKey(FORMER);

    amend(kvm1, STOPPED);

    assertAllRead(STOPPED);
    assertThat(share.files).doesNotContainKey(FORMER);
  }

  @Test
  void anUpdateOfTheSameRunReplacesIt() throws IOException {
    share.writeFormer(RUNNING, 100);

    run(kvm1, RUNNING);

    assertAllRead(RUNNING);
    assertThat(share.files).doesNotContainKey(FORMER);
  }

  @Test
  void itDoesNotComeBackOnceItIsReplaced() throws IOException {
    share.writeFormer(RUNNING, 100);
    Map<String, byte[]> former = share.copy();
    amend(kvm1, RUNNING.forgotten());

    share.files.putAll(former);
    assertThat(kvm2.record(GUEST)).contains(RUNNING.forgotten());
    share.putBack(former);
    assertThat(kvm2.record(GUEST)).isEmpty();
  }

  @Test
  void anOlderOneIsRefusedByTheNoteThatVersion050HasLeft() throws IOException {
    share.noteFormer("kvm1", 200);
    assertThat(kvm1.recordDefinition(STOPPED, ARCHIVE)).as("the guest has run").isFalse();
    share.writeFormer(RUNNING, 100);
    assertThat(kvm1.record(GUEST)).isEmpty();

    kvm1.acceptRestored();

    assertThat(kvm1.record(GUEST)).contains(RUNNING);
  }

  @Test
  void aGuestIsFollowedToAHostWithVersion050AndBack() throws IOException {
    run(kvm1, RUNNING);
    share.writeFormer(runOn(2, 6), 100);
    poll(kvm2, "m2");
    assertThat(kvm1.record(GUEST)).contains(runOn(2, 6));
    share.files.put(WITHDRAWAL, new byte[0]);
    assertAllRead(runOn(2, 6).withdrawn());

    run(kvm1, runOn(1, 7));
    assertThat(share.files).doesNotContainKeys(FORMER, WITHDRAWAL);
    share.writeFormer(runOn(2, 6).ended(End.ON_PURPOSE), 200);

    assertAllRead(runOn(1, 7));
    poll(kvm1, "m1");
    assertThat(share.files).doesNotContainKey(FORMER);
  }

  @Test
  void aRecordThatItHasOvertakenDoesNotComeBack() throws IOException {
    run(kvm1, RUNNING);
    share.writeFormer(runOn(2, 6), 100);
    assertThat(kvm1.record(GUEST)).contains(runOn(2, 6));

    share.files.remove(FORMER);

    assertThat(kvm1.record(GUEST)).isEmpty();
  }

  @Test
  void itIsRefusedIfItIsOlderButHasTheHigherVersionOfALease() throws IOException {
    Run first = RUNNING.run();
    Run later =
        new Run(
            first.machine(),
            first.host(),
            first.member(),
            first.watchdog(),
            first.fireTimeout(),
            first.id(),
            first.since().plusSeconds(60),
            first.disksSince().plusSeconds(60),
            false,
            End.NONE,
            Optional.empty(),
            false);
    run(kvm1, GuestRecord.of(RUNNING.guest(), later, runOn(1, 1).leases()));

    share.writeFormer(RUNNING, 100);

    assertThat(kvm2.record(GUEST)).isEmpty();
    assertThat(kvm2.survey().refused().getFirst().cause()).contains("unknown which is newer");
  }

  @Test
  void aLaterRunWinsAgainstAStopThatWasDerivedFromAnEarlierOne() throws IOException {
    share.writeFormer(RUNNING, 100);
    amend(kvm1, STOPPED);

    share.writeFormer(runOn(2, 6), 200);

    assertAllRead(runOn(2, 6));
  }

  @Test
  void whatTheGuestsHostWritesAfterAFailedRestartCounts() throws IOException {
    share.writeFormer(RUNNING, 100);
    amend(kvm2, RUNNING.attempted(RUNNING.leases(), List.of(), Optional.of(SampleRecords.KVM1)));

    share.writeFormer(STOPPED, 200);

    assertAllRead(STOPPED);
  }

  @Test
  void itWinsAgainstTheRecordOfAGuestThatHasNeverRun() throws IOException {
    assertThat(kvm1.recordDefinition(STOPPED.withLeases(List.of()), ARCHIVE)).isTrue();

    share.writeFormer(RUNNING, 100);

    assertAllRead(RUNNING);
  }

  @Test
  void aWithdrawalAlsoCountsForVersion050() throws IOException {
    share.writeFormer(RUNNING, 100);

    kvm1.withdraw(GUEST);

    assertThat(share.files).containsKey(WITHDRAWAL);
    assertAllRead(RUNNING.withdrawn());
  }

  @Test
  void theRecoveryOfASiteAmendsItInItsOwnFile() throws IOException {
    share.writeFormer(RUNNING, 100);
    assertThat(kvm1.record(GUEST)).contains(RUNNING);

    assertThat(kvm1.amendRestored(GUEST, it -> it.ended(End.ON_PURPOSE))).isTrue();

    assertThat(share.records.names(RecordName.PREFIX)).isEmpty();
    assertAllRead(STOPPED);
    assertThat(kvm2.kept(GUEST).orElseThrow().archive().bytes()).isEqualTo(ARCHIVE.bytes());
  }

  @Test
  void aRemovalLeavesNoFileOfTheGuest() throws IOException {
    share.writeFormer(RUNNING, 100);
    kvm1.withdraw(GUEST);

    kvm1.remove(GUEST);

    assertThat(share.files.keySet()).noneMatch(name -> name.contains(GUEST.toString()));
  }
}
