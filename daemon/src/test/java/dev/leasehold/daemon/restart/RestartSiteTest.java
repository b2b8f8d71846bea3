// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.restart;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.Lockspaces;
import dev.leasehold.engine.outage.Respite;
import dev.leasehold.ondisk.Name;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;

class RestartSiteTest {
  private static final long NOW = 100;
  private static final StoreAddress STORE = new StoreAddress("/leases");

  /** A lockspace that was resumed, and whose lease was renewed a moment ago. */
  private static final LockspaceView RESUMED =
      new LockspaceView(
          LockspaceSpec.of(LeaseholdConfig.LOCKSPACE, 1, STORE.lockspacePath()),
          LockspaceState.JOINED,
          1,
          10,
          Optional.empty(),
          false,
          false,
          false,
          false,
          false,
          Optional.empty(),
          NOW,
          NOW,
          Optional.empty(),
          0,
          0,
          Duration.ofSeconds(80),
          false,
          Optional.empty(),
          OptionalLong.empty(),
          false);

  private static final HostView OWN =
      new HostView(
          1,
          1,
          1,
          Name.of("kvm1"),
          NOW,
          10,
          NOW,
          NOW,
          NOW,
          0,
          HostState.LIVE,
          false,
          false,
          60,
          Respite.NONE);

  private static Lockspaces showing(List<HostView> hosts) {
    return (Lockspaces)
        Proxy.newProxyInstance(
            Lockspaces.class.getClassLoader(),
            new Class<?>[] {Lockspaces.class},
            (_, method, _) -> method.getName().equals("all") ? List.of(RESUMED) : hosts);
  }

  /** Without the heartbeats, the daemon could raise its watchdog timeout beside sanlock. */
  @Test
  void aRestartWaitsForTheFirstReadOfTheHeartbeats() {
    assertThat(RestartSite.unsettledLockspace(showing(List.of()), NOW))
        .contains("this host has not read the heartbeats in /leases yet");
    assertThat(RestartSite.unsettledLockspace(showing(List.of(OWN)), NOW)).isEmpty();
  }
}
