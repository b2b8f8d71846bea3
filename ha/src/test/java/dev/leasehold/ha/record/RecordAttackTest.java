// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import static dev.leasehold.ha.record.OpenShare.ARCHIVE;
import static dev.leasehold.ha.record.OpenShare.GUEST;
import static dev.leasehold.ha.record.OpenShare.amend;
import static dev.leasehold.ha.record.OpenShare.nameOf;
import static dev.leasehold.ha.record.OpenShare.poll;
import static dev.leasehold.ha.record.OpenShare.run;
import static dev.leasehold.ha.record.OpenShare.runOn;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import dev.leasehold.ha.record.GuestRecord.End;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Attacks on a guest's record by somebody who writes the share, and lacks the cluster key. */
class RecordAttackTest {
  private static final long LAST_EPOCH = 999_999_999_999_999_999L;
  private static final GuestRecord RUNNING = runOn(1, 5);
  private static final GuestRecord STOPPED = RUNNING.ended(End.ON_PURPOSE);

  private final OpenShare share = new OpenShare();
  private final GuestStore kvm1 = share.processOn("kvm1");
  private final GuestStore kvm2 = share.processOn("kvm2");

  /** Runs the guest and stops it, and returns the files from before the stop. */
  private Map<String, byte[]> runAndStop() throws IOException {
    run(kvm1, RUNNING);
    Map<String, byte[]> running = share.copy();
    amend(kvm1, STOPPED);
    return running;
  }

  private String onlyFile() {
    List<String> names =
        share.files.keySet().stream().filter(it -> it.startsWith(RecordName.PREFIX)).toList();
    assertThat(names).hasSize(1);
    return names.getFirst();
  }

  @Test
  void aHostThatHasSeenAStopWarnsTheOthersOnceForEachRemovalOfItsMark() throws IOException {
    Map<String, byte[]> running = runAndStop();
    for (int round = 0; round < 2; round++) {
      share.putBack(running);
      for (int polls = 0; polls < 3; polls++) {
        poll(share.processOn("kvm1"), "m1");
      }

      assertThat(share.files.keySet()).filteredOn(it -> it.endsWith("-seen")).hasSize(1);
      assertThat(kvm2.record(GUEST)).isEmpty();
      assertThat(kvm2.survey().refused()).hasSize(1);
    }
  }

  @Test
  void aDamagedStopDoesNotUncoverTheRunBesideIt() throws IOException {
    run(kvm1, RUNNING);
    String running = onlyFile();
    amend(share.processOn("kvm1"), STOPPED);

    share.files.replaceAll((name, content) -> name.equals(running) ? content : new byte[1]);

    assertThat(kvm2.record(GUEST)).isEmpty();
  }

  @Test
  void aFileUnderAnotherNameCountsForNothingAndUsesUpNoEpochs() throws IOException {
    run(kvm1, RUNNING);
    byte[] running = share.records.read(onlyFile()).orElseThrow();
    amend(kvm1, STOPPED);
    for (String role : List.of("", "-seen", "-arrival")) {
      share.files.put(nameOf(LAST_EPOCH, role), running);
    }
    assertThat(kvm2.record(GUEST)).isEmpty();
    assertThat(kvm2.arrivals(GUEST)).isEmpty();

    run(kvm2, runOn(2, 6));

    assertThat(kvm1.record(GUEST)).contains(runOn(2, 6));
    assertThat(share.files.keySet()).anyMatch(it -> it.contains(GUEST + "-2-"));
  }

  @Test
  void noHostRemovesARecordBecauseOfAForgedSuccessor() throws IOException {
    var _ = runAndStop();
    share.files.put(nameOf(9, ""), new byte[1]);
    poll(kvm1, "m1");
    poll(kvm2, "m2");

    share.files.remove(nameOf(9, ""));

    assertThat(kvm2.kept(GUEST).orElseThrow().archive().bytes()).isEqualTo(ARCHIVE.bytes());
    assertThat(kvm1.record(GUEST)).contains(STOPPED);
  }

  @Test
  void allFilesOfEarlierRunsChangeNothingAndAreRemovedAgain() throws IOException {
    run(kvm1, runOn(1, 1_000_000)); // The version of this lease is forged.
    Map<String, byte[]> first = share.copy();
    kvm2.announceArrival(GUEST, runOn(2, 1).run());
    run(kvm2, runOn(2, 1));
    Map<String, byte[]> second = share.copy();
    var _ = runAndStop();
    poll(kvm1, "m1");
    poll(kvm1, "m1"); // This poll sees that the files are gone.
    String newest = onlyFile();

    share.files.putAll(first);
    share.files.putAll(second);

    assertThat(share.processOn("new").record(GUEST)).contains(STOPPED);
    assertThat(kvm2.arrivals(GUEST)).isEmpty();
    poll(kvm1, "m1");
    assertThat(onlyFile()).isEqualTo(newest);
  }

  @Test
  void aForgedWithdrawalEndsWithTheNextWriteOfTheRun() throws IOException {
    run(kvm1, RUNNING);
    share.files.put(nameOf(LAST_EPOCH, "-withdrawn"), new byte[0]);
    assertThat(kvm2.records()).containsExactly(RUNNING.withdrawn());

    run(kvm1, RUNNING);

    assertThat(kvm2.records()).containsExactly(RUNNING);
  }

  @Test
  void aHostStillKnowsAStopThatItHasReadDuringAChangeOfTheKey() throws IOException {
    Map<String, byte[]> running = runAndStop();
    share.key = share.key.withNewKey();
    poll(kvm1, "m1");
    share.putBack(running);

    kvm1.sealAllWith(share.key.withoutOldKey());
    share.key = share.key.withoutOldKey();

    assertThat(kvm1.record(GUEST)).isEmpty();
  }

  @Test
  void noFilesPileUpBesideAFormerRecordThatCannotBeRemoved() {
    String former = "guest-" + GUEST;
    share.files.put(former, new byte[1]);
    share.records =
        new OpenShare.Memory(share.files) {
          @Override
          public void remove(String name) throws IOException {
            if (name.equals(former)) {
              throw new IOException("it is a directory");
            }
            super.remove(name);
          }
        };
    GuestStore host = share.processOn("kvm1");

    for (int tries = 0; tries < 3; tries++) {
      assertThatIOException().isThrownBy(() -> run(host, RUNNING));
    }

    assertThat(share.files.keySet()).filteredOn(it -> it.startsWith(RecordName.PREFIX)).hasSize(1);
  }
}
