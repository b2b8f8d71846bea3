// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.resource.fake.Fault;
import dev.leasehold.engine.resource.fake.Op;
import dev.leasehold.engine.spi.KillPhase;
import dev.leasehold.engine.spi.LateWriter;
import dev.leasehold.ondisk.LeaseException;
import org.junit.jupiter.api.Test;

/** A lockspace file that is removed or replaced under its members. */
class NamedFileTest {
  private static final int N = 5;
  private static final int ESTALE = 116;

  private static boolean isProbe(Op op) {
    return op.kind() == Op.Kind.LEADS_TO;
  }

  private static TestHost member(Lab lab) throws LeaseException {
    TestHost host = lab.host("a");
    host.join(1, N);
    host.holders.inUse = true;
    return host;
  }

  @Test
  void anotherFileIsFoundBeforeAnybodyCanJoinThere() {
    Lab.run(
        lab -> {
          TestHost host = member(lab);
          lab.sleep(20);
          assertThat(host.membership().dead()).isFalse();
          lab.storage.create(Lab.PATH, Lab.area(Lab.NAME, N));
          TestHost other = lab.host("b");
          other.join(2, N);
          assertThat(host.heard("lost REPLACED")).hasSize(1);
          assertThat(host.holders.steps(KillPhase.GRACEFUL)).isEmpty();
          assertThat(host.holders.steps(KillPhase.KILL)).isNotEmpty();
        });
  }

  @Test
  void whileThereIsNoneTheHoldersLiveOn() {
    Lab.run(
        lab -> {
          TestHost host = member(lab);
          byte[] copy = lab.storage.content(Lab.PATH).clone();
          lab.storage.remove(Lab.PATH);
          lab.sleep(100);
          assertThat(host.membership().dead()).isFalse();
          assertThat(host.heard("failed ENOENT")).hasSize(1);
          // A copy is another file, and nobody renews there.
          lab.storage.create(Lab.PATH, copy);
          lab.sleep(3);
          assertThat(host.membership().dead()).isTrue();
        });
  }

  @Test
  void inDoubtItIsLostOnlyIfItWasRemoved() {
    Lab.run(
        lab -> {
          TestHost host = member(lab);
          lab.storage.always(NamedFileTest::isProbe, new Fault.Fail(5));
          lab.sleep(100);
          assertThat(host.membership().dead()).isFalse();
          lab.storage.heal();
          lab.storage.remove(Lab.PATH);
          lab.sleep(N + 2);
          assertThat(host.membership().dead()).isFalse();
          lab.storage.always(NamedFileTest::isProbe, new Fault.Fail(5));
          lab.sleep(3);
          lab.storage.heal();
          lab.sleep(2 * N);
          assertThat(host.membership().dead()).as("only for a moment").isFalse();
          lab.storage.always(NamedFileTest::isProbe, new Fault.Fail(5));
          lab.sleep(N + 3);
          assertThat(host.membership().dead()).isTrue();
        });
  }

  /** Renewals go on in the old file, and nobody who takes the leases by the new one sees them. */
  @Test
  void whenItWasReplacedTheWatchdogIsNotFedAnyMore() {
    Lab.run(
        lab -> {
          TestHost host = member(lab);
          lab.storage.create(Lab.PATH, Lab.area(Lab.NAME, N));
          lab.sleep(N + 1);
          assertThat(host.membership().dead()).isTrue();
          int armed = host.watchdog.log.size();
          int renewed = host.heard("renewed").size();
          host.holders.lateWriters.add(new LateWriter(7, "process 7", "nas:/images"));
          lab.sleep(10 * N);
          assertThat(host.heard("renewed")).hasSizeGreaterThan(renewed);
          assertThat(host.watchdog.log).hasSize(armed);
          assertThat(host.heard("may land")).hasSize(1);
        });
  }

  @Test
  void aStaleHandleIsNoProofWhereTheNameStillHasOurRecord() {
    Lab.run(
        lab -> {
          TestHost host = member(lab);
          lab.storage.always(NamedFileTest::isProbe, new Fault.Fail(ESTALE));
          lab.sleep(100);
          assertThat(host.membership().dead()).isFalse();
          lab.storage.create(Lab.PATH, Lab.area(Lab.NAME, N));
          lab.sleep(N + 1);
          assertThat(host.membership().dead()).isTrue();
        });
  }
}
