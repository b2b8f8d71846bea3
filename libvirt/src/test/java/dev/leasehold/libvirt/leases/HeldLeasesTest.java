// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.Leases;
import dev.leasehold.engine.Lockspaces;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.outage.Respite;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.UUID;
import org.junit.jupiter.api.Test;

/** Whether a holder counts if the engine does not say that its host is alive or dead. */
class HeldLeasesTest {
  private static final ResourceLocation LEASE =
      ResourceLocation.of(ResourceId.of("LS", "a"), DiskLocation.of("/leases/a"));
  private static final LeaseHolder HOLDER =
      new LeaseHolder(
          2,
          5,
          Optional.empty(),
          /* alive= */ Optional.empty(),
          false,
          HoldMode.EXCLUSIVE,
          OptionalInt.empty(),
          Optional.empty(),
          Optional.empty(),
          Optional.empty(),
          Optional.empty(),
          false);

  @Test
  void aHolderCountsUntilItsHostHasJoinedAgain() throws LeaseFailure {
    assertThat(holders((_, _, _) -> List.of(host(2, 5), host(3, 6)))).containsExactly(HOLDER);
    assertThat(holders((_, _, _) -> List.of(host(2, 4)))).containsExactly(HOLDER);
    assertThat(holders((_, _, _) -> List.of(host(2, 6)))).isEmpty();
  }

  @Test
  void aHolderCountsIfTheHostsOfItsLockspaceAreUnknown() throws LeaseFailure {
    InvocationHandler failing =
        (_, _, _) -> {
          throw new LeaseException(ErrorCode.EIO, "not joined");
        };

    assertThat(holders(failing)).containsExactly(HOLDER);
  }

  private static HostView host(long id, long generation) {
    return new HostView(
        id,
        id,
        generation,
        Name.of("kvm" + id),
        1,
        10,
        0,
        0,
        0,
        0,
        HostState.LIVE,
        false,
        false,
        60,
        Respite.NONE);
  }

  private static List<LeaseHolder> holders(InvocationHandler hostStatus) throws LeaseFailure {
    Map<String, Object> parts =
        Map.of(
            "leases",
            proxy(Leases.class, (_, _, _) -> List.of(HOLDER)),
            "lockspaces",
            proxy(Lockspaces.class, hostStatus));
    LeaseManager manager = proxy(LeaseManager.class, (_, method, _) -> parts.get(method.getName()));
    DiskLeases.World world =
        new DiskLeases.World(
            unused(Tasks.class), unused(Processes.class), unused(Clock.class), Path.of("/unused"));
    return new HeldLeases(
            manager, world, new Guest(new UUID(1, 1), "web", 42), new HolderId(1), (_, _) -> {})
        .holdersOf(LEASE);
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
}
