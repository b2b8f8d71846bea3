// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.sanlock.wire.WireCommand;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Whoever floods the log does not push the lines of others out of it. */
class RateLimitedLogTest {
  private static final int MANY = 200;

  @TempDir Path dir;
  private final Scripted engine = new Scripted();

  /** Each of these requests is refused, which is said. */
  private static void flood(RawClient client) throws IOException {
    for (int i = 0; i < MANY; i++) {
      client.send(WireCommand.INQUIRE, 0, 0, -1);
      assertThat(client.result(WireCommand.INQUIRE)).isEqualTo(ErrorCode.EBUSY.number());
    }
  }

  private static long refusals(TestServer server) {
    return server.daemon().lines().stream().filter(line -> line.contains("not registered")).count();
  }

  @Test
  void oneUserHasFewLinesASecondAndRootHasAll() throws Exception {
    try (TestServer server = new TestServer(dir, engine.manager(), ServerLimits.DEFAULT)) {
      long start = System.nanoTime();
      try (RawClient mallory = server.connectAs(60_001)) {
        flood(mallory);
      }
      long seconds = Duration.ofNanos(System.nanoTime() - start).toSeconds();
      long his = refusals(server);
      assertThat(his).isBetween(20L, 21 + seconds);
      try (RawClient root = server.connect()) {
        flood(root);
      }
      assertThat(refusals(server)).isEqualTo(his + MANY);
    }
  }

  @Test
  void saysHowManyWereKeptBack() throws Exception {
    TestDaemon daemon = new TestDaemon();
    RateLimitedLog line = new RateLimitedLog(daemon, 1);
    line.log(System.Logger.Level.INFO, "first");
    while (daemon.lines().size() < 2) {
      line.log(System.Logger.Level.INFO, "more");
      Thread.sleep(10);
    }
    assertThat(daemon.lines().getFirst()).isEqualTo("INFO first");
    assertThat(daemon.lines().getLast()).matches("INFO more \\(and \\d+ more before\\)");
  }
}
