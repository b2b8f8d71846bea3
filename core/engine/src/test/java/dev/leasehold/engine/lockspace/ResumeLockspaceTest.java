// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import static dev.leasehold.engine.lockspace.TestHost.codeOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.fake.Fault;
import dev.leasehold.engine.resource.fake.Op;
import dev.leasehold.engine.spi.KillPhase;
import dev.leasehold.lease.DeltaHold;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Name;
import java.util.List;
import org.junit.jupiter.api.Test;

/**
 * A program that goes on with a host lease is one whose last renewal is older
 * (docs/internals/design.md). N = 1, g = 5.
 */
class ResumeLockspaceTest {
  /** A program of host "a" has just renewed, and ended. */
  private static DeltaHold renewal(Lab lab, TestHost host) {
    long now = host.clock.monotonicSeconds();
    lab.overwrite(1, free -> free.deltaAcquired(1, Name.ofOwner("a"), now, 1));
    return new DeltaHold(
        new Member(1, lab.record(1).ownerGeneration()), now, host.clock.bootNanos());
  }

  private static JoinOptions from(DeltaHold noted) {
    return JoinOptions.DEFAULT
        .withIoTimeout(1)
        .resumingFrom(
            new JoinOptions.Former(
                new ProcessId(7, 7),
                new Resumption.Joined(
                    Lab.spec(1), JoinOptions.DEFAULT, noted, false, false, false)));
  }

  private static void assertStopped(TestHost host, DeltaHold noted) {
    double success = noted.bootNanos() / 1e9;
    assertThat(host.heard("lost EXPIRED").getFirst().at()).isCloseTo(success + 8, within(0.01));
    assertThat(host.holders.steps(KillPhase.GRACEFUL).getFirst().at())
        .isCloseTo(success + 8, within(0.01));
    assertThat(host.holders.steps(KillPhase.KILL).getFirst().at())
        .isCloseTo(success + 13, within(0.21));
    assertThat(host.watchdog.log).doesNotContain("clear");
    host.holders.inUse = false;
    host.lab.sleep(0.3);
    assertThat(host.watchdog.log).contains("clear");
  }

  @Test
  void whoeverCannotRenewAfterARestartStopsItsHoldersAsOneThatRanOn() {
    Lab.run(lab -> {
      lab.sleep(100);
      TestHost host = lab.host("a", 5);
      host.holders.inUse = true;
      DeltaHold noted = renewal(lab, host);
      lab.sleep(4);
      lab.storage.always(Lab.writes("a"), Fault.VANISH);
      lab.time.start("join", () -> codeOf(() -> host.join(1, from(noted))));
      lab.sleep(20);
      assertStopped(host, noted);
    });
  }

  /** Each call that hangs takes only what is left of the time. */
  @Test
  void whoeverCannotEvenReadDoesSo() {
    for (Op.Kind kind : List.of(Op.Kind.OPEN, Op.Kind.READ)) {
      Lab.run(lab -> {
        lab.sleep(100);
        TestHost host = lab.host("a", 5);
        host.holders.inUse = true;
        DeltaHold noted = renewal(lab, host);
        lab.sleep(3.3);
        lab.storage.always(op -> op.kind() == kind, Fault.VANISH);
        lab.time.start("join", () -> codeOf(() -> host.join(1, from(noted))));
        lab.sleep(20);
        assertStopped(host, noted);
        lab.storage.heal();
        lab.storage.unhang();
        lab.sleep(1);
        assertThat(host.lockspaces.all()).isEmpty();
        long start = lab.time.bootNanos();
        assertThat(host.join(1, 1).generation()).isEqualTo(noted.member().generation() + 1);
        assertThat(lab.since(start)).as("it knows its own record").isLessThan(12);
      });
    }
  }

  @Test
  void orphansKeepTheWatchdogOfALostLockspaceArmed() {
    Lab.run(lab -> {
      lab.sleep(100);
      TestHost host = lab.host("a", 5);
      host.holders.orphans = true;
      Resumption.Joined lost =
          new Resumption.Joined(
              Lab.spec(1),
              JoinOptions.DEFAULT,
              renewal(lab, host),
              /* lost= */ true,
              /* used= */ false,
              /* usedByOrphans= */ true);
      JoinOptions options =
          JoinOptions.DEFAULT
              .withIoTimeout(1)
              .resumingFrom(new JoinOptions.Former(new ProcessId(7, 7), lost));
      lab.time.start("join", () -> codeOf(() -> host.join(1, options)));
      lab.sleep(20);
      assertThat(host.watchdog.log).doesNotContain("clear");
      host.holders.orphans = false;
      lab.sleep(0.3);
      assertThat(host.watchdog.log).contains("clear");
    });
  }

  @Test
  void renewsAtOnceAndKeepsItsGeneration() {
    Lab.run(lab -> {
      lab.sleep(100);
      TestHost host = lab.host("a", 5);
      DeltaHold noted = renewal(lab, host);
      lab.sleep(1.5);
      assertThat(host.join(1, from(noted)).generation()).isEqualTo(noted.member().generation());
      lab.sleep(0.1);
      assertThat(host.heard("renewed")).hasSize(1);
      assertThat(lab.record(1).timestamp()).isEqualTo(noted.timestamp() + 1);
    });
  }

  /** The journal was full: the disk knows better. */
  @Test
  void aYoungRecordCountsHoweverOldTheNoteIs() {
    Lab.run(lab -> {
      lab.sleep(100);
      TestHost host = lab.host("a", 5);
      DeltaHold noted = renewal(lab, host);
      lab.sleep(200);
      DeltaHold last = renewal(lab, host);
      lab.overwrite(
          1, record -> record.toBuilder().ownerGeneration(noted.member().generation()).build());
      lab.sleep(2);
      assertThat(host.join(1, from(noted)).generation()).isEqualTo(noted.member().generation());
      lab.sleep(0.1);
      assertThat(lab.record(1).timestamp()).isEqualTo(last.timestamp() + 2);
      assertThat(host.heard("lost")).isEmpty();
    });
  }

  @Test
  void holdersOfALeaseThatRanOutLongAgoAreKilledAtOnceAndNothingIsRenewed() {
    Lab.run(lab -> {
      lab.sleep(100);
      TestHost host = lab.host("a", 5);
      host.holders.inUse = true;
      DeltaHold noted = renewal(lab, host);
      lab.sleep(200);
      assertThat(host.join(1, from(noted)).dead()).isTrue();
      lab.sleep(0.1);
      assertThat(host.holders.steps(KillPhase.KILL)).isNotEmpty();
      assertThat(host.holders.steps(KillPhase.GRACEFUL)).isEmpty();
      assertThat(lab.record(1).timestamp()).isEqualTo(noted.timestamp());
      assertThat(codeOf(() -> host.join(1, 1))).isNotEqualTo(ErrorCode.OK);
    });
  }

  /** Another host has our host id: whoever has leases by it may not be alone with his disk. */
  @Test
  void holdersAreKilledAtOnceIfTheRecordIsNotOurs() {
    Lab.run(lab -> {
      lab.sleep(100);
      TestHost host = lab.host("a", 5);
      host.holders.inUse = true;
      DeltaHold noted = renewal(lab, host);
      lab.overwrite(1, record -> record.deltaAcquired(1, Name.ofOwner("b"), 1, 1));
      lab.sleep(2);
      assertThat(host.join(1, from(noted)).dead()).isTrue();
      lab.sleep(0.1);
      assertThat(host.heard("lost CORRUPT")).hasSize(1);
      assertThat(host.holders.steps(KillPhase.KILL)).isNotEmpty();
    });
  }

  /** Joined anew, it would have a new generation, and its leases were free for everybody. */
  @Test
  void nobodyElseJoinsWhatIsToBeResumed() {
    Lab.run(lab -> {
      lab.sleep(100);
      TestHost host = lab.host("a", 5);
      host.table.expect(List.of(Lab.NAME));
      assertThat(codeOf(() -> host.join(1, 1))).isEqualTo(ErrorCode.EINPROGRESS);
      assertThat(host.join(1, from(renewal(lab, host))).dead()).isFalse();
    });
  }
}
