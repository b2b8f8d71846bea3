// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.state;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.SmallShare;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@NeedsRoot
class SpareFilesTest {
  private static final int ALL_SPARES = 392;

  @TempDir private Path root;
  @AutoClose private SmallShare share;
  private Path directory;
  private Records records;

  @BeforeEach
  void reserveSpace() throws IOException {
    share = new SmallShare(root);
    directory = root.resolve("guests");
    records = RecordDirectory.onStorage(directory, 2 << 20);
    records.reserveSpace();
  }

  private static byte[] bytes(int length, int value) {
    byte[] bytes = new byte[length];
    Arrays.fill(bytes, (byte) value);
    return bytes;
  }

  private List<Path> spares() throws IOException {
    try (Stream<Path> files = Files.list(directory.resolve(".spare"))) {
      return files.sorted().toList();
    }
  }

  @Test
  void spareFilesAreNoRecordsAndAreKeptWhileThereIsSpace() throws IOException {
    records.replace("one", bytes(10, 1));

    assertThat(records.names("")).containsExactly("one");
    assertThat(spares()).hasSize(ALL_SPARES);
  }

  @Test
  void aRecordOfEachSizeIsWrittenOnAFullShare() throws IOException {
    for (int length : new int[] {0, 1, 4096, 4097, 200_000, 1 << 20}) {
      share.fill();
      records.replace("one", bytes(length, length + 1));
      assertThat(records.read("one")).contains(bytes(length, length + 1));
    }
    assertThat(directory.toFile().list()).containsExactlyInAnyOrder(".spare", "one");
  }

  @Test
  void aReaderOfAReplacedRecordKeepsItsContent() throws IOException {
    records.replace("one", bytes(10, 1));
    share.fill();
    try (InputStream reader = Files.newInputStream(directory.resolve("one"))) {
      records.replace("one", bytes(10, 2));
      records.replace("two", bytes(10, 3));
      assertThat(reader.readAllBytes()).isEqualTo(bytes(10, 1));
    }
  }

  @Test
  void renewalsUseASpareFileOnlyToGrow() throws IOException {
    records.renew("offer", bytes(1000, 1));
    for (int round = 0; round < 500; round++) {
      share.fill();
      byte[] content = bytes(round % 2 == 0 ? 500 : 5000 + round, round);
      records.renew("offer", content);
      assertThat(records.read("offer").orElseThrow()).startsWith(content);
    }
    assertThat(spares()).hasSize(ALL_SPARES - 1);

    share.free();
    records.renew("offer", bytes(10, 1));
    assertThat(records.read("offer")).contains(bytes(10, 1));
  }

  @Test
  void aReadThatOverlapsWithARenewalIsRepeated() throws IOException {
    records.renew("offer", bytes(1, 7));
    AtomicInteger reads = new AtomicInteger();
    Records.PartReader<Integer> tornOnce =
        in -> {
          if (reads.incrementAndGet() == 1) {
            throw new DamagedRecordException("its seal is wrong");
          }
          return in.read();
        };

    assertThat(records.readPart("offer", tornOnce)).contains(7);
  }

  @Test
  void largeRecordsLeaveTheSmallSpareFilesToRequests() throws IOException {
    share.fill();
    for (int written = 0; written < 128 + 8; written++) {
      records.replace("guest", bytes(5000, 1));
      share.fill();
    }

    assertThatThrownBy(() -> records.replace("guest", bytes(5000, 2)))
        .hasMessageContaining("No space left on device");
    assertThat(records.read("guest")).contains(bytes(5000, 1));
    records.replace("request", bytes(500, 3));
    assertThat(records.read("request")).contains(bytes(500, 3));
  }

  @Test
  void simultaneousWritersGetDifferentSpareFiles() throws Exception {
    share.fill();
    List<Callable<byte[]>> writers = new ArrayList<>();
    for (int writer = 0; writer < 64; writer++) {
      String name = "record-" + writer;
      byte[] content = bytes(4096, writer);
      writers.add(() -> {
        records.replace(name, content);
        return content;
      });
    }
    try (ExecutorService threads = Executors.newFixedThreadPool(8)) {
      List<Future<byte[]>> written = threads.invokeAll(writers);
      for (int writer = 0; writer < written.size(); writer++) {
        assertThat(records.read("record-" + writer)).contains(written.get(writer).get());
      }
    }
    assertThat(spares()).hasSize(ALL_SPARES - writers.size());
  }

  @Test
  void noOtherFileIsOverwrittenThroughALink() throws IOException {
    Path victim = Files.write(root.resolve("victim"), bytes(4096, 9));
    Path linked = Files.write(root.resolve("linked"), bytes(4096, 9));
    Files.createLink(directory.resolve(".spare/4096-!hard"), victim);
    Files.createSymbolicLink(directory.resolve(".spare/4096-!soft"), linked);
    Files.createFile(directory.resolve(".spare/4096-!short"));
    Files.createLink(directory.resolve("hard"), victim);
    Files.createSymbolicLink(directory.resolve("soft"), linked);
    share.fill();

    for (String name : List.of("hard", "soft")) {
      records.renew(name, bytes(10, 1));
      assertThat(records.read(name).orElseThrow()).startsWith(bytes(10, 1));
    }
    assertThat(victim).hasBinaryContent(bytes(4096, 9));
    assertThat(linked).hasBinaryContent(bytes(4096, 9));
    assertThat(directory.toFile().list()).containsExactlyInAnyOrder(".spare", "hard", "soft");
  }

  @Test
  void aRefillReplacesUsedFilesUnderNewNamesAndRemovesASurplus() throws IOException {
    Path used =
        spares().stream().filter(it -> it.toFile().length() == 4096).findFirst().orElseThrow();
    Files.write(directory.resolve(".spare/1048576-surplus"), bytes(1 << 20, 0));
    share.fill();
    records.replace("one", bytes(10, 1));
    assertThatThrownBy(records::reserveSpace).hasMessageContaining("No space left on device");

    share.free();
    records.reserveSpace();
    assertThat(spares()).hasSize(ALL_SPARES).doesNotContain(used);
  }
}
