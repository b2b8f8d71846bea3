// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.testkit.NeedsRoot;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What somebody can do who may write the directory, and what that gains. */
class OpenDirectoryTest {
  private static final int STRANGER = 54321;

  @TempDir private Path top;

  @Test
  void aDirectoryThatIsSwappedWhileItIsOpenIsStillTheOneInUse() throws IOException {
    Path path = Files.createDirectory(top.resolve("work"));
    Path victim = Files.createDirectory(top.resolve("victim"));
    Files.writeString(victim.resolve("one"), "root's own");
    try (OpenDirectory directory = OpenDirectory.open(path)) {
      Path moved = Files.move(path, top.resolve("moved"));
      Files.createSymbolicLink(path, victim);

      directory.create("new", 0640).close();
      directory.rename("new", "one");
      assertThat(directory.names(_ -> true, 10)).containsExactly("one");
      assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(moved.resolve("one"))))
          .isEqualTo("rw-r-----");
      assertThat(directory.remove("one")).isTrue();
    }
    assertThat(victim.resolve("one")).hasContent("root's own");
  }

  @Test
  void noLinkIsFollowedAndNoFifoIsOpened() throws Exception {
    Path secret = Files.writeString(top.resolve("secret"), "root's own");
    Files.createSymbolicLink(top.resolve("link"), secret);
    Files.createSymbolicLink(top.resolve("way"), top);
    assertThat(new ProcessBuilder("mkfifo", top + "/fifo").start().waitFor()).isZero();

    try (OpenDirectory directory = OpenDirectory.open(top)) {
      for (String name : List.of("link", "fifo", "way")) {
        assertThatThrownBy(() -> directory.read(name))
            .isInstanceOf(OpenDirectory.NotRegularFileException.class);
        assertThatThrownBy(() -> directory.create(name, 0644))
            .isInstanceOf(FileAlreadyExistsException.class);
        assertThatThrownBy(() -> directory.createChild(name))
            .isInstanceOf(NotDirectoryException.class);
      }
      assertThatThrownBy(() -> directory.read("way/secret")).hasMessageContaining("is no name");
      assertThatThrownBy(() -> directory.child("..")).hasMessageContaining("is no name");
    }
    assertThat(secret).hasContent("root's own");
  }

  @Test
  void noTreeIsRemovedAndNoEndlessListIsMade() throws IOException {
    Path image = Files.createFile(Files.createDirectory(top.resolve("images")).resolve("web"));
    Files.createFile(top.resolve("other"));
    try (OpenDirectory directory = OpenDirectory.open(top)) {
      assertThatThrownBy(() -> directory.remove("images")).isInstanceOf(IOException.class);
      assertThat(directory.removeIfEmpty("images")).isFalse();
      assertThatThrownBy(() -> directory.names(_ -> false, 1))
          .hasMessageContaining("more than 1 files");
    }
    assertThat(image).exists();
  }

  @Test
  @NeedsRoot
  void inAnotherUsersDirectoryRootHasOnlyThatUsersRights() throws Exception {
    Path secrets = Files.createDirectory(top.resolve("secrets"));
    Path secret = Files.writeString(secrets.resolve("shadow"), "root's own");
    Files.setAttribute(secret, "unix:mode", 0600);
    Path his = Files.createDirectory(top.resolve("his"));
    Files.setAttribute(top, "unix:mode", 0755);
    Files.setAttribute(his, "unix:uid", STRANGER);
    Files.setAttribute(his, "unix:gid", STRANGER);
    Files.createLink(his.resolve("hard"), secret);
    Files.createSymbolicLink(his.resolve("way"), secrets);

    Callable<Boolean> attempts =
        () -> {
          try (OpenDirectory directory = OpenDirectory.open(his).asOwner()) {
            assertThatThrownBy(() -> directory.read("hard"))
                .isInstanceOf(AccessDeniedException.class);
            try (OpenDirectory led = directory.followChild("way")) {
              assertThatThrownBy(() -> led.read("shadow"))
                  .isInstanceOf(AccessDeniedException.class);
              assertThatThrownBy(() -> led.create("unit", 0644))
                  .isInstanceOf(AccessDeniedException.class);
            } catch (AccessDeniedException e) {
              // The way to the target is closed to that user already.
            }
            try (OpenDirectory made = directory.createChild("made")) {
              return made.self().uid() == STRANGER;
            }
          }
        };
    assertThat(attempts.call()).isTrue();
    try (ExecutorService virtual = Executors.newVirtualThreadPerTaskExecutor()) {
      assertThat(virtual.submit(attempts).get()).isTrue();
    }
    assertThat(secret).as("root has its rights back").hasContent("root's own");

    // The owner must not get root's rights back by locking himself out.
    Files.setAttribute(his, "unix:mode", 0);
    try (OpenDirectory directory = OpenDirectory.open(his)) {
      assertThatThrownBy(() -> directory.followChild("way")).hasMessageContaining("may not use it");
    }
  }
}
