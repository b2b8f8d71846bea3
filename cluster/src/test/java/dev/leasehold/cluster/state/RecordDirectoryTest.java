// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.state;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.linux.OpenDirectory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RecordDirectoryTest {
  private static final RecordKind KIND = new RecordKind("sample", 1);

  @TempDir private Path directory;

  @Test
  void anyTextComesBackAsItWasPut() throws IOException {
    List<String> values =
        List.of("", "a=b", "two\nlines", "back\\n\\", "\r\0 é", "crc32c=00000000");
    Fields read = KIND.decode(KIND.encode(new Fields().putAll("list", values).put("number", 7)));

    assertThat(read.all("list")).isEqualTo(values);
    assertThat(read.<Integer>get("number", Integer::parseInt)).isEqualTo(7);
    assertThatThrownBy(() -> read.text("other")).hasMessage("it has no field other");
    assertThatThrownBy(() -> read.get("list", Long::parseLong)).hasMessageContaining("wrong value");
  }

  @Test
  void nestedItemsComeBackInTheirOrder() throws IOException {
    List<Fields> items =
        IntStream.range(0, 12)
            .mapToObj(i -> new Fields().putItems("inner", List.of(new Fields().put("number", i))))
            .toList();
    Fields read = KIND.decode(KIND.encode(new Fields().put("items", 1).putItems("item", items)));

    assertThat(read.items("item"))
        .extracting(item -> item.items("inner").getFirst().all("number").getFirst())
        .containsExactlyElementsOf(IntStream.range(0, 12).mapToObj(Integer::toString).toList());
    assertThat(read.items("missing")).isEmpty();
  }

  @Test
  void aFailedReplacementLeavesNoTemporaryFile() throws IOException {
    Files.createDirectories(directory.resolve("one/in-the-way"));

    assertThatThrownBy(() -> RecordDirectory.readableByAll(directory).replace("one", new byte[1]))
        .isInstanceOf(IOException.class);
    assertThat(directory.toFile().list()).containsExactly("one");
  }

  @Test
  void aRecordThatAnotherHostHasJustReplacedIsReadAgain() throws IOException {
    Records records = RecordDirectory.readableByAll(directory);
    records.replace("one", new byte[] {7});
    AtomicInteger reads = new AtomicInteger();

    assertThat(
            records.<Integer>readPart(
                "one",
                in -> {
                  if (reads.incrementAndGet() < 3) {
                    throw new IOException("Stale file handle");
                  }
                  return in.read();
                }))
        .contains(7);
  }

  @Test
  void everyChangedByteAndEveryCutIsNoticed() {
    byte[] record = KIND.encode(new Fields().put("name", "kvm1"));
    for (int at = 0; at < record.length; at++) {
      byte[] changed = record.clone();
      changed[at] ^= 1;
      byte[] cut = Arrays.copyOf(record, at);
      assertThatThrownBy(() -> KIND.decode(changed)).isInstanceOf(DamagedRecordException.class);
      assertThatThrownBy(() -> KIND.decode(cut)).isInstanceOf(DamagedRecordException.class);
    }
    assertThatThrownBy(() -> new RecordKind("sample", 2).decode(record))
        .hasMessageContaining("leasehold sample 2");
  }

  @Test
  void aRecordIsReplacedWithItsPermissionsAndNothingIsLeftBehind() throws IOException {
    Path own = directory.resolve("made/later");
    Records records = RecordDirectory.readableByAll(own);
    assertThat(records.names("")).isEmpty();
    records.replace("one", "old".getBytes(UTF_8));
    records.replace("one", "new".getBytes(UTF_8));

    assertThat(own.toFile().list()).containsExactly("one");
    assertThat(own.resolve("one")).hasContent("new");
    assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(own.resolve("one"))))
        .isEqualTo("rw-r--r--");
    records.remove("one");
    assertThat(records.read("one")).isEmpty();
  }

  @Test
  void aTemporaryFileThatIsSwappedForALinkChangesNoOtherFile() throws IOException {
    Path victim = Files.writeString(directory.resolve("shadow"), "root's own");
    Files.setAttribute(victim, "unix:mode", 0600);
    Path records = Files.createDirectory(directory.resolve("records"));

    try (OpenDirectory open = OpenDirectory.open(records)) {
      AtomicFile.replace(
          open,
          "one",
          out -> {
            Path temporary = records.resolve(open.names(_ -> true, 1).getFirst());
            Files.delete(temporary);
            Files.createSymbolicLink(temporary, victim);
            out.write(1);
          },
          0644);
    }

    assertThat(victim).hasContent("root's own");
    assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(victim)))
        .isEqualTo("rw-------");
  }

  @Test
  void neitherALinkNorAHugeFileIsRead() throws IOException {
    Records records = RecordDirectory.onStorage(directory, 100);
    Path secret = Files.writeString(directory.resolve("secret"), "root's own");
    Files.createSymbolicLink(directory.resolve("link"), secret);
    Files.write(directory.resolve("huge"), new byte[101]);

    assertThatThrownBy(() -> records.read("link")).isInstanceOf(DamagedRecordException.class);
    assertThatThrownBy(() -> records.read("huge")).isInstanceOf(DamagedRecordException.class);
    records.replace("link", new byte[1]);
    assertThat(secret).hasContent("root's own");
  }
}
