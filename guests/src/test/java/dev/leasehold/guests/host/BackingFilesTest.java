// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.guests.domain.DomainStatus;
import dev.leasehold.guests.domain.DomainXml;
import dev.leasehold.guests.domain.TrustedDefinitions.Vetted;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BackingFilesTest {
  private static final Optional<QemuUser> NOBODY = Optional.of(new QemuUser(65_534));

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

  private static Vetted afterOutage(Optional<String> chain, Optional<QemuUser> user) {
    return BackingFiles.asInLastRun(
        DomainXml.parse(withChain("")).orElseThrow(),
        chain.flatMap(it -> DomainXml.parse(withChain(it))).map(DomainXml::disksOnly),
        user);
  }

  private static Optional<String> atBoot(String found, String defined) {
    return BackingFiles.refusal(
        DomainXml.parse(withChain(found)).orElseThrow(),
        List.of(DomainXml.parse(withChain(defined)).orElseThrow()));
  }

  @Test
  void afterAnOutageLibvirtIsToldWhereEachChainEnds() {
    Vetted alone = afterOutage(Optional.of("<backingStore/>"), NOBODY);
    assertThat(alone.unfit()).isEmpty();
    assertThat(alone.xml().text()).contains("<backingStore></backingStore>");

    assertThat(afterOutage(Optional.of(on("/share/base")), Optional.empty()).xml().text())
        .contains("<source file='/share/base'></source><backingStore></backingStore>");
  }

  @Test
  void aChainFromAForgedStatusFileGivesNoFileAway() {
    assertThat(afterOutage(Optional.of(on("/etc/passwd")), NOBODY).xml().text())
        .contains("<source file='/etc/passwd'><seclabel model='dac' relabel='no'>");
  }

  @Test
  void aGuestWhoseChainIsNotKnownIsNotStarted() {
    assertThat(afterOutage(Optional.empty(), NOBODY).unfit()).isPresent();
  }

  @Test
  void aStartAtBootIsRefusedIfAHeaderNamesAFileOfTheHost() {
    assertThat(atBoot(on("/etc/passwd"), "").orElseThrow()).contains("/etc/passwd");
    assertThat(atBoot(on("/share/../etc/passwd"), "")).isPresent();
    assertThat(atBoot(on("/var/tmp/link/../../../share/beside"), "")).isPresent();
  }

  @Test
  void aRecordedFileThatLibvirtHasNeverGivenAwayIsNotGivenAwayAtBoot() {
    String untouched =
        on("/etc/passwd")
            .replace("passwd'/>", "passwd'><seclabel model='dac' relabel='no'/></source>");
    assertThat(atBoot(on("/etc/passwd"), untouched)).isPresent();
    assertThat(atBoot(untouched, untouched)).isEmpty();
  }

  @Test
  void aHeaderMustNotNameADataFileThatTheDefinitionLacks(@TempDir Path share) throws IOException {
    Path base = share.resolve("base");
    ByteBuffer header = ByteBuffer.allocate(104).putInt(0, 0x514649fb).putInt(4, 3);
    Files.write(base, header.array());
    assertThat(atBoot(on(base + ""), on(base + ""))).isEmpty();

    Files.write(base, header.putLong(72, 4).array());

    assertThat(atBoot(on(base + ""), on(base + "")).orElseThrow()).contains("another file");
    assertThat(afterOutage(Optional.of(on(base + "")), Optional.empty()).unfit()).isPresent();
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
    assertThat(afterOutage(chain, NOBODY).unfit()).isEmpty();
    assertThat(atBoot(chain.get(), chain.get())).isEmpty();

    for (String names : List.of(other + "", link, "nbd:unix:/s", data + " " + other)) {
      writeHeader(base, names.split(" ", -1));
      assertThat(afterOutage(chain, NOBODY).unfit()).as(names).isPresent();
    }
    // The writer of the image need not have access to the directory of a link to that image.
    writeHeader(base, other + "");
    Path alias = Files.createSymbolicLink(top.resolve("alias"), base);
    assertThat(afterOutage(Optional.of(on(alias + "")), NOBODY).unfit()).isPresent();
  }

  private static String withDataFile(Path image, String dataStore) {
    return new String(withChain("<backingStore/>"), StandardCharsets.UTF_8)
        .replace("/share/g.qcow2'/>", image + "'>" + dataStore + "</source>");
  }

  /** Notes a run whose status file names a data file, and forges the note of open files. */
  private static String lastRun(Path data, long pid, String earlier, QemuUser user) {
    String domain =
        withDataFile(
                data.resolveSibling("g.qcow2"),
                "<dataStore type='file'><format type='raw'/><source file='%s'/></dataStore>"
                    .formatted(data))
            .replace("<devices>", "<written>" + data + "</written><devices>");
    String status =
        "<domstatus state='running' pid='%d'>\n  %s\n</domstatus>".formatted(pid, domain);
    return BackingFiles.lastRun(
            DomainStatus.parse(status, data).orElseThrow(), earlier, Optional.of(user))
        .orElseThrow();
  }

  private static boolean givesDataFile(Path data, String lastRun) {
    String persistent = withDataFile(data.resolveSibling("g.qcow2"), "");
    Vetted vetted =
        BackingFiles.asInLastRun(
            DomainXml.parse(persistent.getBytes(StandardCharsets.UTF_8)).orElseThrow(),
            DomainXml.parse(lastRun.getBytes(StandardCharsets.UTF_8)),
            NOBODY);
    assertThat(vetted.unfit()).isEmpty();
    assertThat(vetted.xml().text()).contains(data + "");
    return !vetted.xml().text().contains("relabel");
  }

  @Test
  void afterAnOutageLibvirtGivesQemuTheDataFileThatItWasWriting(@TempDir Path share)
      throws IOException {
    Path data = Files.createFile(share.toRealPath().resolve("data"));
    QemuUser self = new QemuUser((int) Files.getAttribute(data, "unix:uid"));
    long pid = ProcessHandle.current().pid();
    String whileWriting;
    try (FileChannel _ = FileChannel.open(data, StandardOpenOption.WRITE)) {
      whileWriting = lastRun(data, pid, "", self);
      assertThat(givesDataFile(data, lastRun(data, pid, "", new QemuUser(self.uid() + 1))))
          .as("the status file names a process of another user")
          .isFalse();
    }
    try (FileChannel _ = FileChannel.open(data)) {
      assertThat(givesDataFile(data, lastRun(data, pid, "", self))).isFalse();
    }
    assertThat(givesDataFile(data, whileWriting)).isTrue();
    assertThat(givesDataFile(data, lastRun(data, Integer.MAX_VALUE, whileWriting, self))).isTrue();

    Files.delete(data);
    Files.createSymbolicLink(data, Path.of("/etc/passwd"));
    assertThat(givesDataFile(data, whileWriting)).isFalse();
  }

  @Test
  void aNewBackingImageMustNotLeadQemuElsewhere() {
    String descriptor = on("/share/v.vmdk").replace("qcow2", "vmdk");
    String socket =
        "<backingStore type='network'><format type='raw'/><source protocol='nbd'>"
            + "<host transport='unix' socket='/run/s'/></source></backingStore>";
    for (String chain : List.of(descriptor, socket)) {
      assertThat(atBoot(chain, "")).isPresent();
      assertThat(atBoot(chain, chain)).isEmpty();
    }
  }

  @Test
  void aStartAtBootMayHaveWhatIsDefinedOrLiesBesideTheImage() {
    assertThat(atBoot(on("/var/lib/base"), on("/var/lib/base"))).isEmpty();
    assertThat(atBoot(on("/share/rebased"), "")).isEmpty();
  }
}
