// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.cluster.naming.LocalDisks;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LocalPartTest {
  @TempDir private Path root;

  private List<String> confirm(List<String> named, Function<String, Optional<String>> ask)
      throws Exception {
    Files.writeString(
        Files.createDirectories(root.resolve("proc/self")).resolve("mountinfo"),
        "1 0 999:1 / / rw - ext4 disk rw\n2 1 999:2 / /share rw - nfs4 nas:/ rw\n");
    return LocalPart.confirm(
        named,
        List.of("/first", "/second"),
        new LocalDisks("kvm1", List.of(), new DiskFacts(root)),
        ask);
  }

  @Test
  void withoutAPersonOnlyTheOptionConfirms() throws Exception {
    assertThat(confirm(List.of(root + "/"), _ -> Optional.empty()))
        .containsExactly(root.toString());
  }

  @Test
  void aPersonConfirmsEachDirectory() throws Exception {
    assertThat(
            confirm(List.of(), question -> Optional.of(question.startsWith("/second") ? "y" : "")))
        .containsExactly("/second");
  }

  @Test
  void aSharedDirectoryIsRefused() {
    assertThatThrownBy(() -> confirm(List.of("/share/images"), _ -> Optional.empty()))
        .hasMessageContaining("is on shared storage");
  }
}
