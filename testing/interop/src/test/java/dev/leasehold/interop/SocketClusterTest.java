// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** A C daemon and one of ours in one lockspace, through the same libsanlock, in both directions. */
@Execution(ExecutionMode.CONCURRENT) // each test has a lab of its own, and mostly waits
@Slow
class SocketClusterTest {
  private static final String SPACE = "LS0";

  private static final int IO_TIMEOUT = 3;

  /** How often a request is repeated until it is followed. */
  private static final long ASK_AGAIN_NANOS = Duration.ofSeconds(5).toNanos();

  private Lab lab;
  private Path lockspace;
  private SocketHost theirs;
  private SocketHost ours;

  @BeforeEach
  void open() throws Exception {
    Programs.needSanlock();
    lab = Lab.open();
    lockspace = lab.lockspace(SPACE, IO_TIMEOUT);
    theirs = lab.cHost("c-host");
    ours = lab.ourSocketHost("our-host");
    Both.run(
        () -> theirs.join(SPACE, 1, lockspace, IO_TIMEOUT),
        () -> ours.join(SPACE, 2, lockspace, IO_TIMEOUT));
  }

  @AfterEach
  void close() {
    if (lab != null) { // It is null if the test was skipped.
      lab.close();
    }
  }

  private LeaseFile resource(String name) throws IOException {
    return new LeaseFile(SPACE, name, lab.resource(SPACE, name));
  }

  private static LeaderRecord leader(LeaseFile lease) {
    return AreaFile.read(lease.path()).leader();
  }

  private interface Way {
    void go(SocketHost from, SocketHost to) throws Exception;
  }

  private void bothWays(Way way) throws Exception {
    way.go(theirs, ours);
    way.go(ours, theirs);
  }

  @Test
  void valuesAreHandedOver() throws Exception {
    bothWays((one, two) -> {
      LeaseFile lease = resource("value" + one.name());
      one.acquireWithValue(lease);
      one.setValue(lease, "from " + one.name());
      one.release(lease);
      two.acquireWithValue(lease);
      assertThat(two.value(lease, 5 + one.name().length())).isEqualTo("from " + one.name());
      two.release(lease);
    });
  }

  @Test
  void eventsReachTheOther() throws Exception {
    theirs.listen(SPACE);
    ours.listen(SPACE);
    // A host may be told something once it has been seen alive.
    lab.await("ours knows theirs", () -> told(ours, 1, 5, 6) == 0);
    assertThat(theirs.heard()).isEqualTo("2 1 5 6");
    lab.await("theirs knows ours", () -> told(theirs, 2, 7, 8) == 0);
    assertThat(ours.heard()).isEqualTo("1 1 7 8");
  }

  private static int told(SocketHost from, int to, long event, long data) throws Exception {
    return Refused.codeOf(() -> from.sendEvent(SPACE, to, 1, event, data));
  }

  @Test
  void requestsStopTheHolder() throws Exception {
    for (boolean force : List.of(false, true)) {
      bothWays((one, two) -> {
        LeaseFile lease = resource("asked" + one.name() + force);
        SocketHost holder = one.withOtherHolder();
        holder.acquire(lease, false);
        askUntilGone(two, lease, force, holder);
        lab.await("the lease is free", () -> leader(lease).isFree());
        two.acquire(lease, false);
        two.release(lease);
      });
    }
  }

  /**
   * A host may pass over a request that comes in the moment of its own renewal, and follows none
   * for 6 io timeouts after another, so ask again, as clients do.
   */
  private void askUntilGone(SocketHost asker, LeaseFile lease, boolean force, SocketHost holder)
      throws Exception {
    long[] next = {System.nanoTime()};
    lab.await(
        "the holder of %s is gone, force %s".formatted(lease.name(), force),
        () -> {
          if (!holder.holderAlive()) {
            return true;
          }
          if (System.nanoTime() - next[0] >= 0) {
            next[0] = System.nanoTime() + ASK_AGAIN_NANOS;
            asker.ask(lease, force);
          }
          return false;
        });
  }
}
