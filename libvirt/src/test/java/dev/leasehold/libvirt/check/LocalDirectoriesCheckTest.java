// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.linux.io.LinuxStorage;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LocalDirectoriesCheckTest {
  @TempDir Path temporary;
  private Path root;

  @BeforeEach
  void defineAGuestWithALocalAndASharedDisk() throws IOException {
    root = temporary.toRealPath();
    write("images/a.raw", "");
    write(
        "proc/self/mountinfo",
        "1 0 999:1 / / rw - ext4 disk rw\n2 1 999:2 / /share rw - nfs4 server:/ rw\n");
    write(
        "etc/libvirt/qemu/router.xml",
        """
        <domain type='kvm'><name>router</name>
        <uuid>00000000-0000-4000-8000-000000000001</uuid><devices>
        <disk type='file' device='disk'><source file='%s/images/a.raw'/><target dev='vda'/></disk>
        <disk type='file' device='disk'><source file='/share/b.raw'/><target dev='vdb'/></disk>
        </devices></domain>
        """
            .formatted(root));
  }

  private void write(String path, String text) throws IOException {
    Files.createDirectories(root.resolve(path).getParent());
    Files.writeString(root.resolve(path), text);
  }

  private List<Problem> findings(String localDirectories, String leaseDirectory) throws Exception {
    String text = "local_directories = '" + localDirectories + "'";
    ConfFile file = ConfFile.parse("l.conf", text.getBytes(StandardCharsets.UTF_8));
    HostEnvironment host =
        new HostEnvironment(
            root,
            root,
            new LinuxStorage(),
            List.of(),
            "kvm1",
            Optional.empty(),
            Optional::empty,
            () -> 0);
    return LocalDirectoriesCheck.of(
        host, ConfigFiles.of(file, ConfFile.empty("q.conf")).config(), leaseDirectory);
  }

  @Test
  void anUnnamedLocalDirectoryGetsAHintThatIsNoWarning() throws Exception {
    List<Problem> findings = findings("/other", "/share/leases");
    assertThat(findings).extracting(Problem::severity).containsExactly(Severity.NOTICE);
    assertThat(findings.getFirst().remedy())
        .contains("leasehold setup --local " + root + "/images /share/leases");
  }

  @Test
  void thereIsNoHintIfTheDirectoryIsNamedOrTheLeasesAreLocal() throws Exception {
    assertThat(findings(root + "/images", "/share/leases")).isEmpty();
    assertThat(findings("", root + "/leases")).isEmpty();
  }

  @Test
  void aNamedDirectoryOnSharedStorageGetsAWarning() throws Exception {
    List<Problem> findings = findings(root + "/images /share", "/share/leases");
    assertThat(findings).extracting(Problem::severity).containsExactly(Severity.WARNING);
    assertThat(findings.getFirst().cause()).contains("names /share, which is on shared storage");
  }
}
