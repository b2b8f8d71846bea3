// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.example;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.AnnotatedElementContext;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.io.TempDirFactory;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * A program that embeds the engine, on this machine's own storage. Its tests wait for joins: side
 * by side, but not beside other classes.
 */
@Slow
class OneWriterTest {

  /** Seconds. On a busy machine a transfer takes some now and then. */
  private static final int IO_TIMEOUT = 5;

  /** Below the build's directory: /tmp may be a file system without direct I/O. */
  static final class BuildDirectory implements TempDirFactory {
    @Override
    public Path createTempDirectory(AnnotatedElementContext element, ExtensionContext extension)
        throws IOException {
      return Files.createTempDirectory(Files.createDirectories(Path.of("target")), "example")
          .toAbsolutePath();
    }
  }

  @TempDir(factory = BuildDirectory.class)
  private Path shared;

  private final List<String> said = new CopyOnWriteArrayList<>();

  @Test
  @Execution(ExecutionMode.CONCURRENT)
  void runsFromJoinToRelease() throws LeaseException {
    new OneWriter(said::add).run(shared, IO_TIMEOUT, 2);
    assertThat(said)
        .containsExactly(
            "acquired, version 1",
            "step 1 under version 1",
            "step 2 under version 1",
            "shared",
            "released");
    said.clear();
    new OneWriter(said::add).run(shared, IO_TIMEOUT, 1);
    assertThat(said).contains("acquired, version 2", "released");
  }

  @Test
  @Execution(ExecutionMode.CONCURRENT)
  void aSecondInstanceIsRefusedAndToldWhoWrites() throws Exception {
    List<String> other = new CopyOnWriteArrayList<>();
    CountDownLatch writing = new CountDownLatch(1);
    CountDownLatch refused = new CountDownLatch(1);
    Thread first =
        start(
            line -> {
              said.add(line);
              if (line.startsWith("step")) {
                writing.countDown();
                awaitQuietly(refused);
              }
            },
            1);
    assertThat(writing.await(300, TimeUnit.SECONDS)).isTrue();
    new OneWriter(other::add).run(shared, IO_TIMEOUT, 1);
    refused.countDown();
    first.join();
    assertThat(other).hasSize(1);
    assertThat(other.getFirst()).startsWith("refused: ").contains("billing");
    assertThat(said).contains("released");
  }

  @Test
  @Execution(ExecutionMode.CONCURRENT)
  void isToldOfALossAndWritesNoMore() throws Exception {
    CountDownLatch writing = new CountDownLatch(1);
    CountDownLatch lost = new CountDownLatch(1);
    Thread writer =
        start(
            line -> {
              said.add(line);
              if (line.startsWith("lost")) {
                lost.countDown();
              } else if (line.startsWith("step")) {
                writing.countDown();
                awaitQuietly(lost);
              }
            },
            1_000_000);
    assertThat(writing.await(300, TimeUnit.SECONDS)).isTrue();
    // A renewal that has already read the record overwrites the damage, so the test repeats it.
    Waiting.until(
        "the loss of the lease",
        Duration.ofMinutes(4),
        () -> {
          damageOwnDeltaLease();
          return lost.await(IO_TIMEOUT, TimeUnit.SECONDS);
        },
        said::toString);
    writer.join();
    assertThat(said).filteredOn(line -> line.startsWith("step")).hasSize(1);
    assertThat(said).doesNotContain("shared", "released");
  }

  private Thread start(Consumer<String> out, int steps) {
    return Thread.ofVirtual()
        .start(() -> {
          try {
            new OneWriter(out).run(shared, IO_TIMEOUT, steps);
          } catch (LeaseException e) {
            said.add("failed " + e.code());
          }
        });
  }

  private static void awaitQuietly(CountDownLatch latch) {
    try {
      assertThat(latch.await(300, TimeUnit.SECONDS)).isTrue();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /**
   * Changes an event field in the writer's delta lease, which the next renewal takes for a loss.
   */
  private void damageOwnDeltaLease() throws IOException {
    try (FileChannel file =
        FileChannel.open(
            shared.resolve("billing.lockspace"),
            StandardOpenOption.WRITE,
            StandardOpenOption.DSYNC)) {
      assertThat(file.write(ByteBuffer.wrap(new byte[] {7}), 176)).isEqualTo(1);
    }
  }
}
