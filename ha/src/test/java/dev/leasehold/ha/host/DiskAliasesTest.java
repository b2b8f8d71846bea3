// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.Traits;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.lease.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DiskAliasesTest {
  private static final UUID GUEST = new UUID(0, 1);

  @TempDir Path images;
  private Path disk;

  @BeforeEach
  void createTheDisk() throws IOException {
    disk = Files.createFile(images.resolve("web"));
  }

  @Test
  void aLinkToTheDiskOfARunThatMayLastIsRefused() throws IOException {
    Path symbolic = Files.createSymbolicLink(images.resolve("symbolic"), disk);
    Path hard = Files.createLink(images.resolve("hard"), disk);
    GuestRecord running = runningOn(disk.toString(), List.of());

    assertThat(refusal(running, symbolic)).get().asString().contains("is the same as " + disk);
    assertThat(refusal(running, hard)).isPresent();
    assertThat(refusal(running.ended(End.ON_PURPOSE), symbolic)).isEmpty();
  }

  @Test
  void aCopyOfTheDiskAndTheRecordedPathAreLeftToTheOtherChecks() throws IOException {
    GuestRecord running = runningOn(disk.toString(), List.of(identityAs(disk.toString())));

    assertThat(refusal(running, Files.copy(disk, images.resolve("copy")))).isEmpty();
    assertThat(refusal(running, disk)).isEmpty();
  }

  @Test
  void aPathThatOnlyTheOtherHostHasIsRecognisedByItsIdentity() {
    String link = "/only/there/web";

    assertThat(refusal(runningOn(link, List.of(identityAs(link))), disk)).isPresent();
  }

  @Test
  void anotherGuestIsRefusedTooButNotForAnInodeNumberThatIsUsedAgain() throws IOException {
    UUID other = new UUID(0, 2);
    Path link = Files.createSymbolicLink(images.resolve("link"), disk);
    GuestRecord running = runningOn(disk.toString(), List.of(identityAs(disk.toString())));
    GuestRecord onRemovedImage = runningOn("/removed", List.of(identityAs("/removed")));

    assertThat(refusal(running, link, other)).get().asString().endsWith("virsh edit web");
    assertThat(refusal(onRemovedImage, disk, other)).isEmpty();
  }

  @Test
  void aDiskHasTheUsersThatNameItByAnyPath() throws IOException {
    Path link = Files.createSymbolicLink(images.resolve("link"), disk);
    List<GuestRecord> web = List.of(runningOn(disk + "", List.of(identityAs(disk + ""))));
    DiskAliases aliases = new DiskAliases(images);

    assertThat(aliases.usersOf(disk + "", web)).isEqualTo(web);
    assertThat(aliases.usersOf(link + "", web)).isEqualTo(web);
    Path copy = Files.copy(disk, images.resolve("copy"));
    assertThat(aliases.usersOf(copy + "", web)).isEmpty();
    // The recorded guest would start on a new file at its path.
    Files.move(copy, disk, StandardCopyOption.REPLACE_EXISTING);
    assertThat(aliases.usersOf(disk + "", web)).isEqualTo(web);
  }

  @Test
  void theSamePathOnAnotherHostsOwnDiskIsAnotherDisk() {
    DiskIdentity there = new DiskIdentity(disk + "", "ext4", "", identityAs("").inode(), false);
    String served = NetworkDisks.onSocket("nbd", "/run/nbd", "web");
    String rbd = NetworkDisks.rbd("vms/web", "");
    DiskAliases aliases = new DiskAliases(images);

    assumeTrue(Sharing.ofFile(disk + "") == Sharing.LOCAL, "needs a local file system");
    assertThat(aliases.usersOf(disk + "", List.of(runningOn(disk + "", List.of(there))))).isEmpty();
    assertThat(aliases.usersOf(served, List.of(runningOn(served, List.of())))).isEmpty();
    assertThat(aliases.usersOf(rbd, List.of(runningOn(rbd, List.of())))).hasSize(1);
  }

  private DiskIdentity identityAs(String path) {
    DiskIdentity found = new DiskIdentities(images).find(disk.toString()).orElseThrow();
    return new DiskIdentity(path, found.type(), found.id(), found.inode(), found.withLeases());
  }

  private static GuestRecord runningOn(String path, List<DiskIdentity> identities) {
    Traits plain = Traits.of(GUEST, "web", 1, List.of(path));
    Traits traits =
        new Traits(
            GUEST,
            "web",
            true,
            plain.definition(),
            1,
            plain.disks(),
            List.of(),
            List.of(),
            List.of(),
            identities,
            List.of(),
            "",
            Optional.empty(),
            0);
    Instant then = Instant.EPOCH;
    return GuestRecord.of(
        traits,
        new GuestRecord.Run(
            "m2",
            "kvm2",
            new Member(2, 1),
            true,
            60,
            RunId.ofPid(42),
            then,
            then,
            false,
            End.NONE,
            Optional.empty(),
            false),
        List.of());
  }

  private Optional<String> refusal(GuestRecord record, Path defined) {
    return refusal(record, defined, GUEST);
  }

  private Optional<String> refusal(GuestRecord record, Path defined, UUID uuid) {
    String xml =
        "<domain><uuid>%s</uuid><memory>1024</memory><devices><disk><source file='%s'/><target dev='vda'/></disk></devices></domain>"
            .formatted(uuid, defined);
    return new DiskAliases(images)
        .refusal("web", GuestFiles.parse(xml.getBytes(UTF_8)).orElseThrow(), List.of(record));
  }
}
