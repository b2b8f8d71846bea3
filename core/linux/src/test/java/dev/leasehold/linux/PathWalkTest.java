// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.leasehold.testkit.NeedsRoot;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Where the links on the way to a lease directory may lead root. */
@NeedsRoot
class PathWalkTest {
  private static final int STRANGER = 54321;
  private static final int VICTIM = 54322;

  @TempDir private Path top;

  private Path directory(String name, int uid, int mode) throws IOException {
    Path made = Files.createDirectory(top.resolve(name));
    Files.setAttribute(made, "unix:uid", uid);
    return Files.setAttribute(made, "unix:mode", mode);
  }

  private Path link(String name, Object target) throws IOException {
    return Files.createSymbolicLink(top.resolve(name), Path.of(target.toString()));
  }

  private static void assertLeadsTo(Path path, Path directory) throws IOException {
    try (OpenDirectory opened = OpenDirectory.onStorage(path)) {
      assertThat(opened.self().inode()).isEqualTo(Files.getAttribute(directory, "unix:ino"));
    }
  }

  private static void assertRefused(Path path) {
    assertThatThrownBy(() -> OpenDirectory.onStorage(path).close())
        .hasMessageContaining("through a link that others than root can replace");
  }

  @Test
  void rootsOwnLinksLeadAnywhere() throws IOException {
    Path real = directory("real", VICTIM, 0755);
    directory("sticky", 0, 01777);
    link("sticky/first", ".././second/../real");
    link("second", real);
    assertLeadsTo(top.resolve("sticky/first"), real);
  }

  @Test
  void aUsersLinkLeadsOnlyToHisOwnDirectories() throws IOException {
    directory("his", STRANGER, 0755);
    Path own = directory("own", STRANGER, 0755);
    assertLeadsTo(link("his/to-own", own), own);
    assertRefused(link("his/to-root", directory("etc", 0, 0755)));
    assertRefused(link("his/to-victim", directory("bashrc.d", VICTIM, 0755)));
  }

  @Test
  void aLinkCountsAsAUsersWhereverHeCouldHaveReplacedIt() throws IOException {
    Path etc = directory("etc", 0, 0755);
    directory("his", STRANGER, 0755);
    directory("his/roots", 0, 0755);
    directory("group", 0, 0775);
    directory("sticky", 0, 01777);
    assertRefused(link("his/roots/link", etc));
    assertRefused(link("group/link", etc));
    assertRefused(
        Files.setAttribute(
            link("sticky/link", etc), "unix:uid", STRANGER, LinkOption.NOFOLLOW_LINKS));
    assertRefused(Path.of("/proc/self/root" + etc));
  }

  @Test
  void aUsersLinkIsNotFollowedOnAMountThatForbidsLinks() throws Exception {
    String share = directory("share", 0, 0755).toString();
    String options = "nosymfollow,mode=755,uid=" + STRANGER;
    Process mount =
        new ProcessBuilder("mount", "-t", "tmpfs", "-o", options, "none", share).start();
    assumeTrue(mount.waitFor() == 0, "needs a mount with nosymfollow");
    try {
      Path link = link("share/leases", directory("own", STRANGER, 0755));
      assertThatThrownBy(() -> OpenDirectory.onStorage(link).close())
          .isInstanceOf(IOException.class);
    } finally {
      assertThat(new ProcessBuilder("umount", share).start().waitFor()).isZero();
    }
  }

  @Test
  void faultsAreThoseOfTheKernel() throws IOException {
    Path file = Files.createFile(top.resolve("file"));
    assertThatThrownBy(() -> OpenDirectory.onStorage(link("to-file", file)))
        .isInstanceOf(NotDirectoryException.class);
    assertThatThrownBy(() -> OpenDirectory.onStorage(link("dangling", "nothing")))
        .isInstanceOf(NoSuchFileException.class);
    assertThatThrownBy(() -> OpenDirectory.onStorage(link("loop", "loop")))
        .isInstanceOf(IOException.class);
  }
}
