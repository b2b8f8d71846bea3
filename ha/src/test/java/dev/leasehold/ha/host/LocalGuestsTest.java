// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.lease.Clock;
import dev.leasehold.libvirt.client.GuestWatch;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.leases.Guest;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class LocalGuestsTest {
  @Test
  void inventedGuestsAreForgottenBeforeTheOrdinaryOnes() {
    Map<String, Integer> sizes = new HashMap<>(Map.of("web", 1, "db", 2, "big", 8, "huge", 9));

    LocalGuests.forgetLargest(sizes, size -> size, 10);

    assertThat(sizes).containsOnlyKeys("web", "db");
  }

  /** A guest that is about to be restarted elsewhere must not get the time to shut down. */
  @Test
  void aGuestIsKilledWithSigkill() throws Exception {
    Clock clock = answeringZero(Clock.class);
    LocalGuests guests =
        new LocalGuests(
            ConfigFiles.of(ConfFile.empty("l"), ConfFile.empty("q")).config(),
            answeringZero(Processes.class),
            clock,
            new GuestWatch(answeringZero(Libvirt.class), answeringZero(GuestWatch.WatchPort.class)),
            Set::of,
            _ -> {});
    Process qemu = new ProcessBuilder("cat").start();
    try {
      guests.kill(new Guest(new UUID(1, 1), "web", (int) qemu.pid()));

      assertThat(qemu.waitFor(Duration.ofMinutes(1))).isTrue();
      assertThat(qemu.exitValue()).isEqualTo(128 + 9);
    } finally {
      qemu.destroyForcibly();
    }
  }

  private static <T> T answeringZero(Class<T> type) {
    return type.cast(
        Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (_, _, _) -> 0L));
  }
}
