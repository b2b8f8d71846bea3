// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.linux.writes.KeptFiles;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The supervisor was killed, and the file server is silent. */
class KilledRunTest {
  private static final Duration LIMIT = Duration.ofMinutes(2);

  @TempDir private Path directory;
  private volatile boolean cut;
  private volatile boolean lost;

  /** Only a cut ends what is under way there. */
  private final class Silent implements KeptFiles.Watch {
    private final BooleanSupplier alive;

    Silent(BooleanSupplier alive) {
      this.alive = alive;
    }

    @Override
    public boolean settled() {
      return cut && !alive.getAsBoolean();
    }

    @Override
    public void cutOff() {
      cut = true;
    }

    @Override
    public boolean wasCutOff() {
      return cut;
    }
  }

  /** A name that cannot be opened until the link is removed. */
  private Path unreachable(String name) throws Exception {
    return Files.createSymbolicLink(directory.resolve(name), Path.of(name));
  }

  @Test
  void aServerIsCutOffWhenTheLeasesAreLostAndNotBefore() throws Exception {
    String disk = "" + unreachable("disk");
    CountDownLatch asked = new CountDownLatch(3);
    BooleanSupplier isLost =
        () -> {
          asked.countDown();
          return lost;
        };
    KilledRun left = new KilledRun(List.of(disk), alive -> Map.of(disk, new Silent(alive)));
    // The command hangs on the server until then.
    Thread waiting = Thread.ofPlatform().daemon().start(() -> left.await(() -> !cut, isLost));
    asked.await();
    assertThat(cut).isFalse();
    lost = true;
    assertThat(waiting.join(LIMIT)).isTrue();
    assertThat(cut).isTrue();
  }

  @Test
  void aCutProvesNothingOfAnotherDisk() throws Exception {
    Path other = unreachable("other");
    List<String> disks = List.of("disk", "" + other);
    KilledRun left = new KilledRun(disks, alive -> Map.of("disk", new Silent(alive)));
    Thread waiting = Thread.ofPlatform().daemon().start(() -> left.await(() -> false, () -> true));
    assertThat(waiting.join(Duration.ofSeconds(1))).isFalse();
    Files.delete(other);
    assertThat(waiting.join(LIMIT)).isTrue();
  }
}
