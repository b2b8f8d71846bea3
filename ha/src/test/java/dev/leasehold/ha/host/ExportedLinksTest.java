// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.ha.record.PathLinks;
import dev.leasehold.libvirt.domain.Domain;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Which links and headers a host believes if it is a file server, too. */
class ExportedLinksTest {
  @TempDir private Path root;
  private Path export;
  private Path disk;
  private Path leases = Path.of("/proc");

  @BeforeEach
  void createTheHost() throws IOException {
    assumeTrue(Sharing.ofFile(root.toString()) == Sharing.LOCAL, "needs a local file system");
    Files.writeString(file("proc/self/mountinfo"), "1 0 999:1 / / rw - ext4 source rw\n");
    export = root.resolve("srv/export");
    disk = file("srv/export/images/web");
  }

  private Path file(String name) throws IOException {
    Path file = root.resolve(name);
    Files.createDirectories(file.resolveSibling(".").normalize());
    return Files.writeString(file, "");
  }

  private void export(Path... directories) throws IOException {
    Files.write(file("etc/exports"), Stream.of(directories).map(it -> it + " *(rw)").toList());
  }

  private SymbolicLinks links() {
    return new SymbolicLinks(leases, new DiskFacts(root));
  }

  /** Replaces the disk by a link, and checks a start of its guest. */
  private Optional<String> refusalOfLinkTo(Path target, PathLinks... recorded) throws IOException {
    Files.delete(disk);
    Files.createSymbolicLink(disk, target);
    String xml =
        "<domain><uuid>%s</uuid><devices><disk><source file='%s'/></disk></devices></domain>";
    Domain domain = Domain.parse(xml.formatted(new UUID(1, 1), disk), root).orElseThrow();
    return links().refusal(domain, List.of(recorded));
  }

  @Test
  void anExportOfTheWholeHostHidesNoOtherExport() throws IOException {
    export(Path.of("/"), export);
    assertThat(links().isOnOwnDisk(file("secret").toString())).isTrue();
    assertThat(links().isOnOwnDisk(disk.toString())).isFalse();
    assertThat(refusalOfLinkTo(file("secret"))).isPresent();
  }

  @Test
  void anExportBelowADirectoryOfTheSystemIsNotTheHostsOwn() throws IOException {
    export(Path.of("/usr"), Path.of("/usr/share"));
    assertThat(links().isOnOwnDisk("/usr/bin")).isTrue();
    assertThat(links().isOnOwnDisk("/usr/share")).isFalse();
  }

  @Test
  void aBrickOfGlusterIsAnExport() throws IOException {
    Files.createDirectory(export.resolve(".glusterfs"));
    assertThat(refusalOfLinkTo(file("secret"))).isPresent();
    assertThat(refusalOfLinkTo(file("srv/export/pool/web"))).isEmpty();
  }

  @Test
  void withoutARecordALinkMustStayInEachOfItsExports() throws IOException {
    export(export, root.resolve("srv"), root.resolve("home"));
    Path image = file("srv/export/pool/web");
    assertThat(refusalOfLinkTo(image)).isEmpty();
    assertThat(refusalOfLinkTo(file("srv/secret"))).isPresent();
    assertThat(refusalOfLinkTo(file("home/secret"))).isPresent();
    assertThat(refusalOfLinkTo(export.resolve("../secret"))).isPresent();
    assertThat(refusalOfLinkTo(Files.createSymbolicLink(export.resolve("next"), file("secret"))))
        .isPresent();
    assertThat(refusalOfLinkTo(Path.of("/proc/self/root" + image))).isPresent();
  }

  @Test
  void anOlderRecordMayLackALinkOfRootsWithinAnExport() throws IOException {
    export(export);
    PathLinks older = new PathLinks(disk.toString(), List.of());
    assertThat(refusalOfLinkTo(file("srv/export/pool/web"), older)).isEmpty();
    assertThat(refusalOfLinkTo(file("secret"), older)).isPresent();
  }

  @Test
  void besideLeasesInNoKnownExportALinkMustStayBelowItsDirectory() throws IOException {
    leases = Files.createDirectory(root.resolve("leases"));
    assertThat(refusalOfLinkTo(file("srv/export/images/2026/web"))).isEmpty();
    assertThat(refusalOfLinkTo(file("secret"))).isPresent();
  }

  @Test
  void aLinkOutsideTheExportOfTheLeasesMayLeadAnywhere() throws IOException {
    leases = Files.createDirectory(root.resolve("leases"));
    export(leases);
    assertThat(refusalOfLinkTo(file("data/web"))).isEmpty();
  }

  @Test
  void aForgedBrickDoesNotMakeTheExportOfTheLeasesKnown() throws IOException {
    leases = Files.createDirectory(export.resolve("leases"));
    Files.createDirectory(leases.resolve(".glusterfs"));
    assertThat(refusalOfLinkTo(file("secret"))).isPresent();
  }

  /** The kernel follows a link whose real path is longer than any that a program may name. */
  @Test
  void aLinkThatIsTooDeepToBeSeenIsRefused() throws IOException {
    export(export);
    Path secret = file("host/secret");
    file("srv/export/secret");
    String half = ("d".repeat(250) + "/").repeat(9);
    Path upper = Files.createDirectories(export.resolve(half));
    Files.createSymbolicLink(
        Files.createDirectories(export.resolve("lower/" + half)).resolve("out"),
        Files.createDirectories(root.resolve("host/" + "d/".repeat(20))));
    Path shortcut = Files.createSymbolicLink(export.resolve("shortcut"), upper);
    Path lower = Files.move(export.resolve("lower"), upper.resolve("lower"));
    try {
      Optional<String> refusal =
          refusalOfLinkTo(shortcut.resolve("lower/" + half + "out/" + "../".repeat(20) + "secret"));
      assertThat(Files.isSameFile(disk, secret)).isTrue();
      assertThat(refusal).isPresent();

      // Here the only links that can be seen are the host's own.
      disk = file("own/web");
      Path own = Files.createSymbolicLink(root.resolve("own/images"), upper);
      assertThat(refusalOfLinkTo(own.resolve("lower/" + half + "out"))).isPresent();
    } finally {
      Files.move(lower, export.resolve("lower")); // JUnit cannot delete so long a path.
    }
  }

  @Test
  void aBackingFileMustLieInEachExportOfItsImage() throws IOException {
    export(root.resolve("srv"), export);
    assertThat(mayBeBasedOn(file("srv/export/pool/base"))).isTrue();
    assertThat(mayBeBasedOn(file("srv/secret"))).isFalse();
    assertThat(mayBeBasedOn(export.resolve("../secret"))).isFalse();
  }

  @Test
  void aMountThatHasNothingOfTheHostCountsAsOneShare() throws IOException {
    Path template = file("srv/export/templates/base");
    Path inner = file("srv/export/inner/secret");
    assertThat(mayBeBasedOn(template)).isFalse();

    Files.writeString(
        root.resolve("proc/self/mountinfo"),
        "2 1 999:2 / %1$s rw - cifs source rw\n3 2 999:3 / %1$s/inner rw - ext4 source rw\n"
            .formatted(export),
        StandardOpenOption.APPEND);

    assertThat(mayBeBasedOn(template)).isTrue();
    assertThat(mayBeBasedOn(file("srv/secret"))).isFalse();
    assertThat(mayBeBasedOn(export.resolve("../secret"))).isFalse();
    assertThat(mayBeBasedOn(inner)).isFalse();
  }

  /** The file server shows the link only to Leasehold, so "nosymfollow" does not stop libvirt. */
  @Test
  void aLinkInThePlaceOfTheImageDoesNotMakeAnotherMountItsShare() throws IOException {
    leases = export;
    Path secret = file("data/secret");
    mount(2, export, "cifs", "rw");
    mount(3, root.resolve("data"), "ext4", "rw");
    Files.delete(disk);
    Files.createSymbolicLink(disk, root.resolve("data"));

    assertThat(mayBeBasedOn(secret)).isFalse();
  }

  @Test
  void aLinkInThePlaceOfTheImageDoesNotMakeAnotherExportItsShare() throws IOException {
    export(root.resolve("srv"), export, root.resolve("home"));
    for (Path secret : List.of(file("home/secret"), file("srv/secret"))) {
      Files.delete(disk);
      Files.createSymbolicLink(disk, secret);
      assertThat(mayBeBasedOn(secret)).as(secret.toString()).isFalse();
    }
  }

  @Test
  void aLinkOnAShareWhoseExportIsNotListedDoesNotLeadIntoAnotherExport() throws IOException {
    leases = export;
    export(root.resolve("home"));
    Path secret = file("home/secret");
    Files.delete(disk);
    Files.createSymbolicLink(disk, secret);

    assertThat(mayBeBasedOn(secret)).isFalse();
  }

  /** libvirt shows the name "images/CONTROL/../local/secret" without its control character. */
  @Test
  void aPathThatGoesUpIsRefusedIfItMayEndInAMountWithinTheShare() throws IOException {
    mount(2, export, "nfs4", "rw,addr=192.0.2.7");
    mount(3, export.resolve("dataset"), "nfs4", "rw,addr=192.0.2.7");
    Path base = export.resolve("images/../local/secret");
    assertThat(mayBeBasedOn(base)).isTrue();

    mount(4, export.resolve("images/local"), "ext4", "rw");
    assertThat(mayBeBasedOn(base)).isFalse();
  }

  @Test
  void aBackingFileMayLieOnAnotherShareOnlyIfThatHasTheSameServer() throws IOException {
    mount(2, export, "nfs4", "rw,addr=192.0.2.7");
    mount(3, root.resolve("templates"), "nfs", "rw,addr=192.0.2.7");
    mount(4, root.resolve("backups"), "nfs4", "rw,addr=192.0.2.8");
    mount(5, root.resolve("homes"), "fuse.glusterfs", "rw");

    assertThat(mayBeBasedOn(file("templates/base"))).isTrue();
    assertThat(mayBeBasedOn(file("backups/secret"))).isFalse();
    assertThat(mayBeBasedOn(file("homes/secret"))).isFalse();
  }

  @Test
  void aShareThatIsMountedWithinAnExportDoesNotReachThatExport() throws IOException {
    export(root.resolve("srv"));
    mount(2, export, "cifs", "rw");

    assertThat(mayBeBasedOn(file("srv/export/templates/base"))).isTrue();
    assertThat(mayBeBasedOn(file("srv/secret"))).isFalse();
  }

  @Test
  void aLinkOnTheHostsOwnDiskMayLeadToTheShare() throws IOException {
    mount(2, export, "nfs4", "rw,addr=192.0.2.7");
    disk = Files.createSymbolicLink(root.resolve("images"), disk.getParent()).resolve("web");

    assertThat(mayBeBasedOn(file("srv/export/templates/base"))).isTrue();
  }

  private void mount(int id, Path point, String type, String options) throws IOException {
    Files.writeString(
        root.resolve("proc/self/mountinfo"),
        "%d 1 999:%1$d / %s rw - %s source %s\n".formatted(id, point, type, options),
        StandardOpenOption.APPEND);
  }

  private boolean mayBeBasedOn(Path base) {
    return links().isOnStorageOf(base.toString(), disk.toString());
  }
}
