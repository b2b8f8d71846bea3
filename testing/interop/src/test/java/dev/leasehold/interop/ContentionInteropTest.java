// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.linux.ffi.ProcessCalls;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.ResourceLock;

/** Two C daemons and two of our engines fight for the same leases; nobody ever meets another. */
@ResourceLock("cpu") // two that use all they can get would starve each other
class ContentionInteropTest {
  private static final int SECONDS = Integer.getInteger("leasehold.contention.seconds", 20);
  private static final int ACQUISITIONS = 200;
  private static final int IO_TIMEOUT = 4;

  private Lab lab;
  private Contest contest;
  private final AtomicBoolean over = new AtomicBoolean();

  @BeforeEach
  void open() throws IOException {
    Programs.needSanlock();
    lab = Lab.open();
    contest = new Contest(lab, SECONDS);
  }

  @AfterEach
  void close() {
    if (lab != null) { // It is null if the test was skipped.
      lab.close();
    }
  }

  @Test
  void criticalSectionsNeverOverlap() throws Exception {
    long seed = System.nanoTime();
    System.out.println("contention, seed " + seed);
    Path lockspace = lab.lockspace(Contest.SPACE, IO_TIMEOUT);
    List<SocketHost> theirs = List.of(lab.cHost("c-one"), lab.cHost("c-two"));
    List<OurHost> ours = List.of(lab.ourHost("our-one"), lab.ourHost("our-two"));
    Both.run(
        () -> theirs.get(0).join(Contest.SPACE, 1, lockspace, IO_TIMEOUT),
        () -> theirs.get(1).join(Contest.SPACE, 2, lockspace, IO_TIMEOUT),
        () -> ours.get(0).join(Contest.SPACE, 3, lockspace, IO_TIMEOUT),
        () -> ours.get(1).join(Contest.SPACE, 4, lockspace, IO_TIMEOUT));

    List<Both.Step> parties = new ArrayList<>();
    for (int i = 0; i < Contest.HOLDERS_PER_HOST; i++) {
      for (SocketHost host : theirs) {
        parties.add(contest.contender(host, seed + parties.size()));
      }
      for (OurHost host : ours) {
        parties.add(
            contender(host.with(lab.process().toHandle()), new Random(seed + parties.size())));
      }
    }
    Versions versions = new Versions();
    Both.run(versions::watch, () -> fight(parties));

    System.out.printf("contention, seed %d: %s%n", seed, contest);
    versions.report();
    contest.check();
  }

  private void fight(List<Both.Step> parties) throws Exception {
    try {
      contest.fight(parties, List.of("c-one", "c-two", "our-one", "our-two"), ACQUISITIONS);
    } finally {
      over.set(true);
    }
  }

  /** Does what {@code contend} of worker.py does. */
  private Both.Step contender(OurHost host, Random random) {
    return () -> {
      List<LeaseFile> leases = contest.leases();
      long stop = ProcessCalls.monotonicNanos() + SECONDS * 1_000_000_000L;
      while (ProcessCalls.monotonicNanos() < stop) {
        LeaseFile lease = leases.get(random.nextInt(leases.size()));
        boolean shared = random.nextDouble() < 0.3;
        AcquireResult result = host.acquire(OurHost.request(lease, shared), AcquireOptions.DEFAULT);
        if (!(result instanceof AcquireResult.Granted granted)) {
          contest.refused(host.name(), 1);
          Thread.sleep(Duration.ofNanos(random.nextInt(4_000_000)));
          continue;
        }
        long begin = ProcessCalls.monotonicNanos();
        Thread.sleep(Duration.ofNanos(Contest.HOLD_MICROS * 1000L));
        long end = ProcessCalls.monotonicNanos();
        contest.held(
            new CriticalSection(
                host.name(), lease.name(), shared, begin, end, granted.leases().getFirst().lver()));
        Refused.codeOf(() -> host.release(lease));
        // The C daemon backs off for up to a second where we try again soon: leave it a chance.
        Thread.sleep(Duration.ofNanos(random.nextInt(12_000_000)));
      }
    };
  }

  /** The versions of the leases on disk while the fight goes on. */
  private final class Versions {
    private final List<LeaseFile> leases = contest.leases();
    private final List<AtomicLong> last = leases.stream().map(l -> new AtomicLong()).toList();
    private final List<String> falls = new ArrayList<>();

    void watch() throws InterruptedException {
      while (!over.get()) {
        for (int i = 0; i < leases.size(); i++) {
          long lver = Contest.leader(leases.get(i)).lver();
          if (lver < last.get(i).getAndSet(lver)) {
            falls.add(leases.get(i).name() + " fell to " + lver);
          }
        }
        Thread.sleep(20); // the period of the samples
      }
    }

    void report() {
      // A slow host that commits another's value may write the leader of a version that is over
      // (docs/spec/algorithms.md 3.5). The dblocks then decide, and no version is given to two
      // owners: that is checked of the grants.
      System.out.println("leaders set back by late writes: " + falls);
    }
  }
}
