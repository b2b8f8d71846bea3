// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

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
import dev.leasehold.ha.control.GuestStarts.Origin;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.lease.Clock;
import dev.leasehold.libvirt.client.GuestWatch;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.leases.DiskLeases;
import java.io.ByteArrayInputStream;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A restart that libvirt never answers, on a fake clock. */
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

  private void restartDuringLeaseIoOf(String guest) throws Exception {
    Leases leases =
        proxy(Leases.class, (_, _, _) -> new ResourceSnapshot(List.of(holder(guest)), List.of()));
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
    GuestStarter starter =
        new GuestStarter(
            ConfigFiles.of(ConfFile.empty("l"), ConfFile.empty("q")).config(),
            proxy(LeaseManager.class, (_, _, _) -> leases),
            new DiskLeases.World(unused(Tasks.class), unused(Processes.class), this, state),
            libvirt,
            new GuestWatch(libvirt, proxy(GuestWatch.WatchPort.class, (_, _, _) -> bootNanos())),
            state,
            (_, _) -> {},
            () -> false);
    byte[] xml =
        "<domain><name>%s</name><uuid>%s</uuid><devices/></domain>"
            .formatted(NAME, LOST.uuid())
            .getBytes(StandardCharsets.UTF_8);
    GuestArchive archive =
        GuestArchive.of(Map.of(GuestArchive.RUNNING, new ByteArrayInputStream(xml)));
    starter
        .prepare(new RecordWithArchive(LOST, archive), Origin.THIS_HOST, Optional.empty())
        .run(() -> false);
  }

  private HolderSnapshot holder(String guest) {
    HolderLabel label = HolderLabel.guest(guest, Optional.of(SampleRecords.uuid(guest)));
    boolean commandActive = elapsed.compareTo(LEASE_IO) <= 0;
    return new HolderSnapshot(
        new HolderId(1),
        IDLE,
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
