// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainXml;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RestartDefinitionsTest {
  @TempDir private Path top;
  private final MediaProbe probe = new MediaProbe(Duration.ofMinutes(5));
  private Path disk;
  private Path iso;
  private Path directory;
  private String xml;
  private GuestStore.RecordWithArchive kept;

  @BeforeEach
  void recordAGuest() throws IOException {
    disk = Files.writeString(top.resolve("disk"), "data");
    iso = Files.writeString(top.resolve("seed.iso"), "web");
    directory = Files.createDirectory(top.resolve("files"));
    xml =
        """
        <domain><name>web</name><uuid>%s</uuid><devices>
        <disk device='disk'><source file='%s'/><target dev='vda'/></disk>
        <disk device='cdrom'><source file='%s'/><target dev='sda'/><readonly/></disk>
        <filesystem type='mount'><source dir='%s'/></filesystem>
        </devices></domain>
        """
            .formatted(SampleRecords.uuid("web"), disk, iso, directory);
    byte[] bytes = xml.getBytes(UTF_8);
    Domain domain = GuestFiles.parse(bytes).orElseThrow();
    kept =
        new GuestStore.RecordWithArchive(
            SampleRecords.withDisks(
                List.of(disk.toString()), new DiskIdentities(top).of(domain, List.of())),
            GuestArchive.of(
                Map.of(
                    GuestArchive.RUNNING,
                    new ByteArrayInputStream(bytes),
                    GuestArchive.DEFINED,
                    new ByteArrayInputStream(bytes))));
  }

  private RestartDefinitions plan() throws IOException {
    return plan(kept, Optional.empty());
  }

  private RestartDefinitions plan(GuestStore.RecordWithArchive guest, Optional<DomainXml> edited)
      throws IOException {
    return RestartDefinitions.of(guest, false, top, edited, probe);
  }

  @Test
  void aGuestWhoseFilesAreHereStartsAsItRan() throws IOException {
    Files.writeString(disk, "newer data");
    assertThat(plan().refusal()).isEmpty();
    assertThat(plan().run().leftOut()).isEmpty();
    assertThat(plan().persistent()).contains(xml);
  }

  @Test
  void aDiskThatIsMissingOrIsACopyIsRefused() throws IOException {
    Path real = Files.move(disk, top.resolve("real"));
    assertThat(plan().refusal().orElseThrow()).startsWith(disk + " is missing");
    Files.copy(real, disk);
    assertThat(plan().refusal().orElseThrow()).startsWith(disk + " is not what the guest had");
  }

  @Test
  void anotherDirectoryOfTheSameNameIsRefused() throws IOException {
    Files.move(directory, top.resolve("real"));
    Files.createDirectory(directory);
    assertThat(plan().refusal().orElseThrow()).startsWith(directory + " is not what the guest had");
  }

  @Test
  void aCopyOfTheCdStaysInAndAnotherOrAMissingOneIsEjected() throws IOException {
    recordTheCdAsLocal();
    Files.copy(Files.move(iso, top.resolve("real")), iso);
    assertThat(plan().xml()).contains("seed.iso");
    Files.writeString(iso, "dns");
    assertThat(plan().run().leftOut()).singleElement().asString().contains("is another medium");
    assertThat(plan().persistent()).contains(xml);
    Files.delete(iso);
    assertThat(plan().run().leftOut())
        .containsExactly("drive sda is empty, because " + iso + " is missing on this host");
    assertThat(plan().refusal()).isEmpty();
    assertThat(plan().xml()).contains("'sda'").doesNotContain("seed.iso");
    assertThat(plan().ejects()).isTrue();
    assertThat(plan().persistent()).as("the missing CD may come back").contains(xml);
  }

  /** Records the CD as a file of the guest's last host. Until then it lies with the leases. */
  private void recordTheCdAsLocal() {
    List<DiskIdentity> identities =
        kept.record().guest().identities().stream()
            .map(it ->
                it.type().equals(DiskIdentity.MEDIUM)
                    ? new DiskIdentity(it.path(), it.type(), it.id(), 0, false)
                    : it)
            .toList();
    kept =
        new GuestStore.RecordWithArchive(
            SampleRecords.withDisks(List.of(disk.toString()), identities), kept.archive());
  }

  @Test
  void aCdThatWasMadeAnewOnTheShareOrOnTheGuestsOwnHostStaysIn() throws IOException {
    Files.writeString(iso, "web, with a further key");
    assertThat(plan().xml()).contains("seed.iso");

    recordTheCdAsLocal();
    assertThat(plan().xml()).doesNotContain("seed.iso");
    assertThat(RestartDefinitions.of(kept, true, top, Optional.empty(), probe).xml())
        .contains("seed.iso");
  }

  /** Records a run by another definition than the persistent one. */
  private void recordARunOf(String running) throws IOException {
    InputStream content = new ByteArrayInputStream(running.getBytes(UTF_8));
    kept =
        new GuestStore.RecordWithArchive(
            kept.record(), kept.archive().with(Map.of(GuestArchive.RUNNING, content)));
  }

  @Test
  void aCdThatWasLeftOutOfTheLastRunIsPutBackWhereItIsTheRightOne() throws IOException {
    recordTheCdAsLocal();
    Files.writeString(iso, "dns");
    recordARunOf(plan().xml());
    RestartDefinitions afterCrash = RestartDefinitions.of(kept, true, top, Optional.empty(), probe);
    assertThat(afterCrash.xml()).doesNotContain("seed.iso");
    assertThat(afterCrash.ejects()).isTrue();
    assertThat(RestartDefinitions.withoutMediaOfLastRun(kept))
        .as("what the restart after a reboot compares")
        .anyMatch(it -> it.path().equals(iso.toString()));
    recordARunOf(afterCrash.xml());

    Files.writeString(iso, "web");
    assertThat(plan().xml()).contains("seed.iso").doesNotContain("left-out");
    assertThat(plan().ejects()).isFalse();
  }

  @Test
  void aCdThatWasEjectedFromTheRunningGuestIsNotPutBack() throws IOException {
    recordARunOf(DomainXml.parse(xml.getBytes(UTF_8)).orElseThrow().ejecting("sda").text());
    assertThat(plan().xml()).doesNotContain("seed.iso");
  }

  @Test
  void aFetchWarnsOfAnotherMediumAndNotOfAMissingOne() throws IOException {
    recordTheCdAsLocal();
    assertThat(RestartDefinitions.otherMedia(kept, top, probe)).isEmpty();
    Files.delete(iso);
    assertThat(RestartDefinitions.otherMedia(kept, top, probe)).isEmpty();

    Files.writeString(iso, "dns");
    assertThat(RestartDefinitions.otherMedia(kept, top, probe))
        .singleElement()
        .asString()
        .contains("seed.iso");
  }

  @Test
  void aGuestThatBootsOnlyFromItsCdIsRefusedWithoutIt() throws IOException {
    GuestStore.RecordWithArchive live =
        recordedAs(xml.replace("<devices>", "<os><boot dev='cdrom'/></os><devices>"));
    assertThat(plan(live, Optional.empty()).refusal()).isEmpty();
    Files.delete(iso);
    assertThat(plan(live, Optional.empty()).refusal().orElseThrow()).contains(iso.toString());
    assertThat(RestartDefinitions.withoutMedia(live, top).refusal()).isEmpty();
    Files.delete(disk);
    assertThat(RestartDefinitions.withoutMedia(live, top).refusal().orElseThrow())
        .contains(disk.toString());
  }

  private List<String> definitionsWith(String device) throws IOException {
    RestartDefinitions plan =
        plan(recordedAs(xml.replace("</devices>", device + "</devices>")), Optional.empty());
    return List.of(plan.xml(), plan.persistent().orElseThrow());
  }

  private GuestStore.RecordWithArchive recordedAs(String definition) throws IOException {
    byte[] bytes = definition.getBytes(UTF_8);
    GuestArchive archive =
        GuestArchive.of(
            Map.of(
                GuestArchive.RUNNING,
                new ByteArrayInputStream(bytes),
                GuestArchive.DEFINED,
                new ByteArrayInputStream(bytes)));
    return new GuestStore.RecordWithArchive(kept.record(), archive);
  }

  @Test
  void onlyTheWatchdogThatLibvirtAddsByItselfIsLeftOut() throws IOException {
    assertThat(definitionsWith("<watchdog model='itco' action='reset'/>"))
        .noneMatch(it -> it.contains("watchdog"));
    assertThat(definitionsWith("<watchdog model='itco' action='none'/>"))
        .allMatch(it -> it.contains("itco"));
    assertThat(definitionsWith("<watchdog model='ib700' action='reset'/>"))
        .allMatch(it -> it.contains("ib700"));
  }

  @Test
  void theSelectionOfAFirmwareIsLeftOutOnlyBesideItsResult() {
    String os =
        "<domain><os firmware='efi'><firmware/><loader secure='yes'>%s</loader></os></domain>";
    assertThat(DomainXml.withoutImpliedParts(os.formatted("/code.fd")))
        .isEqualTo("<domain><os><loader secure='yes'>/code.fd</loader></os></domain>");
    assertThat(DomainXml.withoutImpliedParts(os.formatted(""))).isEqualTo(os.formatted(""));
  }

  @Test
  void aCdThatWasEjectedByHandStaysOut() throws IOException {
    Optional<DomainXml> same = DomainXml.parse(xml.getBytes(UTF_8));
    assertThat(plan(kept, same).xml()).contains("seed.iso");
    assertThat(plan(kept, same.map(it -> it.ejecting("sda"))).xml()).doesNotContain("seed.iso");
  }

  @Test
  void aRecordWithoutADefinitionStartsNothing() {
    GuestStore.RecordWithArchive empty =
        new GuestStore.RecordWithArchive(kept.record(), GuestArchive.EMPTY);

    assertThatThrownBy(() -> plan(empty, Optional.empty()))
        .isInstanceOf(IOException.class)
        .hasMessage(GuestArchive.DAMAGED);
  }
}
