// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.testkit.NeedsRoot;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The file locks and permissions that keep a QEMU from its image. */
class ImageProbeTest {
  private static final FileCredentials QEMU = new FileCredentials(4711, 4711, List.of(4712));

  @TempDir private Path directory;

  /** QEMU takes shared locks on single bytes, from byte 100 on. */
  @Test
  void aSharedLockOnOneByteIsFound() throws IOException {
    Path image = Files.createFile(directory.resolve("image"));
    try (FileChannel channel = FileChannel.open(image);
        FileLock _ = channel.lock(101, 1, true)) {
      assertThat(ImageProbe.isLocked(image.toString())).isTrue();
    }
    assertThat(ImageProbe.isLocked(image.toString())).isFalse();
  }

  @Test
  void whatIsNoRegularFileIsNotLocked() {
    assertThat(List.of(directory + "/missing", directory.toString(), "/dev/null"))
        .noneMatch(ImageProbe::isLocked);
  }

  @Test
  @NeedsRoot
  void aUserIsDeniedUnlessItMayBothReadAndWrite() throws IOException {
    Files.setAttribute(directory, "unix:mode", 0755);
    assertThat(isDenied(4711, 0, 0600)).as("as the owner").isFalse();
    assertThat(isDenied(0, 4712, 0660)).as("by a supplementary group").isFalse();
    assertThat(isDenied(0, 0, 0660)).as("root's image").isTrue();
    assertThat(isDenied(0, 0, 0644)).as("only readable").isTrue();
    assertThat(isDenied(0, 0, 0622)).as("only writable").isTrue();
    assertThat(ImageProbe.access(directory + "/missing", QEMU).isDenied()).isFalse();
  }

  private boolean isDenied(int uid, int gid, int mode) throws IOException {
    Path image = Files.createTempFile(directory, "image", "");
    Files.setAttribute(image, "unix:uid", uid);
    Files.setAttribute(image, "unix:gid", gid);
    Files.setAttribute(image, "unix:mode", mode);
    return ImageProbe.access(image.toString(), QEMU).isDenied();
  }

  @Test
  void aPathIsResolvedBeforeTheStorageBehindItsLinkIsTouched() throws Exception {
    Path real = directory.toRealPath();
    Files.createSymbolicLink(real.resolve("images"), Path.of("share/images"));
    List<Path> steps = new ArrayList<>();

    ImageProbe.resolve(real.resolve("images/web1.raw"), steps::add);

    assertThat(steps.stream().distinct())
        .containsExactly(real.resolve("images/web1.raw"), real.resolve("share/images/web1.raw"));
  }

  @Test
  void onlyAnErrorOfTheStorageIsAFault() {
    assertThat(ImageProbe.storageError(-Errno.EIO)).isPresent();
    assertThat(ImageProbe.storageError(-Errno.ESTALE)).isPresent();
    for (long result : new long[] {Errno.EIO, 0, -Errno.EACCES, -Errno.ENOENT, -Errno.EINVAL}) {
      assertThat(ImageProbe.storageError(result)).isEmpty();
    }
  }
}
