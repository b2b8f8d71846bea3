// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import static dev.leasehold.interop.SanlockRelease.INSTALLED;
import static dev.leasehold.interop.SanlockRelease.SID;
import static dev.leasehold.interop.SanlockRelease.TRIXIE;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.ResourceLock;

/**
 * Daemons of every sanlock that is in use, and ours, fight for the same leases in each format that
 * they can share (docs/spec/sanlock-5.md 1); nobody ever meets another.
 */
@NeedsRoot // The daemon of sanlock 5 starts only for root.
@ResourceLock("cpu") // as in SocketContentionTest
@Slow
class MixedVersionsTest {
  private static final int SECONDS = Integer.getInteger("leasehold.versions.seconds", 10);
  private static final int IO_TIMEOUT = 4;

  private Lab lab;

  @BeforeEach
  void open() {
    Lab.needs(TRIXIE, SID);
    lab = Lab.open();
  }

  @AfterEach
  void close() {
    if (lab != null) { // It is null if the test was skipped.
      lab.close();
    }
  }

  @Test
  void allVersionsShareTheOldFormat() throws Exception {
    SocketHost three = lab.cHost(INSTALLED, "c-385");
    SocketHost later = lab.cHost(TRIXIE, "c-395");
    SocketHost five = lab.cHost(SID, "c-5");
    fight(INSTALLED, 0x00030004, 0x00060004, three, later, five, lab.ourSocketHost("ours"));
  }

  @Test
  void fiveAndOursShareTheNewFormat() throws Exception {
    SocketHost one = lab.cHost(SID, "c-5-one");
    SocketHost two = lab.cHost(SID, "c-5-two");
    SocketHost ours = lab.ourSocketHost("our-one");
    fight(SID, 0x00050000, 0x00070000, one, two, ours, lab.ourSocketHost("our-two"));
  }

  @Test
  void fiveAndOursShareLeasesThatAreComparedAndWritten() throws Exception {
    ScsiDisks disks = lab.scsiDisks();
    SocketHost one = lab.scsiHost(disks, Optional.of(SID), "c-5-one");
    SocketHost two = lab.scsiHost(disks, Optional.of(SID), "c-5-two");
    SocketHost ours = lab.scsiHost(disks, Optional.empty(), "our-one");
    SocketHost our = lab.scsiHost(disks, Optional.empty(), "our-two");
    Contest contest = new Contest(lab, SECONDS, SID);
    Path lockspace = lab.lockspace(SID, Contest.SPACE, IO_TIMEOUT);
    AreaFile.swaps(lockspace);
    for (LeaseFile lease : contest.leases()) {
      AreaFile.swaps(lease.path());
    }
    fight(contest, lockspace, 0x00050000, 0x00070000, one, two, ours, our);
    for (LeaseFile lease : contest.leases()) {
      // No host has run a ballot.
      assertThat(AreaFile.read(lease.path()).leader().flags() & 0x8).isEqualTo(0x8);
      for (int hostId = 1; hostId <= 4; hostId++) {
        assertThat(AreaFile.read(lease.path()).host(hostId).dblock().isUnused()).isTrue();
      }
    }
  }

  private void fight(SanlockRelease format, int delta, int paxos, SocketHost... hosts)
      throws Exception {
    Contest contest = new Contest(lab, SECONDS, format);
    fight(contest, lab.lockspace(format, Contest.SPACE, IO_TIMEOUT), delta, paxos, hosts);
  }

  private void fight(Contest contest, Path lockspace, int delta, int paxos, SocketHost... hosts)
      throws Exception {
    List<Both.Step> joins = new ArrayList<>();
    for (SocketHost host : hosts) {
      int hostId = joins.size() + 1;
      joins.add(() -> host.join(Contest.SPACE, hostId, lockspace, IO_TIMEOUT));
    }
    Both.run(joins);
    long seed = System.nanoTime();
    List<Both.Step> parties = new ArrayList<>();
    for (SocketHost host : hosts) {
      parties.add(contest.contender(host, seed + parties.size()));
    }
    contest.fight(parties, List.of(hosts).stream().map(SocketHost::name).toList());

    System.out.printf("seed %d: %s%n", seed, contest);
    contest.check();
    // Whoever wrote last has kept the version that was there.
    for (int hostId = 1; hostId <= hosts.length; hostId++) {
      assertThat(AreaFile.read(lockspace).delta(hostId).leader().version()).isEqualTo(delta);
    }
    for (LeaseFile lease : contest.leases()) {
      assertThat(Contest.leader(lease).version()).isEqualTo(paxos);
    }
  }
}
