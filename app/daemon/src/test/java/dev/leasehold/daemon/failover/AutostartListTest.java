// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AutostartListTest {
  private static final List<String> ENABLED = List.of("db", "web");

  @TempDir private Path directory;

  private AutostartList list() {
    return new AutostartList(directory.resolve("list"), directory);
  }

  private Path marker() {
    return directory.resolve("autostarted");
  }

  @Test
  void theNextDaemonContinuesTheList() throws IOException {
    assertThat(list().take(ENABLED)).isEqualTo(ENABLED);
    assertThat(marker()).isEmptyFile();
    list().save(List.of("web"));
    assertThat(list().take(ENABLED)).containsExactly("web");
  }

  @Test
  void nothingIsLeftAfterLibvirtsOwnAutostart() throws IOException {
    Files.createFile(marker());
    assertThat(list().take(ENABLED)).isEmpty();
  }

  @Test
  void theListOfAnOlderDaemonIsTakenOverOnce() throws IOException {
    Files.write(marker(), List.of("web", "unknown"));
    assertThat(list().take(ENABLED)).containsExactly("web");
    list().save(List.of());
    assertThat(list().take(ENABLED)).isEmpty();
  }

  @Test
  void aSymbolicLinkIsNeitherReadNorWritten() throws IOException {
    Path roots = Files.writeString(directory.resolve("roots"), "web\n");
    Files.createSymbolicLink(marker(), roots);
    assertUntouched(roots);
  }

  @Test
  void aHardLinkIsNeitherReadNorWritten() throws IOException {
    Path roots = Files.writeString(directory.resolve("roots"), "web\n");
    Files.createLink(marker(), roots);
    assertUntouched(roots);
  }

  private void assertUntouched(Path roots) throws IOException {
    assertThat(list().take(ENABLED)).isEmpty();
    list().save(List.of());
    assertThat(roots).hasContent("web\n");
  }
}
