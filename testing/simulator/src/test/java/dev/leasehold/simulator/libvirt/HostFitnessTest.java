// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.ha.host.HostFitness;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** When a libvirt that asks for no leases makes its host unfit. */
class HostFitnessTest {
  private final WatchedHost host = new WatchedHost();
  private Optional<Problem> unasked =
      Optional.of(Topic.LIBVIRT.unsafe("no lock_manager", "run setup"));
  private final HostFitness fitness = new HostFitness(() -> unasked, host.watch(), host::nanos);

  @Test
  void theHostIsUnfitUntilLibvirtIsConfigured() {
    fitness.update(() -> false, () -> false);
    assertThat(fitness.obstacle()).isPresent();

    unasked = Optional.empty();
    host.pass(4);
    fitness.update(() -> false, () -> false);
    assertThat(fitness.obstacle()).isEmpty();
  }
}
