// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.ha.record.UnfitReason;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class RecordedLeasesTest {
  @Test
  void aRestartNeedsExactlyTheNextVersionOfEachLease() {
    GuestRecord web = SampleRecords.withDisks(List.of("/a", "/b"), List.of());
    GuestRecord lost = GuestRecord.of(web.guest(), web.run(), leases(5, 8));

    assertThat(RecordedLeases.follow(lost, leases(6, 9))).isTrue();
    assertThat(RecordedLeases.follow(lost, leases(6, 10))).as("a disk was used").isFalse();
    assertThat(RecordedLeases.follow(lost, leases(5, 9))).as("a lease was set back").isFalse();
    assertThat(RecordedLeases.follow(lost, leases(6, 1))).as("a lease file is new").isFalse();
  }

  @Test
  void theLeaseOfAnImageThatWasJustLeftIsNotRecorded() {
    GuestRecord copying = on("/a").withLeases(leases(1, 1)).with(inBlockJob(on("/a")));
    GuestRecord pivoted = pivoted();

    assertThat(recorded(copying, "/a")).as("the copy's target").containsExactly("/a", "/b");
    assertThat(recorded(copying, "/b")).as("at the pivot").containsExactly("/b");
    assertThat(recorded(pivoted, "/b")).as("until the release").containsExactly("/b");
  }

  @Test
  void theLeaseOfAFormerImageIsRecordedWhenTheGuestGetsItAgain() {
    GuestRecord pivoted = pivoted();

    assertThat(recorded(pivoted, "/b", "/a")).as("at the request").containsExactly("/a", "/b");
    assertThat(recorded(pivoted.withLeases(leases(2, 1)), "/b"))
        .as("after the request")
        .containsExactly("/a", "/b");
    assertThat(recorded(pivoted.withdrawn(), "/b"))
        .as("if the request could not be recorded")
        .containsExactly("/a", "/b");
  }

  private static GuestRecord on(String disk) {
    return SampleRecords.withDisks(List.of(disk), List.of());
  }

  private static GuestRecord.Traits inBlockJob(GuestRecord record) {
    return record.guest().withUnfit(Optional.of(UnfitReason.IN_BLOCK_JOB));
  }

  /** The record of a guest that has gone from the image /a to the image /b. */
  private static GuestRecord pivoted() {
    String xml =
        """
        <domain><name>web</name><uuid>%s</uuid><devices>
          <disk type='file' device='disk'><source file='/b'/><target dev='vda'/></disk>
        </devices></domain>
        """
            .formatted(on("/a").uuid());
    GuestRecord pivoted =
        on("/a")
            .withLeases(leases(1, 1))
            .withDisksOf(GuestFiles.parse(xml.getBytes(UTF_8)).orElseThrow());
    assertThat(pivoted.guest().formerDisks()).containsExactly("/a");
    return pivoted;
  }

  /** The images whose leases the next record has, if the process holds those of /a and /b. */
  private static List<String> recorded(GuestRecord last, String... used) {
    return RecordedLeases.withoutLeftImages(last, leases(1, 1), List.of(used)::contains).stream()
        .map(RecordedLease::disk)
        .toList();
  }

  private static List<RecordedLease> leases(long lverOfA, long lverOfB) {
    return List.of(new RecordedLease("a", "/a", lverOfA), new RecordedLease("b", "/b", lverOfB));
  }
}
