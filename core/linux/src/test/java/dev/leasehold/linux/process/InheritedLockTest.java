// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.process;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The file of a run, which its command inherits. */
class InheritedLockTest {
  @TempDir Path dir;

  /** The next run of this user believes the file, and the command may be another user by then. */
  @Test
  void whoInheritsTheLockCannotWriteToTheFile() throws Exception {
    Path file = dir.resolve("run");
    try (InheritedLock lock = InheritedLock.create(file, "text".getBytes(StandardCharsets.UTF_8))) {
      assertThat(file).hasContent("text");
      assertThat(InheritedLock.isHeld(file)).isTrue();
      // The last two bits of the flags are 0 for O_RDONLY.
      assertThat(Files.readString(Path.of("/proc/self/fdinfo/" + lock.descriptor())))
          .containsPattern("flags:\\s+[0-7]*[04]\n");
    }
    assertThat(file).doesNotExist();
  }

  /** It may be put there between a look and the opening. */
  @Test
  void nobodyWaitsForTheOtherEndOfAFifo() throws Exception {
    Path fifo = dir.resolve("fifo");
    assertThat(new ProcessBuilder("mkfifo", fifo.toString()).start().waitFor()).isZero();
    assertThatThrownBy(() -> InheritedLock.read(fifo, owner(), 100))
        .hasMessageContaining("is no run's");
  }

  @Test
  void readsWhatIsNotTooLong() throws Exception {
    Path file = Files.writeString(dir.resolve("run"), "text");
    assertThat(new String(InheritedLock.read(file, owner(), 4), StandardCharsets.UTF_8))
        .isEqualTo("text");
    assertThatThrownBy(() -> InheritedLock.read(file, owner(), 3))
        .hasMessageContaining("is no run's");
    assertThatThrownBy(() -> InheritedLock.read(file, owner() + 1, 4))
        .hasMessageContaining("is no run's");
    assertThat(InheritedLock.read(Files.createFile(dir.resolve("empty")), owner(), 4)).isEmpty();
  }

  private int owner() throws IOException {
    return (int) Files.getAttribute(dir, "unix:uid");
  }
}
