// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * A fault of sanlock that matters in a mixed cluster (docs/internals/safety.md): a daemon that is
 * asked for a lease in the first moment after its join waits only for about the watchdog's time,
 * whatever the owner's io timeout is. Run by name only, because a busy machine may miss that
 * moment.
 */
@NeedsRoot // The daemon of sanlock 5 starts only for root.
@Order(1) // This class mostly waits, and for long, so it begins first.
@Execution(ExecutionMode.CONCURRENT)
class EarlyTakeoverRuns {
  private static final String SPACE = "LS0";
  private static final int IO_TIMEOUT = 2;

  /** The owner may run its guests for 8 io timeouts, which is 200 s. */
  private static final int OWNERS_IO_TIMEOUT = 25;

  private static final Duration OWNERS_TIME = Duration.ofSeconds(8L * OWNERS_IO_TIMEOUT);

  @ParameterizedTest
  @EnumSource(SanlockRelease.class)
  void sanlockTakesALeaseWhoseOwnerMayStillRun(SanlockRelease release) throws Exception {
    Lab.needs(release);
    try (Lab lab = Lab.open()) {
      assertThat(timeUntilTakenBy(lab.cHost(release, "newcomer"), lab)).isLessThan(OWNERS_TIME);
    }
  }

  @Test
  void leaseholdWaitsForTheOwnersTime() throws Exception {
    Programs.needSanlock();
    try (Lab lab = Lab.open()) {
      assertThat(timeUntilTakenBy(lab.ourSocketHost("newcomer"), lab)).isGreaterThan(OWNERS_TIME);
    }
  }

  private static Duration timeUntilTakenBy(SocketHost newcomer, Lab lab) throws Exception {
    Path lockspace = lab.lockspace(SPACE, IO_TIMEOUT);
    LeaseFile lease = new LeaseFile(SPACE, "disk", lab.resource(SPACE, "disk"));
    Process owner =
        lab.ourProcess(
            "owner",
            SPACE,
            "1",
            lockspace.toString(),
            Integer.toString(OWNERS_IO_TIMEOUT),
            lease.name(),
            lease.path().toString());
    long died = System.nanoTime();
    owner.destroyForcibly().waitFor();
    newcomer.join(SPACE, 2, lockspace, IO_TIMEOUT);
    newcomer.acquire(lease, false);
    Duration taken = Duration.ofNanos(System.nanoTime() - died);
    System.out.println("the lease was taken after " + taken.toSeconds() + " s");
    return taken;
  }
}
