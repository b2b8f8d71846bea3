// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ConfLineTest {
  @TempDir Path directory;

  @ParameterizedTest
  @ValueSource(
      strings = {
        "",
        "# lock_manager = \"lockd\"\nuser = \"qemu\"\n",
        "lock_manager = \"sanlock\"\n# more\n",
        "a = 1\n  lock_manager=\"nop\"\nlock_manager = \"sanlock\"\nb = 2\n"
      })
  void whatWasThereComesBack(String before) throws Exception {
    Path file = Files.writeString(directory.resolve("qemu.conf"), before);
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
    ConfLine line = new ConfLine(file, "lock_manager");
    assertThat(line.isOurs()).isFalse();
    line.set("other");
    line.set("lockd");
    assertThat(line.value()).contains("lockd");
    assertThat(line.isOurs()).isTrue();
    assertThat(Files.readString(file)).containsOnlyOnce("\nlock_manager = \"lockd\"\n");
    assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file)))
        .isEqualTo("rw-------");
    line.restore();
    assertThat(file).hasContent(before);
    assertThat(line.isOurs()).isFalse();
    try (var files = Files.list(directory)) {
      assertThat(files).containsExactly(file);
    }
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "vnc_password = \"Müller\"\nmax_core = 18446744073709551615\n",
        "a = 1\r\nkey = \"old\"\r\n# mixed\nb = 2\r\n",
        "\u00ef\u00bb\u00bfkey = \"old\"\n",
        "key = [\n  \"/a\",\n  \"/b\"\n]\nb = [1]\n"
      })
  void everyOtherByteStays(String text) throws Exception {
    byte[] before = text.getBytes(StandardCharsets.ISO_8859_1);
    Path file = Files.write(directory.resolve("any.conf"), before);
    ConfLine line = new ConfLine(file, "key");
    line.set("other");
    line.set("new");
    assertThat(line.value()).contains("new");
    String changed = Files.readString(file, StandardCharsets.ISO_8859_1);
    assertThat(changed.replace("# Before \"leasehold setup\" this was: ", "")).startsWith(text);
    line.restore();
    assertThat(file).hasBinaryContent(before);
  }

  @ParameterizedTest
  @ValueSource(strings = {"a = 1\n", "disk_lease_dir = \"/old\" # of Åse\n"})
  void anyPathIsReadAsItWasMeant(String before) throws Exception {
    Path file = Files.writeString(directory.resolve("leasehold.conf"), before);
    Path others = Files.writeString(directory.resolve("leasehold.conf.new"), "mine");
    ConfLine line = new ConfLine(file, "disk_lease_dir");
    line.set("/mnt/Übung/数据");
    assertThat(line.value()).contains("/mnt/Übung/数据");
    assertThat(others).hasContent("mine");
    line.restore();
    assertThat(file).hasContent(before);
  }

  @ParameterizedTest
  @ValueSource(strings = {"a = 1\n", "a = 1; disk_lease_dir = \"/old\"\n"})
  void aFileThatWouldNotSaySoStaysAsItIs(String before) throws Exception {
    Path file = Files.writeString(directory.resolve("leasehold.conf"), before);
    ConfLine line = new ConfLine(file, "disk_lease_dir");
    String path = before.contains("/old") ? "/new" : "/mnt/\"quoted\"";
    assertThatThrownBy(() -> line.set(path)).hasMessageContaining("was not changed");
    assertThat(file).hasContent(before);
  }
}
