// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static java.nio.file.StandardCopyOption.REPLACE_EXISTING;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.ha.ports.GuestProcess.History;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainXml;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class QemuProcessTest {
  private static final String STATUS =
      """
      <domstatus state='running' pid='42'><domain type='kvm'><name>g</name>
      <uuid>00000000-0000-4000-8000-000000000001</uuid><devices>
      <disk><source file='%s'/><target dev='vda'/></disk></devices></domain></domstatus>
      """;

  @TempDir Path dir;

  private GuestRecord next(Optional<GuestRecord> before, Path newDisk) throws Exception {
    DomainStatus status =
        DomainStatus.parse(STATUS.formatted(dir.resolve("image")), dir).orElseThrow();
    QemuProcess process =
        new QemuProcess(
            new GuestFiles("g", status),
            ConfigFiles.of(ConfFile.empty("l"), ConfFile.empty("q")).config(),
            _ -> {});
    History history =
        new History(
            before,
            before.isPresent(),
            Optional.empty(),
            Optional.of(newDisk.toString()),
            Definition.UNKNOWN,
            Optional.empty());
    return GuestRecord.of(process.describe(history), SampleRecords.of("g").run(), List.of());
  }

  @Test
  void onlyTheHeaderOfANewImageIsChecked() throws Exception {
    Path had = dir.resolve("image");
    Path added = dir.resolve("added");
    BackingFilesTest.writeOverlay(had, "json:{}");
    BackingFilesTest.writeOverlay(added, "json:{}");
    // The file system of the leases counts as shared.
    byte[] settings = "disk_lease_dir = \"%s\"".formatted(dir).getBytes(StandardCharsets.UTF_8);
    QemuProcess process =
        new QemuProcess(
            new GuestFiles("g", DomainStatus.parse(STATUS.formatted(had), dir).orElseThrow()),
            ConfigFiles.of(ConfFile.parse("l", settings), ConfFile.empty("q")).config(),
            _ -> {});

    assertThat(process.foreignFileBelow(had + "", List.of(), List.of())).isEmpty();
    assertThat(process.foreignFileBelow(added + "", List.of(), List.of()))
        .hasValueSatisfying(it -> assertThat(it).contains("depends on json:{}"));
  }

  @Test
  void aReplacedImageDoesNotGetIntoTheRecordWithTheLeaseOfAnotherFile() throws Exception {
    Path image = Files.createFile(dir.resolve("image"));
    GuestRecord first = next(Optional.empty(), image);
    Files.move(Files.createFile(dir.resolve("new")), image, REPLACE_EXISTING);

    assertThat(next(Optional.of(first), dir.resolve("backup")).guest().identities())
        .isEqualTo(first.guest().identities());
    assertThat(next(Optional.of(first), image).guest().identities())
        .isNotEqualTo(first.guest().identities());
  }

  private GuestRecord next(Optional<GuestRecord> before, DomainXml running) throws Exception {
    String status = "<domstatus state='running' pid='42'>%s</domstatus>".formatted(running.text());
    QemuProcess process =
        new QemuProcess(
            new GuestFiles("g", DomainStatus.parse(status, dir).orElseThrow()),
            ConfigFiles.of(ConfFile.empty("l"), ConfFile.empty("q")).config(),
            _ -> {});
    History history =
        new History(
            before,
            false,
            Optional.empty(),
            Optional.empty(),
            Definition.UNKNOWN,
            Optional.empty());
    return GuestRecord.of(process.describe(history), SampleRecords.of("g").run(), List.of());
  }

  @Test
  void theRecordRemembersACdThatIsLeftOutOfARun() throws Exception {
    Path iso = Files.writeString(dir.resolve("seed.iso"), "web");
    String defined =
        """
        <domain type='kvm'><name>g</name><uuid>00000000-0000-4000-8000-000000000001</uuid><devices>
        <disk device='cdrom'><source file='%s'/><target dev='sda'/><readonly/></disk></devices></domain>
        """
            .formatted(iso);
    DomainXml xml = DomainXml.parse(defined.getBytes(StandardCharsets.UTF_8)).orElseThrow();
    GuestRecord first = next(Optional.empty(), xml);
    Files.writeString(iso, "dns");

    GuestRecord.Traits without = next(Optional.of(first), xml.leavingOut("sda")).guest();
    assertThat(without.identities()).hasSize(1).isEqualTo(first.guest().identities());
    assertThat(without.paths()).hasSize(1).isEqualTo(first.guest().paths());
    assertThat(next(Optional.of(first), xml.ejecting("sda")).guest().paths()).isEmpty();
  }

  /** QEMU's user can write the status file, and so could give it the name of another guest. */
  @Test
  void aStatusFileThatNamesAnotherGuestIsNotPacked() throws Exception {
    DomainStatus status =
        DomainStatus.parse(STATUS.formatted(dir.resolve("image")), dir).orElseThrow();
    LeaseholdConfig config = ConfigFiles.of(ConfFile.empty("l"), ConfFile.empty("q")).config();
    QemuProcess genuine = new QemuProcess(new GuestFiles("g", status), config, _ -> {});
    QemuProcess forged = new QemuProcess(new GuestFiles("other", status), config, _ -> {});

    assertThat(
            genuine
                .pack(GuestArchive.EMPTY, false, Optional.empty())
                .archive()
                .xml(GuestArchive.RUNNING))
        .isPresent();
    assertThatThrownBy(() -> forged.pack(GuestArchive.EMPTY, false, Optional.empty()))
        .isInstanceOf(IOException.class);
  }

  @Test
  void textFromAStatusFileBecomesOneShortLine() {
    assertThat(GuestFiles.oneLine("a\nb\033[2J")).isEqualTo("a?b?[2J");
    assertThat(GuestFiles.oneLine("x".repeat(100_000))).hasSize(500);
  }
}
