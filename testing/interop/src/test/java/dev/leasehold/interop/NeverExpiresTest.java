// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import static dev.leasehold.interop.SanlockRelease.SID;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.fail;

import dev.leasehold.sanlockcommand.SanlockCommand;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * A lockspace whose leases never expire by time, with a host of sanlock 5 and one of ours: each
 * gets the lease of the other when that is declared dead, and ends its holders when it is itself
 * (docs/spec/sanlock-5.md 3).
 */
@NeedsRoot // The daemon of sanlock 5 starts only for root.
@Execution(ExecutionMode.CONCURRENT) // each test has a lab of its own, and mostly waits
@Slow
class NeverExpiresTest {
  private static final String SPACE = "LS0";
  private static final int IO_TIMEOUT = 3;
  private static final int HELD_BY_LIVE_HOST = -243;
  private static final int HELD_BY_UNRESPONSIVE_HOST = -249;

  private Lab lab;
  private Path lockspace;
  private SocketHost theirs;
  private SocketHost ours;

  @BeforeEach
  void open() throws Exception {
    Lab.needs(SID);
    lab = Lab.open();
    lockspace = Lab.sparse(lab.path(SPACE), 1 << 20);
    String area = SPACE + ":0:" + lockspace + ":0";
    Lab.direct(SID, "init", "-s", area, "-o", "" + IO_TIMEOUT, "-N", "1");
    theirs = lab.cHost(SID, "c-host");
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

  /** With our command, whichever daemon it is. */
  private String declareDead(SocketHost by, int own, int dead) {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    SanlockCommand.run(
        List.of(
            "client",
            "set_host",
            "-s",
            SPACE + ":" + own + ":" + lockspace + ":0",
            "-i",
            "" + dead,
            "-g",
            "1",
            "-F",
            "DEAD_EXT"),
        by.daemon().environment(),
        new PrintStream(out, true, StandardCharsets.UTF_8),
        _ -> fail("no daemon runs here"));
    return out.toString(StandardCharsets.UTF_8);
  }

  private LeaseFile heldBy(SocketHost host) throws Exception {
    LeaseFile lease = new LeaseFile(SPACE, host.name(), lab.resource(SPACE, host.name()));
    host.acquire(lease, false);
    return lease;
  }

  @Test
  void aHostThatIsOffIsSucceededWhenSomebodySaysSo() throws Exception {
    succeeded(theirs, 1, ours, 2);
  }

  @Test
  void soIsOurs() throws Exception {
    succeeded(ours, 2, theirs, 1);
  }

  private void succeeded(SocketHost victim, int victimId, SocketHost heir, int heirId)
      throws Exception {
    LeaseFile lease = heldBy(victim);
    victim.daemon().crash();
    assertThat(Refused.codeOf(() -> heir.acquire(lease, false)))
        .isIn(HELD_BY_LIVE_HOST, HELD_BY_UNRESPONSIVE_HOST);
    assertThat(declareDead(heir, heirId, victimId)).contains("set_host done 0");
    lab.await(heir.name() + " has it", () -> Refused.codeOf(() -> heir.acquire(lease, false)) == 0);
    assertThat(AreaFile.read(lockspace).delta(victimId).leader().flags()).isEqualTo(0x16);
  }

  @Test
  void whoLivesAfterAllEndsItsHolders() throws Exception {
    heldBy(theirs);
    heldBy(ours);
    lab.await(
        "our holder is gone",
        () -> {
          // Again, now and then: a renewal that was under way may have put the record back.
          declareDead(theirs, 1, 2);
          Thread.sleep(500);
          return !ours.holderAlive();
        });
    assertThat(theirs.holderAlive()).isTrue();
    // The lockspace that was lost can be joined again, as the next generation.
    lab.await(
        "ours is back",
        () -> Refused.codeOf(() -> ours.join(SPACE, 3, lockspace, IO_TIMEOUT)) == 0);
    assertThat(declareDead(ours, 3, 1)).contains("set_host done 0"); // and keeps it so
    lab.await("their holder is gone", () -> !theirs.holderAlive());
  }
}
