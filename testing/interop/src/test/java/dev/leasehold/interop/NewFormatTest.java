// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import static dev.leasehold.interop.SanlockRelease.SID;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.linux.ffi.ProcessCalls;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * What sanlock 5 formats by default, 5.0 and 7.0, with a host of it and one of ours: both may join,
 * leave, share, convert and take over (docs/spec/sanlock-5.md).
 */
@NeedsRoot // The daemon of sanlock 5 starts only for root.
@Execution(ExecutionMode.CONCURRENT) // each test has a lab of its own, and mostly waits
@Slow
class NewFormatTest {
  private static final String SPACE = "LS0";
  private static final int IO_TIMEOUT = 3;
  private static final int HELD_BY_LIVE_HOST = -243;
  private static final int IN_THE_WAY = -11;

  /** 8 N + W with W = 60: not earlier after the last renewal (algorithms.md 1.3). */
  private static final double HOST_DEAD = 8 * IO_TIMEOUT + 60;

  private Lab lab;
  private Path lockspace;
  private SocketHost theirs;
  private SocketHost ours;

  @BeforeEach
  void open() throws Exception {
    Lab.needs(SID);
    lab = Lab.open();
    lockspace = lab.lockspace(SID, SPACE, IO_TIMEOUT);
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

  private LeaseFile resource(String name) throws Exception {
    Path file = Lab.sparse(lab.path(name), 1 << 20);
    Lab.direct(SID, "init", "-r", SPACE + ":" + name + ":" + file + ":0");
    return new LeaseFile(SPACE, name, file);
  }

  private static int acquire(SocketHost host, LeaseFile lease, boolean shared) throws Exception {
    return Refused.codeOf(() -> host.acquire(lease, shared));
  }

  @Test
  void exclusiveAndSharedLeasesKeepTheOtherOut() throws Exception {
    keepsOut(theirs, ours);
    keepsOut(ours, theirs);
  }

  private void keepsOut(SocketHost one, SocketHost two) throws Exception {
    LeaseFile lease = resource("both" + one.name());
    one.acquire(lease, false);
    assertThat(acquire(two, lease, false)).isEqualTo(HELD_BY_LIVE_HOST);
    one.convert(lease, true);
    lab.await("the other shares", () -> acquire(two, lease, true) == 0);
    assertThat(Refused.codeOf(() -> one.convert(lease, false))).isEqualTo(IN_THE_WAY);
    one.release(lease);
    two.convert(lease, false);
    assertThat(acquire(one, lease, true)).isEqualTo(HELD_BY_LIVE_HOST);
    two.release(lease);
    assertThat(AreaFile.read(lease.path()).leader().isFree()).isTrue();
    assertThat(AreaFile.read(lease.path()).leader().version()).isEqualTo(0x00070000);
  }

  @Test
  void aHostLeavesAndJoinsAgain() throws Exception {
    ours.leave(SPACE, 2, lockspace);
    ours.join(SPACE, 2, lockspace, IO_TIMEOUT);
    assertThat(AreaFile.read(lockspace).delta(2).leader().ownerGeneration()).isEqualTo(2);
    assertThat(AreaFile.read(lockspace).delta(2).leader().version()).isEqualTo(0x00050000);
    // The host id of one kind may be the other's next time.
    Both.run(() -> theirs.leave(SPACE, 1, lockspace), () -> ours.leave(SPACE, 2, lockspace));
    Both.run(
        () -> theirs.join(SPACE, 2, lockspace, IO_TIMEOUT),
        () -> ours.join(SPACE, 1, lockspace, IO_TIMEOUT));
    assertThat(AreaFile.read(lockspace).delta(2).leader().ownerGeneration()).isEqualTo(3);
  }

  @Test
  void theDeadAreSucceededInTimeAndNotTooEarly() throws Exception {
    LeaseFile their = resource("their");
    LeaseFile our = resource("our");
    SocketHost cHeir = lab.cHost(SID, "c-heir");
    SocketHost ourHeir = lab.ourSocketHost("our-heir");
    Both.run(
        () -> cHeir.join(SPACE, 3, lockspace, IO_TIMEOUT),
        () -> ourHeir.join(SPACE, 4, lockspace, IO_TIMEOUT));
    theirs.acquire(their, false);
    ours.acquire(our, false);
    theirs.daemon().crash();
    ours.daemon().crash();
    double theirLast = AreaFile.read(lockspace).delta(1).leader().timestamp();
    double ourLast = AreaFile.read(lockspace).delta(2).leader().timestamp();
    // How early the other kind takes a lease on a machine that hardly gets on is its own affair.
    Both.run(
        () -> inherits(ourHeir, their, theirLast, HOST_DEAD),
        () -> inherits(cHeir, our, ourLast, 8 * IO_TIMEOUT));
  }

  private static void inherits(SocketHost heir, LeaseFile lease, double last, double earliest)
      throws Exception {
    int code;
    while ((code = acquire(heir, lease, false)) == HELD_BY_LIVE_HOST || Refused.isTooSlow(code)) {
      Thread.sleep(500); // nothing tells when the host's look at the others changes
    }
    assertThat(code).as("%s by %s", lease.name(), heir.name()).isZero();
    assertThat(ProcessCalls.monotonicNanos() / 1e9 - last)
        .as("seconds from the last renewal on disk: %s by %s", lease.name(), heir.name())
        .isBetween(earliest, 2 * HOST_DEAD);
  }
}
