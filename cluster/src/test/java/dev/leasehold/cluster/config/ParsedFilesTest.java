// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ParsedFilesTest {
  private int reads;

  private String parse(Path file) throws IOException {
    reads++;
    return Files.readString(file) + " " + reads;
  }

  @Test
  void anOldFileIsReadAgainOnlyAfterAChange(@TempDir Path directory) throws IOException {
    Path file = Files.writeString(directory.resolve("file"), "first");
    ParsedFiles<String> files = new ParsedFiles<>(() -> Instant.MAX);
    assertThat(files.read(file, this::parse)).isEqualTo("first 1");
    assertThat(files.read(file, this::parse)).isEqualTo("first 1");

    Files.writeString(file, "second");
    assertThat(files.read(file, this::parse)).isEqualTo("second 2");
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwxrwxrwx"));
    assertThat(files.read(file, this::parse)).isEqualTo("second 3");
    Files.delete(file);
    assertThatThrownBy(() -> files.read(file, this::parse)).isInstanceOf(NoSuchFileException.class);
  }

  @Test
  void aFileThatWasJustWrittenIsAlwaysRead(@TempDir Path directory) throws IOException {
    Path file = Files.writeString(directory.resolve("file"), "first");
    Instant written = Files.getLastModifiedTime(file).toInstant();
    ParsedFiles<String> files = new ParsedFiles<>(() -> written.plusSeconds(1));
    assertThat(files.read(file, this::parse)).isEqualTo("first 1");
    assertThat(files.read(file, this::parse)).isEqualTo("first 2");
  }
}
