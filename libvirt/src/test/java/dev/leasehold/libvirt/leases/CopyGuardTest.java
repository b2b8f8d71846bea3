// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.TimedCalls;
import dev.leasehold.linux.ImageProbe;
import dev.leasehold.testkit.Needs;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The locks that keep a migration from copying a shared image onto itself. */
class CopyGuardTest {
  private final TimedCalls files = new TimedCalls(Duration.ofSeconds(30));
  private final CopyGuard guard = new CopyGuard(files);
  private Wanted.Disk disk;

  @BeforeEach
  void createImage(@TempDir Path directory) throws Exception {
    disk = new Wanted.Disk(Files.createFile(directory.resolve("image")).toString(), false);
  }

  @Test
  void qemuCannotWriteUntilTheGuardIsLifted() throws Exception {
    guard.protect(disk);
    assertThat(resizeWithQemu()).contains("Failed to get \"write\" lock");

    guard.lift();
    assertThat(resizeWithQemu()).contains("Image resized");
  }

  /** A second lock would keep the source from resuming after a failed migration. */
  @Test
  void anImageWhoseLockReachesThisHostGetsNoSecondLock() throws Exception {
    CopyGuard source = new CopyGuard(files);
    source.protect(disk);
    guard.protect(disk);
    assertThat(ImageProbe.isLocked(disk.path())).isTrue();

    source.end();
    assertThat(ImageProbe.isLocked(disk.path())).isFalse();
  }

  @Test
  void aLockThatComesAfterTheEndOfItsProcessDoesNotStay() throws Exception {
    guard.end();
    guard.protect(disk);

    assertThat(ImageProbe.isLocked(disk.path())).isFalse();
  }

  @Test
  void onlyAFileThatCannotBeLockedRefusesTheMigration() throws Exception {
    guard.protect(new Wanted.Disk("rbd:pool/image", false));
    guard.protect(new Wanted.Disk("/dev/null", false));

    assertThatThrownBy(() -> guard.protect(new Wanted.Disk(disk.path() + ".missing", false)))
        .isInstanceOf(LeaseFailure.class)
        .hasMessageContaining(disk.path() + ".missing");
  }

  private String resizeWithQemu() throws Exception {
    String program = Needs.program("qemu-img").toString();
    Process resize =
        new ProcessBuilder(program, "resize", "-f", "raw", disk.path(), "+1M")
            .redirectErrorStream(true)
            .start();
    String output = new String(resize.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    int _ = resize.waitFor();
    return output;
  }
}
