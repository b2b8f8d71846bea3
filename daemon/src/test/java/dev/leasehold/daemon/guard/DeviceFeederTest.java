// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.guard;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.watchdog.WatchdogDevice;
import dev.leasehold.linux.watchdog.WatchdogDevices;
import dev.leasehold.linux.watchdog.WatchdogFacts;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import org.junit.jupiter.api.Test;

/** The faults of a device that the simulator does not play. */
class DeviceFeederTest {
  private static final class RemovableDevice implements WatchdogDevices, WatchdogDevice {
    boolean isGone;

    @Override
    public List<String> candidates(String configured) {
      return List.of(configured);
    }

    @Override
    public WatchdogFacts facts(String path) {
      return new WatchdogFacts(
          "", WatchdogFacts.Timer.STOPPED, true, OptionalInt.empty(), Optional.empty());
    }

    @Override
    public WatchdogDevice open(String path) {
      return this;
    }

    @Override
    public void setFireTimeout(int seconds) throws IOException {
      ping();
    }

    @Override
    public void ping() throws IOException {
      if (isGone) {
        throw new IOException("no such device");
      }
    }

    @Override
    public boolean stoppable() {
      return true;
    }

    @Override
    public void disarm() {}

    @Override
    public void abandon() {}
  }

  @Test
  void aDeviceHasNoTimeoutWhileItsPingsFail() {
    RemovableDevice device = new RemovableDevice();
    DeviceFeeder feeder = new DeviceFeeder(device, new LinuxClock(), _ -> {});
    Orders orders = new Orders(List.of("/dev/watchdog"), 60, Map.of());
    assertThat(feeder.apply(orders).fireTimeout()).isEqualTo(60);

    device.isGone = true;
    assertThat(feeder.apply(orders).fireTimeout()).isZero();

    device.isGone = false;
    assertThat(feeder.apply(orders).fireTimeout()).isEqualTo(60);
  }
}
