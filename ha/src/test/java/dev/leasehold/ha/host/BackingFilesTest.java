// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.libvirt.domain.TrustedDefinitions.Vetted;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BackingFilesTest {
  /** The rule sees no mounts, because a /tmp with a mount of its own would count as one share. */
  private static final BackingFiles RULE =
      new BackingFiles(new SymbolicLinks(Path.of("/proc"), new DiskFacts(Path.of("/nonexistent"))));

  private static byte[] withChain(String chain) {
    return ("<domain type='kvm'><name>g</name><uuid>00000000-0000-4000-8000-000000000001</uuid>"
            + "<devices><disk type='file'><driver type='qcow2'/><source file='/share/g.qcow2'/>"
            + chain
            + "<target dev='vda'/></disk></devices></domain>")
        .getBytes(StandardCharsets.UTF_8);
  }

  private static String on(String file) {
    return ("<backingStore type='file'><format type='qcow2'/><source file='%s'/><backingStore/>"
            + "</backingStore>")
        .formatted(file);
  }

  private static Vetted afterOutage(Optional<String> chain) {
    return RULE.asInLastRun(
        DomainXml.parse(withChain("")).orElseThrow(),
        chain.flatMap(it -> DomainXml.parse(withChain(it))).map(DomainXml::disksOnly));
  }

  private static DomainXml xml(String chain) {
    return DomainXml.parse(withChain(chain)).orElseThrow();
  }

  private static Optional<String> atStart(String found, String defined) {
    return RULE.refusal(xml(found), Optional.of(xml(defined)), List.of(), List.of(), _ -> true);
  }

  /** Checks a guest without a definition, on a host that shares only /share. */
  private static Optional<String> besideOwnDisks(DomainXml found, GuestRecord... records) {
    return RULE.refusal(
        found, Optional.empty(), List.of(), List.of(records), it -> it.startsWith("/share/"));
  }

  /** Returns the record of a guest that has run with a disk and its backing files. */
  private static GuestRecord recordOf(String disk, String... backing) {
    GuestRecord sample = SampleRecords.of(disk);
    String definition =
        new String(withChain(backing.length == 0 ? "" : on(backing[0])), StandardCharsets.UTF_8);
    return sample.withDisksOf(
        Domain.parse(definition.replace("/share/g.qcow2", disk), Path.of("/none")).orElseThrow());
  }

  /** Returns the definition of another top image, with a chain below it. */
  private static DomainXml overlay(String top, String chain) {
    String text = new String(withChain("CHAIN"), StandardCharsets.UTF_8);
    return DomainXml.parse(
            text.replace("/share/g.qcow2", top)
                .replace("CHAIN", chain)
                .getBytes(StandardCharsets.UTF_8))
        .orElseThrow();
  }

  @Test
  void afterAnOutageLibvirtIsToldWhereEachChainEnds() {
    Vetted alone = afterOutage(Optional.of("<backingStore/>"));
    assertThat(alone.unfit()).isEmpty();
    assertThat(alone.xml().text()).contains("<backingStore></backingStore>");

    assertThat(afterOutage(Optional.of(on("/share/base"))).xml().text())
        .contains("<source file='/share/base'></source><backingStore></backingStore>");
  }

  @Test
  void afterAnOutageAGuestGetsTheChainOfItsLastStatusFile() {
    String running = new String(withChain(on("/share/base")), StandardCharsets.UTF_8);
    DomainStatus status =
        DomainStatus.parse(
                "<domstatus state='running' pid='42'>" + running + "</domstatus>", Path.of("/none"))
            .orElseThrow();
    byte[] noted = BackingFiles.lastRun(status).orElseThrow().getBytes(StandardCharsets.UTF_8);

    Vetted next =
        RULE.asInLastRun(DomainXml.parse(withChain("")).orElseThrow(), DomainXml.parse(noted));

    assertThat(next.unfit()).isEmpty();
    assertThat(next.xml().text()).contains("/share/base");
  }

  @Test
  void aGuestWhoseChainIsNotKnownIsNotStarted() {
    assertThat(afterOutage(Optional.empty()).unfit()).isPresent();
  }

  @Test
  void aStartIsRefusedIfAHeaderNamesAFileOfTheHost() {
    assertThat(atStart(on("/etc/passwd"), "").orElseThrow()).contains("/etc/passwd");
    assertThat(atStart(on("/share/../etc/passwd"), "")).isPresent();
    assertThat(atStart(on("/var/tmp/link/../../../share/beside"), "")).isPresent();
  }

  @Test
  void aFileIsRefusedEvenIfLibvirtLeavesItsOwnerAlone() {
    String untouched =
        on("/etc/passwd")
            .replace("passwd'/>", "passwd'><seclabel model='dac' relabel='no'/></source>");
    assertThat(atStart(untouched, "")).isPresent();
    assertThat(atStart(untouched, untouched)).isEmpty();
  }

  @Test
  void aHeaderMustNotNameADataFileThatTheDefinitionLacks(@TempDir Path share) throws IOException {
    Path base = share.resolve("base");
    ByteBuffer header = ByteBuffer.allocate(104).putInt(0, 0x514649fb).putInt(4, 3);
    Files.write(base, header.array());
    assertThat(atStart(on(base + ""), on(base + ""))).isEmpty();

    Files.write(base, header.putLong(72, 4).array());

    assertThat(atStart(on(base + ""), on(base + "")).orElseThrow()).contains("another file");
    assertThat(afterOutage(Optional.of(on(base + ""))).unfit()).isPresent();
  }

  private static void writeHeader(Path image, String... dataFiles) throws IOException {
    ByteBuffer header = ByteBuffer.allocate(4096).putInt(0, 0x514649fb).putInt(4, 3);
    header.putLong(72, 4).putInt(100, 112).position(112);
    for (String name : dataFiles) {
      header.putInt(0x44415441).putInt(name.length()).put(name.getBytes(StandardCharsets.UTF_8));
      header.position(Math.ceilDiv(header.position(), 8) * 8);
    }
    Files.write(image, header.array());
  }

  @Test
  void aDataFileThatOnlyTheHeaderNamesMayLieBesideTheImage(@TempDir Path top) throws IOException {
    Path base = Files.createDirectory(top.resolve("images")).resolve("base");
    String data = Files.createFile(base.resolveSibling("data")).toString();
    Path other = Files.createFile(top.resolve("other"));
    String link = Files.createSymbolicLink(base.resolveSibling("link"), other).toString();
    Optional<String> chain = Optional.of(on(base + ""));

    writeHeader(base, data);
    assertThat(afterOutage(chain).unfit()).isEmpty();
    assertThat(atStart(chain.get(), chain.get())).isEmpty();

    for (String names : List.of(other + "", link, "nbd:unix:/s", data + " " + other)) {
      writeHeader(base, names.split(" ", -1));
      assertThat(afterOutage(chain).unfit()).as(names).isPresent();
    }
    // The writer of the image need not have access to the directory of a link to that image.
    writeHeader(base, other + "");
    Path alias = Files.createSymbolicLink(top.resolve("alias"), base);
    assertThat(afterOutage(Optional.of(on(alias + ""))).unfit()).isPresent();
  }

  @Test
  void aHeaderThatCannotBeReadDoesNotPassTheCheck() {
    // A read at the start of this file fails with EIO, because nothing is mapped at address 0.
    assertThat(afterOutage(Optional.of(on("/proc/self/mem"))).unfit().orElseThrow())
        .contains("cannot be checked");
  }

  @Test
  void aNewBackingImageMustNotLeadQemuElsewhere() {
    String descriptor = on("/share/v.vmdk").replace("qcow2", "vmdk");
    String socket =
        "<backingStore type='network'><format type='raw'/><source protocol='nbd'>"
            + "<host transport='unix' socket='/run/s'/></source></backingStore>";
    for (String chain : List.of(descriptor, socket)) {
      assertThat(atStart(chain, "")).isPresent();
      assertThat(atStart(chain, chain)).isEmpty();
    }
  }

  @Test
  void aStartMayHaveWhatIsDefinedOrLiesBesideTheImage() {
    assertThat(atStart(on("/var/lib/base"), on("/var/lib/base"))).isEmpty();
    assertThat(atStart(on("/share/rebased"), "")).isEmpty();
  }

  @Test
  void aHeaderThatNobodyElseCanWriteIsBelieved() {
    assertThat(besideOwnDisks(overlay("/local/top", on("/var/lib/base")))).isEmpty();
    // guestfish reads a disk of any format through such an overlay.
    String descriptor = on("/share/v.vmdk").replace("qcow2", "vmdk");
    assertThat(besideOwnDisks(overlay("/local/top", descriptor))).isEmpty();
  }

  @Test
  void aLocalImageThatAForgedHeaderNamesIsNotBelieved() {
    String chain = on("/local/scratch").replace("<backingStore/>", on("/local/other-guest"));
    Optional<DomainXml> defined = Optional.of(overlay("/local/scratch", ""));
    assertThat(
            RULE.refusal(xml(chain), defined, List.of(), List.of(), it -> it.startsWith("/share/")))
        .hasValueSatisfying(it -> assertThat(it).contains("/local/other-guest"));
  }

  @Test
  void aFileThatTheGuestOnlyReadsDoesNotBecomeItsDataFile() {
    String data =
        "<source file='/share/g.qcow2'><dataStore type='file'><format type='raw'/>"
            + "<source file='/var/lib/base'/></dataStore></source>";
    String text = xml("").text().replace("<source file='/share/g.qcow2'></source>", data);
    DomainXml found = DomainXml.parse(text.getBytes(StandardCharsets.UTF_8)).orElseThrow();
    List<GuestRecord> records = List.of(recordOf("/share/g.qcow2", "/var/lib/base"));

    assertThat(
            RULE.refusal(
                found, Optional.of(xml(on("/var/lib/base"))), List.of(), records, _ -> true))
        .hasValueSatisfying(it -> assertThat(it).contains("<dataStore>"));
    assertThat(RULE.refusal(found, Optional.of(found), List.of(), records, _ -> true)).isEmpty();
  }

  @Test
  void aDiskThatWasTakenFromTheGuestDoesNotComeBackAsABackingFile() {
    DomainXml found = xml(on("/local/data"));

    assertThat(afterRun(inDrive("vdb", overlay("/local/data", "")), found)).isPresent();
    assertThat(afterRun(inDrive("vdb", overlay("/local/top", on("/local/data"))), found))
        .isPresent();
  }

  @Test
  void aDiskKeepsTheFilesOfItsLastRunBelowANewOverlayAndInAnotherDrive() {
    DomainXml found = xml(on("/local/data"));

    assertThat(afterRun(overlay("/local/data", ""), found)).isEmpty();
    assertThat(afterRun(inDrive("sda", found), found)).isEmpty();
  }

  private static Optional<String> afterRun(DomainXml ran, DomainXml found) {
    return RULE.refusal(found, Optional.empty(), List.of(ran), List.of(), _ -> true);
  }

  private static DomainXml inDrive(String drive, DomainXml disk) {
    String text = disk.text().replace("'vda'", "'" + drive + "'");
    return DomainXml.parse(text.getBytes(StandardCharsets.UTF_8)).orElseThrow();
  }

  @Test
  void aRescueGuestGetsTheRecordedBackingFilesOfItsDiskAndNoOthers() {
    DomainXml found = xml(on("/var/lib/base"));
    assertThat(besideOwnDisks(found, recordOf("/share/g.qcow2", "/var/lib/base"))).isEmpty();
    assertThat(besideOwnDisks(found, recordOf("/share/other", "/var/lib/base"))).isPresent();
    assertThat(besideOwnDisks(found, recordOf("/share/g.qcow2"))).isPresent();
  }

  @Test
  void aTemplateMustNotNameAFileBesideItsOverlay() {
    String chain = on("/templates/base").replace("<backingStore/>", on("/share/other"));
    assertThat(atStart(chain, on("/templates/base")).orElseThrow()).contains("/share/other");
  }

  @Test
  void aRecordedDiskMayBeRebasedButNotOnTheDiskOfAnotherGuest(@TempDir Path share)
      throws IOException {
    String disk = share.resolve("own").toString();
    String other = Files.createFile(share.resolve("other")).toString();
    String alias = Files.createLink(share.resolve("alias"), Path.of(other)).toString();
    List<GuestRecord> records = List.of(recordOf(disk), recordOf(other));
    Function<String, Optional<String>> rebased =
        base ->
            RULE.refusal(overlay(disk, on(base)), Optional.empty(), List.of(), records, _ -> true);

    assertThat(rebased.apply(share + "/template")).isEmpty();
    assertThat(rebased.apply(other)).isPresent();
    assertThat(rebased.apply(alias)).isPresent();
    // A new guest may be a clone of a guest that serves as a template.
    assertThat(
            RULE.refusal(
                overlay(share + "/new", on(other)),
                Optional.empty(),
                List.of(),
                records,
                _ -> true))
        .isEmpty();
  }

  // ---- images that a running guest gets ----

  private static Optional<String> atHotPlug(
      Path image, boolean isOverlay, DomainXml running, Optional<DomainXml> defined)
      throws IOException {
    return RULE.refusalOfNewImage(
        BackingFiles.chainOfNewImage(image + "", isOverlay, running, defined),
        running,
        defined,
        List.of(),
        _ -> true);
  }

  private static Optional<String> atHotPlug(Path image) throws IOException {
    return atHotPlug(image, false, xml(""), Optional.empty());
  }

  @Test
  void aNewImageIsRefusedIfAnyOfItsHeadersNamesAFileOfTheHost(@TempDir Path top)
      throws IOException {
    Path share = Files.createDirectory(top.resolve("share"));
    String secret = Files.createFile(top.resolve("secret")).toString();
    Path image = share.resolve("new");
    Path base = Files.createFile(share.resolve("base"));
    assertThat(atHotPlug(image)).isEmpty();
    writeOverlay(image, "base");
    assertThat(atHotPlug(image)).isEmpty();

    for (String name : List.of(secret, "../secret", "json:{}", "base\0", "new")) {
      writeOverlay(base, name);
      assertThat(atHotPlug(image)).as(name).isPresent();
    }
    writeHeader(base, secret);
    assertThat(atHotPlug(image).orElseThrow()).contains(secret, "<dataStore>");
    writeHeader(base, share + "/data", secret);
    assertThat(atHotPlug(image)).isPresent();
    Files.writeString(base, "# Disk DescriptorFile");
    assertThat(atHotPlug(image).orElseThrow()).contains("(vmdk)");
    Files.write(image, ByteBuffer.wrap(Files.readAllBytes(image)).putLong(8, 60_000).array());
    assertThat(atHotPlug(image).orElseThrow()).contains("unclear name");
  }

  @Test
  void aNewImageMayHaveWhatTheGuestHasOrItsDefinitionNames(@TempDir Path top) throws IOException {
    Path image = Files.createDirectory(top.resolve("share")).resolve("new");
    Path template = top.resolve("template");
    writeOverlay(template, "");
    writeOverlay(image, template + "");
    String asRaw = overlay(image + "", "").text().replace("qcow2", "raw");

    assertThat(atHotPlug(image)).isPresent();
    assertThat(atHotPlug(image, false, xml(on(template + "")), Optional.empty())).isEmpty();
    assertThat(atHotPlug(image, false, xml(""), Optional.of(xml(on(template + ""))))).isEmpty();
    assertThat(
            atHotPlug(
                image, false, xml(""), DomainXml.parse(asRaw.getBytes(StandardCharsets.UTF_8))))
        .isEmpty();
  }

  @Test
  void aSnapshotDoesNotDependOnTheHeadersThatQemuHasReadAlready(@TempDir Path share)
      throws IOException {
    Path image = share.resolve("new");
    writeOverlay(image, "disk");
    writeOverlay(share.resolve("disk"), "rbd:vms/template");
    DomainXml running = overlay(share + "/disk", "");

    assertThat(atHotPlug(image, true, running, Optional.empty())).isEmpty();
    assertThat(atHotPlug(image, false, running, Optional.empty())).isPresent();
  }

  // ---- local guests ----

  /** Writes a qcow2 header that names a backing file, unless that name is empty. */
  static void writeOverlay(Path image, String backing) throws IOException {
    byte[] name = backing.getBytes(StandardCharsets.UTF_8);
    ByteBuffer header = ByteBuffer.allocate(4096).putInt(0, 0x514649fb).putInt(4, 3);
    header.putLong(8, name.length == 0 ? 0 : 512).putInt(16, name.length).put(512, name);
    Files.write(image, header.array());
  }

  /** Whether the guest of an image is local, if only the directory of that image is. */
  private static boolean isLocal(Path image, Path root) throws IOException {
    return isLocal(image, root, "");
  }

  private static boolean isLocal(Path image, Path root, String moreDisks) throws IOException {
    Files.writeString(
        Files.createDirectories(root.resolve("proc/self")).resolve("mountinfo"),
        "1 0 999:1 / / rw - ext4 source rw\n");
    String xml =
        new String(withChain(""), StandardCharsets.UTF_8).replace("/share/g.qcow2", image + "");
    return BackingFiles.isLocal(
        Domain.parse(xml.replace("</devices>", moreDisks + "</devices>"), root).orElseThrow(),
        new LocalDisks("kvm1", List.of(image.getParent() + ""), new DiskFacts(root)));
  }

  @Test
  void aGuestIsLocalOnlyIfEachImageThatItsHeadersNameIsLocal(@TempDir Path root)
      throws IOException {
    Path top = Files.createDirectory(root.resolve("local")).resolve("top");
    Path middle = top.resolveSibling("middle");
    Path template = Files.createFile(root.resolve("template"));
    Files.createFile(top.resolveSibling("empty"));
    writeOverlay(top, "middle");

    for (String backing : List.of("", "empty", top.resolveSibling("empty") + "")) {
      writeOverlay(middle, backing);
      assertThat(isLocal(top, root)).as(backing).isTrue();
    }
    for (String backing : List.of(template + "", "../template", "rbd:vms/template")) {
      writeOverlay(middle, backing);
      assertThat(isLocal(top, root)).as(backing).isFalse();
    }
  }

  @Test
  void aGuestIsNotLocalIfItsCdOnTheShareDependsOnALocalFile(@TempDir Path root) throws IOException {
    Path top = Files.createFile(Files.createDirectory(root.resolve("local")).resolve("top"));
    String victim = on(Files.createFile(top.resolveSibling("victim")).toString());
    String cd = "<disk device='cdrom'><source file='/share/cd.iso'/>%s<readonly/></disk>";

    assertThat(isLocal(top, root, cd.formatted(""))).isTrue();
    assertThat(isLocal(top, root, cd.formatted(victim))).isFalse();
  }

  @Test
  void headersThatNameEachOtherAreNotFollowedForEver(@TempDir Path root) throws IOException {
    Path top = Files.createDirectory(root.resolve("local")).resolve("top");
    writeOverlay(top, "top");

    assertThat(isLocal(top, root)).isTrue();
  }
}
