// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.Leases;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.holder.Restrictions;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.ha.ports.GuestStarts.Origin;
import dev.leasehold.ha.ports.GuestStarts.Restart;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.lease.Clock;
import dev.leasehold.libvirt.client.GuestWatch;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.leases.DiskLeases;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Starts by a fake libvirt that hangs or refuses, on a fake clock. */
class GuestStarterTest implements Clock {
  private static final String NAME = "slow-starter";
  private static final GuestRecord LOST =
      SampleRecords.of(NAME)
          .with(GuestRecord.Traits.of(SampleRecords.uuid(NAME), NAME, 1, List.of()));
  private static final Duration LEASE_IO = Duration.ofMinutes(7);

  /** No process has this id, so the guest uses no processor time. */
  private static final Processes.ProcessId IDLE = new Processes.ProcessId(Integer.MAX_VALUE, 1);

  @TempDir Path state;
  private Duration elapsed = Duration.ZERO;
  private boolean isDaemonEnding;
  private final List<String> calls = new ArrayList<>();
  private final List<System.Logger.Level> logged = new ArrayList<>();

  @Test
  void theLeaseIoOfTheGuestProlongsItsStart() throws Exception {
    restartDuringLeaseIoOf(NAME);

    assertThat(elapsed).isEqualTo(LEASE_IO.plusMinutes(5));
  }

  @Test
  void theLeaseIoOfAnotherGuestDoesNotProlongTheStart() throws Exception {
    restartDuringLeaseIoOf("other");

    assertThat(elapsed).hasMinutes(5);
  }

  // ---- a start that is given up ----

  /** Without the note, the end of the process would count as a stop on purpose. */
  @Test
  void onlyTheProcessOfTheHangingStartIsKilledAndItIsNotedFirst() throws Exception {
    Processes.ProcessId neighbour = new Processes.ProcessId(IDLE.pid() - 1, 1);

    assertThat(abandon(holder("other", neighbour), holder(NAME, IDLE))).isTrue();

    assertThat(calls).containsExactly("note " + IDLE.pid(), "kill -9 " + IDLE.pid());
  }

  @Test
  void aStartIsNotOverWhileItsKilledProcessExists() throws Exception {
    int stuck = (int) ProcessHandle.current().pid(); // The fake port sends no signal.

    assertThat(abandon(holder(NAME, new Processes.ProcessId(stuck, 1)))).isFalse();

    assertThat(elapsed).hasSeconds(10);
  }

  @Test
  void aDaemonThatEndsLeavesTheStartAlone() throws Exception {
    isDaemonEnding = true;

    assertThat(abandon(holder(NAME, IDLE))).isFalse();

    assertThat(calls).isEmpty();
  }

  private boolean abandon(HolderSnapshot... holders) throws Exception {
    Leases leases =
        proxy(Leases.class, (_, _, _) -> new ResourceSnapshot(List.of(holders), List.of()));
    Processes processes =
        proxy(Processes.class, (_, _, id) -> Optional.of(handleOf((Processes.ProcessId) id[0])));
    return prepare(starter(unused(Libvirt.class), leases, processes))
        .abandon(it -> calls.add("note " + it.pid()));
  }

  private Processes.Handle handleOf(Processes.ProcessId process) {
    return proxy(
        Processes.Handle.class,
        (_, method, signal) ->
            method.getName().equals("signal")
                && calls.add("kill -" + signal[0] + " " + process.pid()));
  }

  // ---- saved memory of a guest whose CD is missing ----

  @Test
  void savedMemoryIsRestoredWithoutTheMissingCdAndThenDiscarded() throws Exception {
    assertThat(autostartWithSavedMemory("")).singleElement().asString().contains("missing.iso");

    assertThat(calls).containsExactly("savedXml", "restore", "discardMemory");
  }

  @Test
  void savedMemoryIsKeptIfItsRestoreFails() {
    assertThatThrownBy(() -> autostartWithSavedMemory("restore"))
        .isInstanceOf(LibvirtException.class);

    assertThat(calls).containsExactly("savedXml", "restore");
  }

  @Test
  void aRestoredGuestCountsAsStartedEvenIfItsSavedMemoryStays() throws Exception {
    assertThat(autostartWithSavedMemory("discardMemory")).hasSize(1);

    assertThat(logged).containsExactly(System.Logger.Level.WARNING);
  }

  @Test
  void aGuestThatARecoveryHasLeftDownIsNotStarted() throws Exception {
    new HeldGuests(state).hold(LOST.uuid(), "its disk is older than its record");

    assertThatThrownBy(() -> autostartWithSavedMemory(""))
        .isInstanceOf(IOException.class)
        .hasMessageContainingAll("its disk is older than its record", "recovery.md")
        .hasMessageNotContaining("virsh start");

    assertThat(calls).isEmpty();
  }

  /** Returns what the guest must do without. libvirt refuses the call of the given name. */
  private List<String> autostartWithSavedMemory(String refused) throws Exception {
    Path memory = Files.createFile(state.resolve(NAME + ".save"));
    String saved =
        """
        <domain><name>%s</name><uuid>%s</uuid><devices><disk type='file' device='cdrom'>
        <source file='%s'/><target dev='sda'/><readonly/></disk></devices></domain>
        """
            .formatted(NAME, LOST.uuid(), state.resolve("missing.iso"));
    Libvirt libvirt =
        proxy(
            Libvirt.class,
            (_, method, arguments) -> {
              calls.add(method.getName());
              if (method.getName().equals(refused)) {
                throw LibvirtException.refused(refused);
              }
              if (method.getName().equals("restore")) {
                assertThat(arguments[0]).isEqualTo(memory);
                assertThat((String) arguments[1]).contains("cdrom").doesNotContain("missing.iso");
              }
              return saved;
            });
    // A name that is an absolute path leads out of libvirt's directory, which only root can write.
    return starter(libvirt, unused(Leases.class), unused(Processes.class))
        .autostart(LOST.uuid(), state.resolve(NAME).toString());
  }

  // ---- the fakes ----

  private void restartDuringLeaseIoOf(String guest) throws Exception {
    Leases leases =
        proxy(
            Leases.class,
            (_, _, _) -> new ResourceSnapshot(List.of(holder(guest, IDLE)), List.of()));
    Libvirt libvirt =
        proxy(
            Libvirt.class,
            (_, _, arguments) -> {
              BooleanSupplier isGivenUp = (BooleanSupplier) arguments[1];
              while (elapsed.toHours() < 1 && !isGivenUp.getAsBoolean()) {
                elapsed = elapsed.plusSeconds(10);
              }
              return null;
            });
    prepare(starter(libvirt, leases, unused(Processes.class))).run(() -> false, () -> false);
  }

  private GuestStarter starter(Libvirt libvirt, Leases leases, Processes processes)
      throws Exception {
    Tasks sleeping =
        proxy(Tasks.class, (_, _, pause) -> elapsed = elapsed.plus((Duration) pause[0]));
    return new GuestStarter(
        ConfigFiles.of(ConfFile.empty("l"), ConfFile.empty("q")).config(),
        proxy(LeaseManager.class, (_, _, _) -> leases),
        new DiskLeases.World(sleeping, processes, this, state),
        libvirt,
        new GuestWatch(libvirt, proxy(GuestWatch.WatchPort.class, (_, _, _) -> bootNanos())),
        state,
        (level, _) -> logged.add(level),
        () -> isDaemonEnding);
  }

  private static Restart prepare(GuestStarter starter) throws IOException {
    byte[] xml =
        "<domain><name>%s</name><uuid>%s</uuid><devices/></domain>"
            .formatted(NAME, LOST.uuid())
            .getBytes(StandardCharsets.UTF_8);
    GuestArchive archive =
        GuestArchive.of(Map.of(GuestArchive.RUNNING, new ByteArrayInputStream(xml)));
    return starter.prepare(
        new RecordWithArchive(LOST, archive), Origin.THIS_HOST, Optional.empty());
  }

  private HolderSnapshot holder(String guest, Processes.ProcessId process) {
    HolderLabel label = HolderLabel.guest(guest, Optional.of(SampleRecords.uuid(guest)));
    boolean commandActive = elapsed.compareTo(LEASE_IO) <= 0;
    return new HolderSnapshot(
        new HolderId(1),
        process,
        Lifetime.PROCESS,
        label,
        Restrictions.NONE,
        Optional.empty(),
        false,
        commandActive,
        0,
        "");
  }

  private static <T> T unused(Class<T> type) {
    return proxy(
        type,
        (_, method, _) -> {
          throw new AssertionError(method);
        });
  }

  private static <T> T proxy(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }

  @Override
  public long monotonicSeconds() {
    return elapsed.toSeconds();
  }

  @Override
  public long bootNanos() {
    return elapsed.toNanos();
  }

  @Override
  public Instant wallTime() {
    return Instant.EPOCH.plus(elapsed);
  }
}
