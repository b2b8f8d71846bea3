// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.resource.fake.Fault;
import dev.leasehold.engine.resource.fake.Op;
import dev.leasehold.engine.spi.KillPhase;
import dev.leasehold.engine.spi.LateWriter;
import dev.leasehold.ondisk.LeaseException;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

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
    Lab.run(lab -> {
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
    Lab.run(lab -> {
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
    Lab.run(lab -> {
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
    Lab.run(lab -> {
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

  /** Two hosts that promise each other, and have seen that the lockspace file is missing. */
  private static TestHost inEmptyDirectory(WitnessLab site, int seconds) throws LeaseException {
    TestHost host = site.member("a", 1, N);
    TestHost _ = site.member("b", 2, N);
    site.lab.sleep(7 * N);
    site.lab.storage.remove(Lab.PATH);
    site.lab.sleep(seconds);
    assertThat(host.membership().file().missing()).isTrue();
    return host;
  }

  /** The errors are EIO, EACCES and ESTALE; 0 stands for a server that hangs. */
  @ParameterizedTest
  @CsvSource({"7, 0", "7, 5", "7, 13", "7, 116", "11, 0", "15, 5", "300, 0"})
  void anOutageAfterAnEmptyDirectoryIsSurvivedWhileAllPromise(int emptySeconds, int errno) {
    WitnessLab.run(site -> {
      TestHost host = inEmptyDirectory(site, emptySeconds);
      site.lab.storage.always(_ -> true, errno == 0 ? Fault.HANG : new Fault.Fail(errno));
      site.lab.sleep(200);
      assertThat(host.heard("lost")).isEmpty();

      site.withoutKey.add("b");
      site.lab.sleep(4 * N);
      assertThat(host.heard("lost REPLACED")).hasSize(1);
    });
  }

  @Test
  void aNewFileAfterSuchAnOutageStopsTheHolders() {
    WitnessLab.run(site -> {
      TestHost host = inEmptyDirectory(site, 7);
      site.away.addAll(List.of("a", "b"));
      site.lab.sleep(100);
      site.lab.storage.create(Lab.PATH, Lab.area(Lab.NAME, N));
      site.away.remove("b");
      site.lab.sleep(4 * N);
      assertThat(host.heard("lost REPLACED")).as("only its witness can see the file").hasSize(1);
    });
  }

  /** The guests can still write, and the storage may show a new file to other hosts. */
  @Test
  void promisesDoNotExcuseAnUnreadablePathWhileRenewalsSucceed() {
    WitnessLab.run(site -> {
      TestHost host = inEmptyDirectory(site, 7);
      site.lab.storage.always(op -> isProbe(op) && op.host().equals("a"), new Fault.Fail(13));
      site.lab.sleep(4 * N + 3);
      assertThat(host.heard("lost REPLACED")).hasSize(1);
    });
  }

  @Test
  void aStaleHandleIsNoProofWhereTheNameStillHasOurRecord() {
    Lab.run(lab -> {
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
