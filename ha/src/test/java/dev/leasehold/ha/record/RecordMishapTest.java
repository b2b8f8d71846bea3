// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import static dev.leasehold.ha.record.OpenShare.GUEST;
import static dev.leasehold.ha.record.OpenShare.amend;
import static dev.leasehold.ha.record.OpenShare.nameOf;
import static dev.leasehold.ha.record.OpenShare.poll;
import static dev.leasehold.ha.record.OpenShare.run;
import static dev.leasehold.ha.record.OpenShare.runOn;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestStore.RefusedFile;
import java.io.IOException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A guest's record under failed writes, changes of the key, and restores. */
class RecordMishapTest {
  private static final GuestRecord RUNNING = runOn(1, 5);
  private static final GuestRecord STOPPED = RUNNING.ended(End.ON_PURPOSE);

  private final OpenShare share = new OpenShare();
  private final Map<String, byte[]> held = new HashMap<>();
  private final Set<String> directories = new HashSet<>();
  private boolean holdsWrites;
  private boolean takesNoNewNames;
  private final GuestStore kvm1;
  private final GuestStore kvm2;

  RecordMishapTest() {
    share.records =
        new OpenShare.Memory(share.files) {
          @Override
          public void replace(String name, byte[] content) throws IOException {
            if (takesNoNewNames && !share.files.containsKey(name)) {
              throw new IOException("the device takes no new record");
            }
            if (holdsWrites) {
              held.put(name, content);
              throw new IOException("no answer");
            }
            super.replace(name, content);
          }

          @Override
          public void remove(String name) throws IOException {
            if (directories.contains(name)) {
              throw new IOException("Is a directory");
            }
            super.remove(name);
          }
        };
    kvm1 = share.processOn("kvm1");
    kvm2 = share.processOn("kvm2");
  }

  /** Makes a write that fails, and whose file is {@link #held}. */
  private void late(ThrowingCallable write) {
    holdsWrites = true;
    assertThatThrownBy(write).hasMessage("no answer");
    holdsWrites = false;
  }

  private static GuestRecord onOverlay(GuestRecord run) {
    return run.withLeases(List.of(new RecordedLease("overlay", "/overlay", 1)));
  }

  // ---- a lease device without its guard or without room ----

  @Test
  void theRecoveryChangesARecordWithoutANewName() throws IOException {
    run(kvm1, RUNNING);
    takesNoNewNames = true;

    assertThat(share.processOn("kvm1").amendRestored(GUEST, GuestRecord::forgotten)).isTrue();

    assertThat(kvm2.record(GUEST)).contains(RUNNING.forgotten());
  }

  // ---- failed writes ----

  @Test
  void aFailedChangeOfARunsLeasesDoesNotHideItsStop() throws IOException {
    run(kvm1, RUNNING);
    late(() -> run(kvm1, onOverlay(RUNNING)));
    amend(kvm1, STOPPED);

    share.files.putAll(held);

    assertThat(kvm1.record(GUEST)).contains(STOPPED);
  }

  @Test
  void theRetriesOfARunsFirstRecordDoNotHideTheNextRun() throws IOException {
    run(kvm1, runOn(1, 4));
    late(() -> run(kvm1, RUNNING));
    late(() -> run(kvm1, RUNNING));
    run(kvm2, runOn(2, 6));

    share.files.putAll(held);

    assertThat(kvm2.record(GUEST)).contains(runOn(2, 6));
  }

  @Test
  void aFailedUpdateDoesNotHideTheNextOneOfItsProcess() throws IOException {
    run(kvm1, RUNNING.withoutHa());
    late(() -> run(kvm1, RUNNING));
    run(kvm1, RUNNING.withdrawn());

    share.files.putAll(held);

    assertThat(kvm1.record(GUEST)).contains(RUNNING.withdrawn());
  }

  @Test
  void aFailedStartWithAForgedLeaseDoesNotHideTheNextRunOfItsHost() throws IOException {
    run(kvm1, runOn(1, 4));
    late(() -> run(kvm1, runOn(1, 1_000_000)));
    run(kvm1, RUNNING);
    amend(kvm1, STOPPED);

    share.files.putAll(held);

    assertThat(kvm1.record(GUEST)).contains(STOPPED);
  }

  // ---- the key ----

  @Test
  void aStopIsRememberedThroughAChangeOfTheKeyDuringWhichItIsHidden() throws IOException {
    run(kvm1, RUNNING);
    Map<String, byte[]> running = share.copy();
    amend(kvm1, STOPPED);
    share.putBack(running);
    share.key = share.key.withNewKey();
    poll(kvm1, "m1");

    kvm1.sealAllWith(share.key.withoutOldKey());
    share.key = share.key.withoutOldKey();
    share.files.keySet().removeIf(name -> name.endsWith("-seen"));

    assertThat(kvm1.record(GUEST)).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aDamagedFormerRecordIsReportedAndKeptUntilItsGuestRuns(boolean hasAnotherRecord)
      throws IOException {
    if (hasAnotherRecord) {
      run(kvm1, RUNNING);
      poll(kvm1, "m1");
    }
    String name = "guest-" + GUEST;
    share.files.put(name, new byte[1]);

    poll(kvm1, "m1");

    assertThat(kvm1.records()).isEmpty();
    assertThat(kvm1.record(GUEST)).isEmpty();
    assertThat(kvm1.hasFile(GUEST)).as("it counts as refused, and not as missing").isTrue();
    assertThat(kvm1.recordDefinition(RUNNING, OpenShare.ARCHIVE)).isFalse();
    assertThat(kvm1.survey().refused()).extracting(RefusedFile::path).containsExactly(name);
    assertThat(share.files).containsKey(name);

    run(kvm2, runOn(2, 6));

    assertThat(kvm1.record(GUEST)).contains(runOn(2, 6));
    assertThat(kvm1.survey().refused()).isEmpty();
  }

  // ---- bait ----

  @Test
  void aDirectoryWithTheNameOfARecordMakesNoFilesPileUp() throws IOException {
    run(kvm1, RUNNING);
    share.files.put(nameOf(1_000_000, ""), new byte[0]);
    directories.add(nameOf(1_000_000, ""));

    for (int retries = 0; retries < 50; retries++) {
      var _ = catchThrowable(() -> run(kvm1, RUNNING));
      poll(kvm1, "m1");
    }

    assertThat(share.records.names(RecordName.PREFIX)).hasSizeLessThan(5);
  }

  @Test
  void theDamagedArchiveOfAnOlderFileDoesNotHideTheNewestArchive() throws IOException {
    run(kvm1, RUNNING);
    String older = share.records.names(RecordName.PREFIX).getFirst();
    byte[] damaged = share.records.read(older).orElseThrow().clone();
    damaged[damaged.length - 1] ^= 1;
    GuestStore restarted = share.processOn("kvm1");
    run(restarted, RUNNING.withoutHa());
    share.files.put(older, damaged);

    run(restarted, RUNNING);
    poll(restarted, "m1");

    assertThat(kvm2.survey().refused()).isEmpty();
    assertThat(kvm2.kept(GUEST)).isPresent();
  }

  @Test
  void aForgedNameDoesNotMakeAnAnnouncementLastForEver() throws IOException {
    run(kvm1, RUNNING);
    share.files.put(nameOf(1_000_000, ""), new byte[0]);
    kvm2.announceArrival(GUEST, runOn(2, 6).run());
    share.files.remove(nameOf(1_000_000, ""));

    for (int lver = 6; lver < 10; lver++) {
      run(kvm1, runOn(1, lver));
      poll(kvm1, "m1");
    }

    assertThat(kvm1.arrivals(GUEST)).isEmpty();
  }
}
