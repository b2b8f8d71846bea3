// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.ha.host.HostFitness;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** When a libvirt that asks for no leases makes its host unfit, and when that is an event. */
class HostFitnessTest {
  private final WatchedHost host = new WatchedHost();
  private Optional<Problem> unasked =
      Optional.of(Topic.LIBVIRT.unsafe("no lock_manager", "run setup"));
  private final HostFitness fitness = new HostFitness(() -> unasked, host.watch(), host::nanos);

  private int eventsWithin(int seconds) {
    int events = 0;
    for (int second = 0; second < seconds; second++) {
      host.pass(1);
      events += fitness.update(() -> false, () -> false) ? 1 : 0;
    }
    return events;
  }

  @Test
  void aSetupThatConfiguresLibvirtAfterTheDaemonsStartRaisesNoEvent() {
    assertThat(eventsWithin(5)).isZero();
    assertThat(fitness.obstacle()).as("the host takes no guest meanwhile").isPresent();
    unasked = Optional.empty();
    assertThat(eventsWithin(60)).isZero();
    assertThat(fitness.obstacle()).isEmpty();
  }

  @Test
  void aLastingFaultRaisesOneEventAndItsEndAnother() {
    assertThat(eventsWithin(60)).isEqualTo(1);
    unasked = Optional.empty();
    assertThat(eventsWithin(4)).isEqualTo(1);
  }
}
