// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.recorder;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.StoreWatch;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.ports.GuestNotes;
import dev.leasehold.ha.ports.GuestStarts;
import dev.leasehold.ha.ports.LocalDefinitions;
import dev.leasehold.ha.ports.LocalProcesses;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecords;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.lease.Clock;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Which record the ledger keeps when a read of the storage overlaps with a listing. */
class GuestLedgerTest {
  private static final GuestRecord AT_SOURCE = SampleRecords.of("web");
  private static final GuestRecord ARRIVED = SampleRecords.on(2, true, AT_SOURCE);

  private GuestLedger ledger;
  private GuestRecord stored = AT_SOURCE;
  private Runnable duringRead = () -> {};

  @BeforeEach
  void createLedger() throws Exception {
    ledger = new GuestLedger(AT_SOURCE.uuid(), GuestNote.NONE, ports(), () -> {});
  }

  @Test
  void aSlowReadDoesNotBringBackARecordThatWasReplacedMeanwhile() throws IOException {
    assertThat(ledger.takeListed(Optional.of(AT_SOURCE), 0)).isTrue();
    duringRead = () -> assertThat(ledger.takeListed(Optional.of(ARRIVED), 1)).isTrue();

    assertThat(ledger.read()).contains(AT_SOURCE);

    assertThat(ledger.record()).contains(ARRIVED);
  }

  @Test
  void aReadCountsIfAListingHasOnlyRepeatedTheKnownRecord() throws IOException {
    assertThat(ledger.takeListed(Optional.of(AT_SOURCE), 0)).isTrue();
    stored = ARRIVED;
    duringRead = () -> assertThat(ledger.takeListed(Optional.of(AT_SOURCE), 1)).isTrue();

    assertThat(ledger.read()).contains(ARRIVED);

    assertThat(ledger.record()).contains(ARRIVED);
  }

  private Ports ports() throws Exception {
    InvocationHandler unused =
        (_, method, _) -> {
          throw new AssertionError(method);
        };
    InvocationHandler reading =
        (_, _, _) -> {
          duringRead.run();
          return Optional.of(stored);
        };
    Clock clock = proxy(Clock.class, (_, _, _) -> 2L);
    return new Ports(
        new Ports.Settings("m1", "kvm1", "/leases", RestartPolicy.DEFAULT, Duration.ZERO),
        clock,
        proxy(Tasks.class, (_, _, _) -> proxy(Tasks.Signal.class, unused)),
        Runnable::run,
        new StoreWatch(
            proxy(LeaseManager.class, unused),
            clock,
            ConfigFiles.of(ConfFile.empty("l"), ConfFile.empty("q")).config().store(),
            10),
        proxy(GuestRecords.class, reading),
        new GuestNotes(proxy(Records.class, unused), proxy(Records.class, unused)),
        proxy(LocalProcesses.class, unused),
        proxy(LocalDefinitions.class, unused),
        proxy(GuestStarts.class, unused),
        Optional.empty(),
        proxy(Ports.DaemonPort.class, unused));
  }

  private static <T> T proxy(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }
}
