// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.io;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Block numbers of the disk itself, whatever the lease area is a part of. */
class ScsiDiskTest {
  private static final List<String> TABLE =
      List.of("0 100 linear 8:0 2048", "100 50 linear 8:1 10");

  @TempDir Path sys;

  /** As the kernel has it: a partition is a folder in that of its disk, and known by a link. */
  @BeforeEach
  void disks() throws IOException {
    Path disk = Files.createDirectories(sys.resolve("devices/sda"));
    Path part = Files.createDirectories(disk.resolve("sda1"));
    Files.writeString(disk.resolve("dev"), "8:0\n");
    Files.writeString(part.resolve("partition"), "1\n");
    Files.writeString(part.resolve("start"), "8192\n");
    Files.createSymbolicLink(sys.resolve("8:0"), disk);
    Files.createSymbolicLink(sys.resolve("8:1"), part);
    mapped("253:0", "mpath-360014");
    mapped("253:1", "LVM-abc");
  }

  private void mapped(String device, String uuid) throws IOException {
    Path dm = Files.createDirectories(sys.resolve(device).resolve("dm"));
    Files.writeString(dm.resolve("uuid"), uuid + "\n");
  }

  private ScsiDisk of(String device, long offset) throws IOException {
    String volume = "dmsetup table --major 253 --minor 1";
    return ScsiDisk.of(
        sys,
        argv -> Optional.of(TABLE).filter(_ -> String.join(" ", argv).equals(volume)),
        device,
        offset);
  }

  @Test
  void disksAndAllPathsToOneAreThemselves() throws Exception {
    assertThat(of("8:0", 1024)).isEqualTo(new ScsiDisk("8:0", 1024));
    assertThat(of("253:0", 1024)).isEqualTo(new ScsiDisk("253:0", 1024));
  }

  @Test
  void partitionsAndEachPieceOfAVolumeAreFoundOnTheDisk() throws Exception {
    assertThat(of("8:1", 1024)).isEqualTo(new ScsiDisk("8:0", 8192 * 512 + 1024));
    assertThat(of("253:1", 99 * 512)).isEqualTo(new ScsiDisk("8:0", (2048 + 99) * 512));
    assertThat(of("253:1", 101 * 512)).isEqualTo(new ScsiDisk("8:0", (8192 + 10 + 1) * 512));
  }

  @Test
  void whatIsNowhereIsNotGuessed() {
    assertThatThrownBy(() -> of("253:1", 150 * 512)).isInstanceOf(IOException.class);
  }
}
