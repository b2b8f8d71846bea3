// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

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
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecords;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.Leftovers;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.ha.recorder.GuestLedger;
import dev.leasehold.ha.rules.GuestView;
import dev.leasehold.lease.Clock;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.leases.Guest;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** The guest has moved from this host, kvm1, to kvm2, and libvirt refuses to undefine it here. */
class LeftoverRemovalTest {
  private static final Definition.Local LEFT =
      new Definition.Local("web", "<domain/>", List.of(), SampleRecords.THEN, false);
  private static final GuestRecord MOVED =
      SampleRecords.of("web")
          .fetchedBy("m2", "kvm2", LEFT, Home.PRESENT_HOST)
          .with(Leftovers.NONE.with("m1", LEFT.written()));

  private final List<Object> logged = new ArrayList<>();
  private Duration elapsed = Duration.ZERO;
  private boolean refuses = true;
  private int attempts;

  @Test
  void aRefusedRemovalIsRepeatedEachMinuteAndLoggedOnce() throws Exception {
    LeftoverRemoval removal = removal();
    removal.removeRecorded();
    elapsed = Duration.ofSeconds(59);
    removal.removeRecorded();
    assertThat(attempts).isEqualTo(1);

    elapsed = Duration.ofSeconds(60);
    removal.removeRecorded();
    assertThat(attempts).isEqualTo(2);
    assertThat(removal.pending(true)).isEqualTo(GuestView.Leftover.RECORDED);
    assertThat(logged).containsExactly(System.Logger.Level.WARNING);

    refuses = false;
    elapsed = Duration.ofSeconds(120);
    removal.removeRecorded();
    assertThat(removal.pending(false)).isEqualTo(GuestView.Leftover.NONE);
  }

  @Test
  void theGuestMayReturnAfterARefusedRemoval() throws Exception {
    LeftoverRemoval removal = removal();
    removal.removeRecorded();
    assertThat(attempts).isEqualTo(1);

    removal.admit(new Guest(MOVED.uuid(), "web", 42));
  }

  private LeftoverRemoval removal() throws Exception {
    GuestStarts libvirt =
        proxy(
            GuestStarts.class,
            (_, _, _) -> {
              attempts++;
              if (refuses) {
                throw LibvirtException.refused("read-only file system");
              }
              return null;
            });
    InvocationHandler unused =
        (_, method, _) -> {
          throw new AssertionError(method);
        };
    Clock clock = proxy(Clock.class, (_, _, _) -> elapsed.toNanos());
    Ports ports =
        new Ports(
            new Ports.Settings("m1", "kvm1", "/leases", RestartPolicy.DEFAULT, Duration.ZERO),
            clock,
            proxy(Tasks.class, (_, _, _) -> proxy(Tasks.Signal.class, unused)),
            Runnable::run,
            new StoreWatch(
                proxy(LeaseManager.class, unused),
                clock,
                ConfigFiles.of(ConfFile.empty("l"), ConfFile.empty("q")).config().store(),
                10),
            proxy(GuestRecords.class, (_, _, _) -> Optional.of(MOVED)),
            new GuestNotes(proxy(Records.class, unused), proxy(Records.class, unused)),
            proxy(LocalProcesses.class, (_, _, _) -> false),
            proxy(LocalDefinitions.class, (_, _, _) -> Optional.of(LEFT)),
            libvirt,
            Optional.empty(),
            proxy(Ports.DaemonPort.class, (_, _, levelAndLine) -> logged.add(levelAndLine[0])));
    return new LeftoverRemoval(
        ports, new GuestLedger(MOVED.uuid(), GuestNote.NONE, ports, () -> {}));
  }

  private static <T> T proxy(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }
}
