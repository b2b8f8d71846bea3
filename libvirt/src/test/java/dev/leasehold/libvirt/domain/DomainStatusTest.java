// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.libvirt.domain.Domain.Feature;
import dev.leasehold.libvirt.domain.DomainDisk.Access;
import dev.leasehold.testkit.Fuzzer;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Status files that libvirt 9.0 and 11.3 have written, and texts that are none. */
class DomainStatusTest {
  private static final Path GOLDEN =
      Path.of(System.getProperty("leasehold.root"), "testing", "data", "golden", "libvirt-status");
  private static final String IMAGES = "/var/lib/libvirt/images/";
  private static final String HEAD = "<domain><uuid>00000000-0000-4000-8000-000000000001</uuid>";

  private static DomainStatus recorded(String name) {
    return DomainStatus.read(GOLDEN, name).orElseThrow();
  }

  private static List<String> paths(List<DomainDisk> disks) {
    return disks.stream().map(disk -> disk.path().replace(IMAGES, "")).toList();
  }

  @ParameterizedTest
  @ValueSource(strings = {"9-commit", "11-commit"})
  void aCommitWritesToItsBaseAndToTheImageAboveItsTop(String name) {
    DomainStatus status = recorded(name);
    assertThat(status.isRunning()).isTrue();
    assertThat(paths(status.domain().disks())).containsExactly("d.x4", "e.x4");
    assertThat(status.domain().disks().getFirst().backing())
        .hasSize(4)
        .endsWith(IMAGES + "d.qcow2");
    assertThat(paths(status.blockJobImages())).containsExactlyInAnyOrder("e.qcow2", "e.x3");
    assertThat(Domain.parse(status.domainXml(), GOLDEN)).hasValue(status.domain());
  }

  @Test
  void onlyTheOpenChannelOfTheGuestAgentCounts() {
    assertThat(hasAgent("name='org.qemu.guest_agent.0' state='connected'")).isTrue();
    assertThat(hasAgent("name='org.qemu.guest_agent.0' state='disconnected'")).isFalse();
    assertThat(hasAgent("name='com.redhat.spice.0' state='connected'")).isFalse();
  }

  private static boolean hasAgent(String target) {
    String channel = "<channel type='unix'><target type='virtio' " + target + "/></channel>";
    String xml = recorded("9-commit").domainXml().replace("</devices>", channel + "</devices>");
    return Domain.parse(xml, GOLDEN).orElseThrow().has(Domain.Feature.CONNECTED_AGENT);
  }

  @Test
  void aLeaseElementIsReadWithItsFileLockspaceAndKey() {
    String lease =
        "<lease><lockspace>LS1</lockspace><key>web</key><target path='/leases/web'/></lease>";
    String xml = recorded("9-commit").domainXml().replace("</devices>", lease + "</devices>");

    assertThat(Domain.parse(xml, GOLDEN).orElseThrow().leases())
        .containsExactly(new Domain.LeaseElement("/leases/web", "LS1", "web"));
  }

  @Test
  void aMutatedStatusFileIsRefusedOrUnderstood() throws IOException {
    Fuzzer.bytes(
        "status",
        300,
        Files.readAllBytes(GOLDEN.resolve("11-active-commit.xml")),
        xml -> {
          var _ =
              DomainStatus.parse(new String(xml, StandardCharsets.UTF_8), GOLDEN)
                  .orElseThrow(IOException::new)
                  .domain()
                  .writableDisks();
        });
  }

  @Test
  void mirrorsAndBackupFilesAreNoDisksOfTheGuest() {
    Domain committing = recorded("11-active-commit").domain();
    assertThat(paths(committing.mirrors())).containsExactly("d.qcow2");
    assertThat(committing.has(Feature.MIRROR)).isTrue();
    DomainStatus backup = recorded("11-backup");
    assertThat(paths(backup.domain().disks())).containsExactly("d.qcow2", "e.x4");
    assertThat(paths(backup.blockJobImages())).hasSize(2).allMatch(it -> it.contains(".1798"));
    assertThat(backup.backupFiles()).hasSize(2).allMatch(it -> it.contains(".1798"));
  }

  @Test
  void aTransientDiskIsWrittenToOnlyWhenItHasItsOverlay() {
    assertThat(recorded("11-transient-start").domain().disks())
        .extracting(DomainDisk::access)
        .containsExactly(Access.TRANSIENT);
    assertThat(recorded("11-transient-overlay").domain().disks())
        .extracting(DomainDisk::access)
        .containsExactly(Access.EXCLUSIVE);
  }

  @Test
  void anIncomingMigrationSaysWhetherItCopiesStorage() {
    DomainStatus status = recorded("11-incoming-copy");
    assertThat(status.is(DomainStatus.Operation.MIGRATION_IN)).isTrue();
    assertThat(status.isStarting()).isTrue();
    assertThat(status.job().copiesStorage()).isTrue();
    assertThat(status.pid()).isZero();
  }

  @Test
  void aGuestThatWasRestoredPausedIsSuspendedButOneThatMigratesIsNot() {
    assertThat(pausedForMigration("").isSuspended()).isTrue();
    for (String job : List.of("start", "migration in", "migration out")) {
      assertThat(pausedForMigration("<job type='none' async='" + job + "'/>").isSuspended())
          .as(job)
          .isFalse();
    }
  }

  private static DomainStatus pausedForMigration(String job) {
    String xml =
        "<domstatus state='paused' reason='migration' pid='7'>%s%s<devices/></domain></domstatus>";
    return DomainStatus.parse(xml.formatted(job, HEAD), GOLDEN).orElseThrow();
  }

  @Test
  void whatOnlyLooksLikeADeviceIsNone() {
    String xml =
        HEAD
            + "<description>&lt;tpm/></description><!-- <hostdev/> --><metadata><x:a"
            + " xmlns:x='x'><disk><source"
            + " file='/no'/></disk><tpm/></x:a></metadata><devices><disk><source"
            + " file=\"/a&apos;&#x26;\"><dataStore><source dev='/dev/d'/>"
            + "</dataStore></source></disk><disk type='volume'><source pool='san'"
            + " volume='unit:0:0:1'/></disk></devices></domain>";
    Domain domain = Domain.parse(xml, GOLDEN).orElseThrow();
    assertThat(domain.features()).isEmpty();
    assertThat(domain.disks())
        .containsExactly(new DomainDisk("/a'&", Access.EXCLUSIVE, List.of("/dev/d"), List.of()));
    assertThat(domain.unresolvedVolumes()).containsExactly("san/unit:0:0:1");
  }

  @Test
  void entitiesAndEndlessNestingAreRefused(@TempDir Path directory) throws IOException {
    Path secret = Files.writeString(directory.resolve("secret"), "secret");
    String entity = "<!DOCTYPE domain [<!ENTITY x SYSTEM '" + secret.toUri() + "'>]>";
    assertThat(Domain.parse(entity + HEAD + "<name>&x;</name></domain>", GOLDEN)).isEmpty();
    String nested = HEAD + "<a>".repeat(100_000) + "</a>".repeat(100_000) + "</domain>";
    assertThat(Domain.parse(nested, GOLDEN)).isEmpty();
    String chain = "<backingStore><source file='/b'/>".repeat(200) + "</backingStore>".repeat(200);
    String deep =
        HEAD + "<devices><disk><source file='/a'/>" + chain + "</disk></devices></domain>";
    assertThat(Domain.parse(deep, GOLDEN).orElseThrow().disks().getFirst().backing()).hasSize(200);
  }

  @Test
  void aFileThatIsCutOffAnywhereIsNoStatus() throws IOException {
    String xml = Files.readString(GOLDEN.resolve("11-incoming-copy.xml")).strip();
    for (int length = 0; length < xml.length(); length += 37) {
      assertThat(DomainStatus.parse(xml.substring(0, length), GOLDEN)).isEmpty();
    }
  }
}
