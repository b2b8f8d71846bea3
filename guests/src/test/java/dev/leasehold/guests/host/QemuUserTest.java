// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.guests.domain.ImageRights.Right;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** This process plays QEMU, and the owner of the image plays QEMU's user. */
class QemuUserTest {
  private static final int SELF = (int) ProcessHandle.current().pid();

  @TempDir Path directory;
  private Path image;
  private QemuUser user;

  @BeforeEach
  void giveTheImageToQemusUser() throws IOException {
    image = Files.createFile(directory.resolve("image"));
    if (Files.getAttribute(image, "unix:uid").equals(0)) {
      Files.setAttribute(image, "unix:uid", 65_534);
    }
    user = new QemuUser((int) Files.getAttribute(image, "unix:uid"));
  }

  private Right whileOpen(Path file, String path) throws IOException {
    try (FileChannel _ = FileChannel.open(file)) {
      return user.of(SELF).to(path);
    }
  }

  @Test
  void anImageThatQemuHasNotOpenedDoesNotCount() {
    assertThat(user.of(SELF).to(image.toString())).isEqualTo(Right.NONE);
  }

  @Test
  void anOpenImageOfHisOwnWasGivenToHim() throws IOException {
    assertThat(whileOpen(image, image.toString())).isEqualTo(Right.OWNERSHIP);
  }

  @Test
  void aFileOfRootsWasNotGivenAlthoughHeCanOpenIt() throws IOException {
    assertThat(whileOpen(Path.of("/etc/passwd"), "/etc/passwd")).isEqualTo(Right.USE);
  }

  @Test
  void aPathThroughProcIsNotForLibvirtToFollow() throws IOException {
    assertThat(whileOpen(image, "/proc/self/root" + image)).isEqualTo(Right.USE);
  }

  @Test
  void onlyADiskThatItMayWriteShowsThatAProcessIsAGuest() throws IOException {
    try (FileChannel _ = FileChannel.open(Path.of("/etc/passwd"));
        FileChannel _ = FileChannel.open(image, StandardOpenOption.WRITE)) {
      assertThat(user.of(SELF).hasWritable("/etc/passwd")).isFalse();
      assertThat(user.of(SELF).hasWritable(image.toString())).isTrue();
    }
  }

  @Test
  void nobodyForgesStatusFilesInADirectoryOfTheDaemonsOwnUser() throws IOException {
    assertThat(QemuUser.owning(directory)).isEmpty();
  }
}
