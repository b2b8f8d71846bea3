// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.console.Failure;
import dev.leasehold.guests.record.GuestStore.Offer;
import dev.leasehold.guests.record.Room;
import dev.leasehold.guests.record.Verdicts;
import dev.leasehold.lease.Member;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;

/** When {@code key retire} refuses. GuestFailoverTest changes the key of real hosts. */
class KeyCommandTest {
  private static final Instant NOW = Instant.parse("2026-05-03T10:00:00Z");

  private static Offer offer(String host, long ageSeconds, String... keys) {
    Instant at = NOW.minusSeconds(ageSeconds);
    return new Offer(
        host + at, host, new Member(1, 1), at, Room.of(0), false, Verdicts.NONE, List.of(keys));
  }

  @Test
  void aHostThatIsOffCountsUnlessTheChangeIsForced() throws Failure {
    List<Offer> offers = List.of(offer("kvm1", 5, "new", "old"), offer("kvm2", 600, "old"));

    assertThatThrownBy(() -> KeyCommand.requireOnAllHosts("new", offers, NOW, false))
        .hasMessageContainingAll("lack the new one: kvm2 (last seen", "retire --force");
    KeyCommand.requireOnAllHosts("new", offers, NOW, true);
  }

  @Test
  void aRunningHostAlwaysCounts() {
    List<Offer> offers = List.of(offer("kvm2", 5, "old"));

    assertThatThrownBy(() -> KeyCommand.requireOnAllHosts("new", offers, NOW, true))
        .hasMessageContaining("lack the new one: kvm2\n");
  }

  @Test
  void theFormerInstallationOfAHostDoesNotCount() throws Failure {
    List<Offer> offers = List.of(offer("kvm2", 600, "old"), offer("kvm2", 5, "new", "old"));

    KeyCommand.requireOnAllHosts("new", offers, NOW, false);
  }
}
