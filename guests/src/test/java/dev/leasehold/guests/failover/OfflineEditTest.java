// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import static dev.leasehold.guests.failover.SampleRecords.THEN;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.guests.domain.Domain;
import dev.leasehold.guests.domain.Hardware;
import dev.leasehold.guests.failover.GuestRecord.End;
import dev.leasehold.guests.failover.GuestRecord.RecordedLease;
import dev.leasehold.guests.failover.GuestStore.Kept;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Changes of a guest that was shut down with the disks "system" and "data". */
class OfflineEditTest {
  private static final Instant EARLIER = THEN.minusSeconds(60);
  private static final Instant LATER = THEN.plusSeconds(60);

  @TempDir Path images;
  private String original;
  private Kept kept;

  @BeforeEach
  void shutTheGuestDown() throws IOException {
    for (String image : List.of("system", "data", "overlay", "new")) {
      Files.createFile(images.resolve(image));
    }
    original = xml(1024, "system", "data");
    List<String> disks = GuestFiles.disksIn(domain(original));
    GuestRecord ran =
        SampleRecords.withDisks(disks, List.of())
            .edited(
                new Definition(false, false, Hardware.of(original), Instant.EPOCH, List.of()),
                Optional.empty());
    List<RecordedLease> leases = disks.stream().map(it -> new RecordedLease(it, it, 5)).toList();
    kept =
        new Kept(
            new GuestRecord(ran.guest(), ran.run(), leases, List.of(), false, Optional.empty())
                .ended(End.ON_PURPOSE),
            GuestArchive.of(
                Map.of(
                    GuestArchive.RUNNING, new ByteArrayInputStream(original.getBytes(UTF_8)),
                    GuestArchive.DEFINED, new ByteArrayInputStream(original.getBytes(UTF_8)))));
  }

  @Test
  void onlyTheLastHostOfAGuestThatWasShutDownCounts() {
    assertThat(OfflineEdit.counts(kept.record(), "m1")).isTrue();
    assertThat(OfflineEdit.counts(kept.record(), "m2")).isFalse();
    assertThat(OfflineEdit.counts(kept.record().ended(End.CRASHED), "m1")).isFalse();
    assertThat(OfflineEdit.counts(kept.record().withdrawn(), "m1")).isFalse();
  }

  @Test
  void anUnchangedDefinitionIsNotWrittenAgain() throws IOException {
    assertThat(new OfflineEdit(new Definition.Local(original, LATER), false).applyTo(kept))
        .isEmpty();
  }

  @Test
  void afterASnapshotTheDefinitionOfAnotherHostIsOlder() throws IOException {
    String snapshot = xml(1024, "overlay", "data");
    Kept after = edit(snapshot);
    assertThat(refusal(kept, original, EARLIER)).isEmpty();
    assertThat(refusal(after, original, EARLIER).orElseThrow())
        .contains("OLDER", images.resolve("overlay").toString());
    assertThat(refusal(after, snapshot, LATER)).isEmpty();
    assertThat(after.archive().xml(GuestArchive.DEFINED).orElseThrow())
        .asString(UTF_8)
        .isEqualTo(snapshot);
    assertThat(after.archive().xml(GuestArchive.RUNNING).orElseThrow())
        .asString(UTF_8)
        .isEqualTo(original);
    assertThat(new OfflineEdit(new Definition.Local(snapshot, LATER), false).applyTo(after))
        .isEmpty();
  }

  @Test
  void afterMoreMemoryTheDefinitionOfAnotherHostIsOlder() throws IOException {
    Definition newest = edit(xml(2048, "system", "data")).record().guest().definition();
    assertThat(newest.isOlder(new Definition.Local(original, EARLIER))).isTrue();
  }

  @Test
  void aGuestStartsWithoutADiskThatWasDetached() throws IOException {
    String detached = xml(1024, "system");
    assertThat(refusal(edit(detached), detached, LATER)).isEmpty();
  }

  @Test
  void anOlderDefinitionDoesNotBecomeTheNewestByAnEdit() throws IOException {
    Kept after = edit(xml(1024, "overlay", "data"));
    OfflineEdit old =
        new OfflineEdit(
            new Definition.Local(xml(2048, "system", "data"), LATER.plusSeconds(1)), false);
    assertThat(old.applyTo(after)).isEmpty();
  }

  /** The disk "new" was attached with --config, and afterwards "data" with --live. */
  @Test
  void aDiskThatWasAttachedForTheNextStartDoesNotMakeADefinitionOlder() {
    String defined = xml(1024, "system", "new");
    Definition edited = new Definition(false, false, Hardware.of(defined), EARLIER, List.of());
    Kept known = new Kept(kept.record().edited(edited, Optional.empty()), kept.archive());
    assertThat(refusal(known, defined, EARLIER)).isEmpty();
    assertThat(refusal(known, defined, EARLIER.minusSeconds(1))).isPresent();
  }

  @Test
  void aDiskThatWasOnlyUnpluggedDoesNotMakeADefinitionOlder() {
    String swapped = xml(1024, "system", "new").replace("vdb", "vdc");
    Kept after = runningWith(swapped);
    assertThat(refusal(after, original, EARLIER)).isEmpty();

    // A later record remembers that, even if another image has come into the disk's drive.
    Definition later =
        after
            .record()
            .guest()
            .definition()
            .afterUnplugging(
                after.record().guest().disks(), local(original), xml(1024, "system", "new"));
    assertThat(later.unplugged()).containsExactly(images.resolve("data").toString());
    assertThat(later.afterUnplugging(List.of(), local(swapped), swapped).unplugged()).isEmpty();
  }

  @Test
  void aDiskThatWasReplacedInItsDriveMakesADefinitionOlder() {
    Kept after = runningWith(xml(1024, "system", "new"));
    assertThat(refusal(after, original, EARLIER).orElseThrow()).contains("OLDER");
  }

  @Test
  void aBlockJobCountsAsFinishedOnlyIfTheDefinitionNamesItsTarget() {
    GuestRecord.Traits had = kept.record().guest();
    String target = images.resolve("new").toString();
    GuestRecord copying =
        new GuestRecord(
            new GuestRecord.Traits(
                had.uuid(),
                had.name(),
                true,
                had.definition(),
                1,
                had.disks(),
                List.of(),
                List.of(),
                List.of(),
                List.of(),
                List.of(),
                "",
                GuestFiles.IN_BLOCK_JOB,
                0),
            kept.record().run(),
            Stream.concat(
                    kept.record().leases().stream(),
                    Stream.of(new RecordedLease(target, target, 1)))
                .toList(),
            List.of(),
            false,
            Optional.empty());
    String pivoted = xml(1024, "system", "new");
    assertThat(refusal(new Kept(copying, kept.archive()), pivoted, LATER).orElseThrow())
        .contains("unfinished", target);
    assertThat(copying.afterPivotTo(domain(original))).isEqualTo(copying);

    Kept finished = new Kept(copying.afterPivotTo(domain(pivoted)), kept.archive());
    assertThat(refusal(finished, pivoted, LATER)).isEmpty();
    assertThat(refusal(finished, original, EARLIER)).isPresent();
  }

  /** The record after a change of the running guest that has left its definition as it was. */
  private Kept runningWith(String running) {
    GuestRecord before = kept.record();
    Definition definition =
        before
            .guest()
            .definition()
            .afterUnplugging(before.guest().disks(), local(original), running);
    return new Kept(
        before
            .edited(definition, Optional.of(domain(running)))
            .edited(definition, Optional.empty()),
        kept.archive());
  }

  private static Optional<Definition.Local> local(String xml) {
    return Optional.of(new Definition.Local(xml, EARLIER));
  }

  private Kept edit(String xml) throws IOException {
    return new OfflineEdit(new Definition.Local(xml, LATER), false).applyTo(kept).orElseThrow();
  }

  private static Optional<String> refusal(Kept last, String xml, Instant written) {
    return last.record().refusal("web", domain(xml), Optional.of(written));
  }

  private static Domain domain(String xml) {
    return GuestFiles.parse(xml.getBytes(UTF_8)).orElseThrow();
  }

  private String xml(int mebibytes, String... disks) {
    StringBuilder devices = new StringBuilder();
    for (int i = 0; i < disks.length; i++) {
      devices.append(
          "<disk><source file='%s'/><target dev='vd%c'/></disk>"
              .formatted(images.resolve(disks[i]), 'a' + i));
    }
    return "<domain><uuid>%s</uuid><memory>%d</memory><devices>%s</devices></domain>"
        .formatted(SampleRecords.uuid("web"), mebibytes * 1024, devices);
  }
}
