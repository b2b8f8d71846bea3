// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SystemDiskTest {
  @Test
  void aFullDiskIsAnObstacleUntilAWriteSucceeds(@TempDir Path state) throws IOException {
    Path directory = Files.createDirectory(state.resolve("failover"));
    Path full = Files.createSymbolicLink(directory.resolve("probe"), Path.of("/dev/full"));
    assertThat(SystemDisk.obstacle(state).orElseThrow().cause())
        .contains("its system disk cannot be written", state.toString());

    Files.delete(full);
    assertThat(SystemDisk.obstacle(state)).isEmpty();
    assertThat(directory).isEmptyDirectory();
  }
}
