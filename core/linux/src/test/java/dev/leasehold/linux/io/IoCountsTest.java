// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.io;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Outcome;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Every transfer is counted once. */
class IoCountsTest {
  private final FaultyCalls calls = new FaultyCalls();
  private final LinuxStorage storage = new LinuxStorage(calls);

  @TempDir(factory = BuildDirectory.class)
  Path directory;

  /** Transfers in files that had this outcome. */
  static long count(LinuxStorage storage, String operation, String outcome) {
    AtomicLong found = new AtomicLong(-1);
    storage
        .counts()
        .forEach((key, count) -> {
          if (key.equals(new IoCounts.Key("file", operation, outcome))) {
            found.set(count);
          }
        });
    return found.get();
  }

  @Test
  void countsByOutcome() throws Exception {
    Path file = Files.write(directory.resolve("area"), new byte[4096]);
    FaultyCalls.Hang hang = null;
    try (BlockStore store = storage.open(file.toString(), Samples.LONG);
        Block block = store.block(4096)) {
      assertThat(store.write(0, block, Samples.LONG)).isInstanceOf(Outcome.Done.class);
      assertThat(store.read(0, block, Samples.LONG)).isInstanceOf(Outcome.Done.class);
      assertThat(store.read(0, block, Samples.LONG)).isInstanceOf(Outcome.Done.class);
      assertThat(store.read(8192, block, Samples.LONG)).isInstanceOf(Outcome.Failed.class);
      hang = calls.hangOnce(FaultyCalls.Op.PWRITE);
      assertThat(store.write(0, block, Samples.SHORT)).isInstanceOf(Outcome.Unknown.class);
    } finally {
      if (hang != null) {
        hang.release();
      }
    }
    assertThat(count(storage, "write", "done")).isEqualTo(1);
    assertThat(count(storage, "read", "done")).isEqualTo(2);
    assertThat(count(storage, "read", "failed")).isEqualTo(1);
    assertThat(count(storage, "write", "unknown")).isEqualTo(1);
    assertThat(count(storage, "read", "unknown")).isZero();
  }
}
