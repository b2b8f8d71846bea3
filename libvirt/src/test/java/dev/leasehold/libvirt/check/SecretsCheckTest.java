// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SecretsCheckTest {
  @Test
  void secretsThatQemuCanReachAreNamed(@TempDir Path etc) throws IOException {
    Path configuration = etc.resolve("leasehold.conf");
    Path directory = Files.createDirectory(etc.resolve("private"));
    Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwx------"));
    Files.createSymbolicLink(etc.resolve("cluster.key"), Files.createFile(directory.resolve("k")));
    assertThat(SecretsCheck.ofPrivateDirectory(configuration)).isEmpty();

    Path file = Files.createFile(etc.resolve("leasehold.conf.private"));
    Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwx--x--x"));
    assertThat(SecretsCheck.ofPrivateDirectory(configuration))
        .satisfiesExactly(
            it -> assertThat(it.toString()).contains("can enter " + directory),
            it -> assertThat(it.toString()).contains(file + " is a file"));
  }

  @Test
  void thePrivateFileIsNamedOnlyIfOthersCanReadIt(@TempDir Path etc) throws IOException {
    Path configuration = etc.resolve("leasehold.conf");
    assertThat(SecretsCheck.ofPrivateFile(configuration)).isEmpty();
    Path file = Files.createFile(etc.resolve("leasehold.conf.private"));
    for (String mode : List.of("rw-r-----", "rw----r--")) {
      Files.setPosixFilePermissions(file, PosixFilePermissions.fromString(mode));
      assertThat(SecretsCheck.ofPrivateFile(configuration).map(Problem::remedy))
          .contains("run: chmod 600 " + file);
    }
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
    assertThat(SecretsCheck.ofPrivateFile(configuration)).isEmpty();
  }
}
