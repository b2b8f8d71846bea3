// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.shutdown;

import static dev.leasehold.daemon.systemd.ServiceJob.LAST_OF_SHUTDOWN;
import static dev.leasehold.daemon.systemd.ServiceJob.SHUTDOWN;
import static dev.leasehold.daemon.systemd.ServiceJob.STOP;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.console.HostPorts;
import dev.leasehold.daemon.systemd.ServiceJob;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.holder.Restrictions;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.engine.resource.ResourceState;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.Name;
import java.io.BufferedReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Real processes get the signals; the time and the jobs of systemd are passed in. */
class HostShutdownTest {
  private static final int GRACE = 40;
  private static final int KILLED = 128 + Restrictions.SIGKILL;

  private final List<String> log = new ArrayList<>();
  private final HostShutdown shutdown =
      new HostShutdown(
          HostPorts.processes(), Duration.ofSeconds(GRACE), HostShutdown.LIMIT, log::add);

  private boolean ends(ServiceJob job, ResourceSnapshot resources, int second) {
    return shutdown.poll(job, resources, Duration.ofSeconds(second).toNanos());
  }

  private static LeaseSnapshot lease(ResourceState state, List<LeaseSnapshot.Share> shares) {
    return new LeaseSnapshot(
        new ResourceLocation(
            new ResourceId(Name.of("space"), Name.of("disk")),
            List.of(new DiskLocation("/leases/disk", 0))),
        state,
        HoldMode.EXCLUSIVE,
        new Member(1, 1),
        Optional.empty(),
        Optional.empty(),
        Optional.empty(),
        Optional.empty(),
        shares);
  }

  private static ResourceSnapshot withoutHolder(ResourceState state) {
    return new ResourceSnapshot(List.of(), List.of(lease(state, List.of())));
  }

  private static ResourceSnapshot heldBy(Process guest) {
    int pid = (int) guest.pid();
    try (Processes.Handle process = HostPorts.processes().find(pid).orElseThrow()) {
      HolderSnapshot holder =
          new HolderSnapshot(
              new HolderId(1),
              process.id(),
              Lifetime.CONNECTION,
              HolderLabel.guest("web1", Optional.empty()),
              new Restrictions(false, false, false),
              Optional.empty(),
              false,
              false,
              0,
              "");
      LeaseSnapshot.Share share = new LeaseSnapshot.Share(holder.id(), pid, 0, false);
      return new ResourceSnapshot(
          List.of(holder), List.of(lease(ResourceState.HELD, List.of(share))));
    }
  }

  @Test
  void aGuestIsEndedOnlyWhenNothingElseWouldEndItAndTheDaemonOutlivesIt() throws Exception {
    String stubborn = "trap 'echo TERM' TERM; echo ready; read -r line; read -r line";
    Process guest = new ProcessBuilder("sh", "-c", stubborn).start();
    try (BufferedReader said = guest.inputReader()) {
      assertThat(said.readLine()).isEqualTo("ready");
      ResourceSnapshot held = heldBy(guest);
      for (ServiceJob job : List.of(STOP, STOP, SHUTDOWN, SHUTDOWN, LAST_OF_SHUTDOWN, SHUTDOWN)) {
        assertThat(ends(job, held, 0)).isFalse();
      }
      assertThat(ends(LAST_OF_SHUTDOWN, held, 1000)).isFalse();
      assertThat(log).isEmpty();

      assertThat(ends(LAST_OF_SHUTDOWN, held, 1001)).isFalse();
      assertThat(said.readLine()).isEqualTo("TERM");
      assertThat(ends(LAST_OF_SHUTDOWN, held, 1000 + GRACE)).isFalse();
      assertThat(log).singleElement().asString().endsWith("guest web1 still runs: sending SIGTERM");

      assertThat(ends(LAST_OF_SHUTDOWN, held, 1001 + GRACE)).isFalse();
      assertThat(guest.waitFor()).isEqualTo(KILLED);
    } finally {
      guest.destroyForcibly();
    }
  }

  @Test
  void aReleaseIsWaitedForButNotForEver() {
    ResourceSnapshot releasing = withoutHolder(ResourceState.RELEASING);
    assertThat(ends(LAST_OF_SHUTDOWN, releasing, 0)).isFalse();
    assertThat(ends(LAST_OF_SHUTDOWN, releasing, 1)).isFalse();
    assertThat(ends(LAST_OF_SHUTDOWN, releasing, 100)).isFalse();
    assertThat(ends(LAST_OF_SHUTDOWN, releasing, 1000)).isTrue();
  }

  @Test
  void persistentLeasesDoNotDelayTheShutdown() {
    ResourceSnapshot orphan = withoutHolder(ResourceState.ORPHAN);
    assertThat(ends(SHUTDOWN, orphan, 0)).isFalse();
    assertThat(ends(LAST_OF_SHUTDOWN, orphan, 1)).isFalse();
    assertThat(ends(LAST_OF_SHUTDOWN, orphan, 2)).isTrue();
  }
}
