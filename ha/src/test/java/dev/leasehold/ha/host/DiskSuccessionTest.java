// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static dev.leasehold.ha.record.SampleRecords.THEN;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.Leftovers;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.ha.record.UnfitReason;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.Hardware;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Changes of a guest that was shut down with the disks "system" and "data". */
class DiskSuccessionTest {
  private static final Instant EARLIER = THEN.minusSeconds(60);
  private static final Instant LATER = THEN.plusSeconds(60);

  @TempDir Path images;
  private LeaseholdConfig config;
  private String original;
  private RecordWithArchive kept;

  @BeforeEach
  void shutTheGuestDown() throws Exception {
    byte[] conf = "disk_lease_dir = '%s'".formatted(images).getBytes(UTF_8);
    config = ConfigFiles.of(ConfFile.parse("ours", conf), ConfFile.empty("theirs")).config();
    for (String image : List.of("system", "data", "overlay", "new")) {
      Files.createFile(images.resolve(image));
    }
    original = xml(1024, "system", "data");
    List<String> disks = GuestDisks.exclusive(domain(original));
    GuestRecord ran = SampleRecords.withDisks(disks, List.of());
    List<RecordedLease> leases = disks.stream().map(it -> new RecordedLease(it, it, 5)).toList();
    kept =
        new RecordWithArchive(
            new GuestRecord(
                    ran.guest(),
                    ran.run(),
                    leases,
                    List.of(),
                    false,
                    Optional.empty(),
                    Optional.empty(),
                    Home.PRESENT_HOST,
                    Optional.empty())
                .ended(End.ON_PURPOSE),
            GuestArchive.of(
                Map.of(
                    GuestArchive.RUNNING, new ByteArrayInputStream(original.getBytes(UTF_8)),
                    GuestArchive.DEFINED, new ByteArrayInputStream(original.getBytes(UTF_8)))));
  }

  @Test
  void anUnchangedDefinitionIsNotWrittenAgain() throws IOException {
    assertThat(edit(original)).isEqualTo(kept);
  }

  @Test
  void afterASnapshotTheDefinitionOfAnotherHostIsOlder() throws IOException {
    String snapshot = xml(1024, "overlay", "data");
    RecordWithArchive after = edit(snapshot);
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
    assertThat(onThisHost().putInto(after, local(snapshot, LATER))).contains(after);
  }

  @Test
  void anEditKeepsTheBackingFilesThatOnlyTheHeadersOfTheRemainingDisksName() throws IOException {
    String running = withBacking(withBacking(original, "system", "template"), "data", "seed");
    kept =
        new RecordWithArchive(
            kept.record().withDisksOf(domain(running)),
            kept.archive()
                .with(
                    Map.of(
                        GuestArchive.RUNNING, new ByteArrayInputStream(running.getBytes(UTF_8)))));

    assertThat(backingFilesAfter(xml(1024, "system", "data", "new")))
        .containsExactly("template", "seed");
    assertThat(backingFilesAfter(withBacking(xml(1024, "overlay", "data"), "overlay", "system")))
        .containsExactly("system", "template", "seed");
    assertThat(backingFilesAfter(xml(1024, "system"))).containsExactly("template");
    assertThat(backingFilesAfter(xml(1024, "overlay"))).as("a disk that is replaced").isEmpty();

    // After a snapshot of a guest that is shut off, libvirt lists no backing file.
    BackingFilesTest.writeOverlay(images.resolve("overlay"), "system");
    BackingFilesTest.writeOverlay(images.resolve("new"), "overlay");
    assertThat(backingFilesAfter(xml(1024, "new")))
        .containsExactly("overlay", "system", "template");

    BackingFilesTest.writeOverlay(images.resolve("new"), "data");
    assertThat(backingFilesAfter(xml(1024, "new")))
        .as("a header that names a detached disk")
        .isEmpty();
  }

  private String withBacking(String xml, String disk, String backing) {
    String source = "<source file='%s'/>";
    return xml.replace(
        source.formatted(images.resolve(disk)),
        (source + "<backingStore>" + source + "</backingStore>")
            .formatted(images.resolve(disk), images.resolve(backing)));
  }

  private List<String> backingFilesAfter(String xml) throws IOException {
    return edit(xml).record().guest().backingImages().stream()
        .map(it -> images.relativize(Path.of(it)).toString())
        .toList();
  }

  @Test
  void anEditRecordsTheMemoryAndTheNewDisk() throws IOException {
    GuestRecord.Traits guest = edit(xml(2048, "overlay", "data")).record().guest();
    assertThat(guest.memory()).isEqualTo(2048);
    assertThat(guest.identities()).anyMatch(it -> it.path().equals("" + images.resolve("overlay")));
    assertThat(guest.hostBinding()).isEmpty();
    assertThat(
            edit(original.replace("</devices>", "<hostdev/></devices>"))
                .record()
                .guest()
                .hostBinding())
        .isNotEmpty();
  }

  @Test
  void theRecordFollowsTheSnapshotsOfAStoppedGuestUnlessTheyAreParked() throws IOException {
    Path snapshot = Files.createDirectory(images.resolve("snapshots")).resolve("first.xml");
    Files.writeString(
        snapshot,
        "<domainsnapshot><name>first</name><state>shutoff</state><creationTime>1</creationTime>%s</domainsnapshot>"
            .formatted(original));
    RecordWithArchive taken = edit(original);
    assertThat(taken.archive().snapshots().names()).containsExactly("first");

    Files.delete(snapshot);
    kept = taken;
    assertThat(edit(original).archive().snapshots().names()).isEmpty();
    GuestArchive parked =
        taken.archive().with(Map.of(GuestArchive.PARKED, new ByteArrayInputStream(new byte[1])));
    kept = new RecordWithArchive(taken.record(), parked);
    assertThat(edit(original).archive().snapshots().names()).containsExactly("first");
  }

  @Test
  void aGuestThatHasNotRunIsRecordedOnceItsDisksExist() throws IOException {
    GuestRecord unrun =
        GuestRecord.unrun(SampleRecords.uuid("web"), "m1", "kvm1", SampleRecords.KVM1);
    kept = new RecordWithArchive(unrun, GuestArchive.EMPTY);
    assertThat(onThisHost().putInto(kept, local(xml(1024, "system", "missing"), LATER))).isEmpty();
    assertThat(onThisHost().putInto(kept, local(xml(1024), LATER))).isEmpty();

    kept = edit(original);
    assertThat(kept.record().guest().identities()).hasSize(2);

    // No earlier disk counts as newer data, because no run is known to have written to it.
    assertThat(edit(xml(1024, "new")).record().guest().formerDisks()).isEmpty();
  }

  @Test
  void aCompactedImageNeedsAConfirmationWhichCoversNoMissingDisk() throws IOException {
    String xml = xml(2048, "system", "data");
    GuestRecord record = edit(xml).record();
    DiskIdentities here = new DiskIdentities(images);
    Files.move(
        images.resolve("new"), images.resolve("system"), StandardCopyOption.REPLACE_EXISTING);

    assertThat(here.refusal(record, domain(xml), false)).isPresent();

    assertThat(here.refusal(here.acceptingReplacedDisks(record), domain(xml), false)).isEmpty();
    Files.delete(images.resolve("data"));
    assertThat(here.refusal(here.acceptingReplacedDisks(record), domain(xml), false)).isPresent();
  }

  @Test
  void aConfirmationCoversNoOtherStorage() {
    DiskIdentity had = new DiskIdentity("/a", "nfs4", "nfs:1", 5, true);
    assertThat(had.isOnSameStorage(new DiskIdentity("/a", "nfs4", "nfs:1", 6, true))).isTrue();
    assertThat(had.isOnSameStorage(new DiskIdentity("/a", "nfs4", "nfs:2", 6, true))).isFalse();
    assertThat(had.isOnSameStorage(new DiskIdentity("/a", "ext4", "", 6, false))).isFalse();
  }

  @Test
  void aGuestStartsWithoutADiskThatWasDetached() throws IOException {
    String detached = xml(1024, "system");
    assertThat(refusal(edit(detached), detached, LATER)).isEmpty();
  }

  @Test
  void anOlderDefinitionDoesNotBecomeTheNewestByAnEdit() throws IOException {
    RecordWithArchive after = edit(xml(1024, "overlay", "data"));
    assertThat(
            onThisHost().putInto(after, local(xml(2048, "system", "data"), LATER.plusSeconds(1))))
        .isEmpty();
  }

  /** The disk "new" was attached with --config, and afterwards "data" with --live. */
  @Test
  void aDiskThatWasAttachedForTheNextStartDoesNotMakeADefinitionOlder() {
    String defined = xml(1024, "system", "new");
    Definition edited =
        new Definition(
            false,
            false,
            Definition.Presence.DEFINED,
            "",
            Optional.empty(),
            Hardware.of(defined),
            EARLIER,
            EARLIER,
            List.of(),
            Leftovers.NONE);
    RecordWithArchive known = new RecordWithArchive(with(kept.record(), edited), kept.archive());

    assertThat(refusal(known, defined, EARLIER)).isEmpty();
    assertThat(refusal(known, defined, EARLIER.minusSeconds(1))).isPresent();
  }

  @Test
  void aDiskThatWasOnlyUnpluggedDoesNotMakeADefinitionOlder() {
    String swapped = xml(1024, "system", "new").replace("vdb", "vdc");
    RecordWithArchive after = runningWith(swapped);
    assertThat(refusal(after, original, EARLIER)).isEmpty();

    // A later record remembers that, even if another image has come into the disk's drive.
    Definition later =
        QemuProcess.afterUnplugging(
            after.record().guest().definition(),
            after.record().guest().disks(),
            original,
            xml(1024, "system", "new"));
    assertThat(later.unplugged()).containsExactly(images.resolve("data").toString());
    assertThat(QemuProcess.afterUnplugging(later, List.of(), swapped, swapped).unplugged())
        .isEmpty();
  }

  @Test
  void aDiskThatWasReplacedInItsDriveMakesADefinitionOlder() {
    RecordWithArchive after = runningWith(xml(1024, "system", "new"));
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
                Optional.of(UnfitReason.IN_BLOCK_JOB),
                0),
            kept.record().run(),
            Stream.concat(
                    kept.record().leases().stream(),
                    Stream.of(new RecordedLease(target, target, 1)))
                .toList(),
            List.of(),
            false,
            Optional.empty(),
            Optional.empty(),
            Home.PRESENT_HOST,
            Optional.empty());
    String pivoted = xml(1024, "system", "new");
    assertThat(
            refusal(new RecordWithArchive(copying, kept.archive()), pivoted, LATER).orElseThrow())
        .contains("unfinished", target);
    assertThat(new DiskSuccession(copying).afterPivotTo(domain(original))).isEqualTo(copying);

    RecordWithArchive finished =
        new RecordWithArchive(
            new DiskSuccession(copying).afterPivotTo(domain(pivoted)), kept.archive());
    assertThat(refusal(finished, pivoted, LATER)).isEmpty();
    assertThat(refusal(finished, original, EARLIER)).isPresent();
  }

  @Test
  void aGuestThatEndsRightAfterASnapshotStartsOnlyOnItsOverlay() {
    GuestRecord ended =
        new DiskSuccession(withLeaseOfBackingFile()).afterPivotTo(domain(onOverlay()));

    assertThat(refusal(new RecordWithArchive(ended, kept.archive()), onOverlay(), LATER)).isEmpty();
    assertThat(
            refusal(new RecordWithArchive(ended, kept.archive()), original, EARLIER).orElseThrow())
        .contains("OLDER");
  }

  @Test
  void theLeaseOfABackingFileStaysIfACommitMayHavePivotedToIt() {
    GuestRecord record = withLeaseOfBackingFile();
    GuestRecord pivoted = new DiskSuccession(record).afterPivotTo(domain(original));
    assertThat(
            refusal(new RecordWithArchive(pivoted, kept.archive()), onOverlay(), EARLIER)
                .orElseThrow())
        .contains("unfinished");

    GuestRecord committing =
        record.with(record.guest().withUnfit(Optional.of(UnfitReason.IN_BLOCK_JOB)));
    assertThat(new DiskSuccession(committing).afterPivotTo(domain(onOverlay())))
        .isEqualTo(committing);
  }

  @Test
  void aLinkToTheImageBelowIsOlderHoweverNewItsDefinitionIs() throws IOException {
    Files.createSymbolicLink(images.resolve("link"), images.resolve("data"));
    GuestRecord onOverlay = kept.record().withDisksOf(domain(onOverlay()));

    assertThat(
            new DiskSuccession(onOverlay.withoutLeasesOf(kept.record().guest().disks()))
                .refusal("web", domain(xml(1024, "system", "link")), Optional.of(LATER)))
        .get()
        .asString()
        .contains("OLDER than its data");
  }

  @Test
  void anArchivedDefinitionWithAnotherImageIsNotFetched() {
    DiskSuccession succession = new DiskSuccession(kept.record());

    assertThat(succession.refusalOfArchived(domain(original))).isEmpty();
    assertThat(succession.refusalOfArchived(domain(xml(1024, "system", "new"))))
        .get()
        .asString()
        .contains("from its last host is OLDER than its data");
  }

  private String onOverlay() {
    return xml(1024, "system", "overlay")
        .replace(
            "<target dev='vdb'/>",
            "<backingStore type='file'><source file='%s'/></backingStore><target dev='vdb'/>"
                .formatted(images.resolve("data")));
  }

  /** The record of a guest that runs on an overlay, and has the exclusive lease of its base too. */
  private GuestRecord withLeaseOfBackingFile() {
    return new GuestRecord(
        kept.record().withDisksOf(domain(onOverlay())).guest(),
        kept.record().run(),
        Stream.of("system", "data", "overlay")
            .map(it -> images.resolve(it).toString())
            .map(it -> new RecordedLease(it, it, 5))
            .toList(),
        List.of(),
        false,
        Optional.empty(),
        Optional.empty(),
        Home.PRESENT_HOST,
        Optional.empty());
  }

  @Test
  void aDefinitionIsOlderIfItHasAnotherDiskInThePlaceOfOne() {
    GuestRecord web = SampleRecords.of("web");
    Optional<Instant> before = Optional.of(SampleRecords.THEN.minusSeconds(1));
    Optional<Instant> after = Optional.of(SampleRecords.THEN.plusSeconds(1));
    assertThat(new DiskSuccession(web).newerThan(List.of("/base"), List.of(), after))
        .containsExactly("/web");
    assertThat(new DiskSuccession(web).newerThan(List.of("/left"), List.of(), after))
        .containsExactly("/web");
    assertThat(new DiskSuccession(web).newerThan(List.of("/left"), List.of(), Optional.empty()))
        .containsExactly("/web");
    assertThat(new DiskSuccession(web).newerThan(List.of("/new"), List.of(), before))
        .containsExactly("/web");
    assertThat(new DiskSuccession(web).newerThan(List.of("/new"), List.of(), after)).isEmpty();
    assertThat(new DiskSuccession(web).newerThan(List.of("/web", "/left"), List.of(), before))
        .isEmpty();
    assertThat(new DiskSuccession(web).newerThan(List.of("/new"), List.of("/left", "/web"), after))
        .containsExactly("/web");
    assertThat(new DiskSuccession(web).newerThan(List.of("/new"), List.of("/web", "/base"), after))
        .isEmpty();
    assertThat(web.leftFor(List.of("/left"))).containsExactly("/web");
  }

  /** Its first disk has a snapshot, and the second one was plugged in for that run only. */
  @Test
  void aDefinitionWithFewerDisksIsNotOlder() {
    GuestRecord web = SampleRecords.of("web");
    List<String> base = List.of("/base");
    GuestRecord.Traits both =
        new GuestRecord.Traits(
            web.uuid(),
            "web",
            true,
            Definition.UNKNOWN,
            1,
            List.of("/web", "/plugged"),
            List.of(),
            base,
            base,
            List.of(),
            List.of(),
            "",
            Optional.empty(),
            0);
    GuestRecord last = GuestRecord.of(both, web.run(), List.of());
    assertThat(new DiskSuccession(last).newerThan(List.of("/web"), base, Optional.empty()))
        .isEmpty();
    assertThat(new DiskSuccession(last).newerThan(List.of("/new"), base, Optional.empty()))
        .contains("/web");
  }

  /** The record after a change of the running guest that has left its definition as it was. */
  private RecordWithArchive runningWith(String running) {
    GuestRecord before = kept.record();
    Definition definition =
        QemuProcess.afterUnplugging(
            before.guest().definition(), before.guest().disks(), original, running);
    return new RecordWithArchive(
        with(before.withDisksOf(domain(running)), definition), kept.archive());
  }

  private static GuestRecord with(GuestRecord record, Definition definition) {
    return record.with(record.guest().defined("web", definition));
  }

  private static Definition.Local local(String xml, Instant written) {
    return new Definition.Local("web", xml, GuestDisks.exclusive(domain(xml)), written, false);
  }

  private StoppedDefinition onThisHost() {
    return new StoppedDefinition(config, images.resolve("snapshots"));
  }

  private RecordWithArchive edit(String xml) throws IOException {
    return onThisHost().putInto(kept, local(xml, LATER)).orElseThrow();
  }

  private static Optional<String> refusal(RecordWithArchive last, String xml, Instant written) {
    return new DiskSuccession(last.record()).refusal("web", domain(xml), Optional.of(written));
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
