// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import static dev.leasehold.cli.SampleGuests.NOW;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cli.SampleGuests;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.FirmwareVersion;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.Policy;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StolenKeyTest {
  private static final GuestRecord WEB = SampleGuests.running("web");
  private static final GuestRecord DB = SampleGuests.running("db");
  private static final Policy HA_OFF =
      Policy.DEFAULT.withHa(Optional.of(false)).withRules(rules -> rules.withApart("dns"));
  private static final Policy MAINTENANCE =
      Policy.DEFAULT.withDrained(true).withPause(NOW.plusSeconds(60));

  @TempDir Path home;
  private GuestStore kvm1;
  private GuestStore kvm2;

  @BeforeEach
  void twoHostsKnowThePolicies() throws IOException {
    ClusterKey stolen = ClusterKey.generate();
    stolen.write(home.resolve("kvm1.key"));
    stolen.write(home.resolve("kvm2.key"));
    kvm1 = SampleGuests.store(home, "kvm1");
    kvm2 = SampleGuests.store(home, "kvm2");
    kvm1.keep(WEB, GuestArchive.EMPTY);
    kvm1.keep(DB, GuestArchive.EMPTY);
    kvm1.change(WEB.uuid().toString(), _ -> HA_OFF);
    kvm1.change(DB.uuid().toString(), it -> it.withHa(Optional.of(true)));
    kvm1.change("m1", _ -> MAINTENANCE);
    assertThat(kvm2.policies()).hasSize(3);
  }

  /** Replaces the key on kvm1, brings it to kvm2, and returns the message. */
  private String replaceKey() throws IOException {
    StolenKey before = StolenKey.read(kvm1, NOW);
    ClusterKey next = ClusterKey.generate();
    next.write(home.resolve("kvm1.key"));
    kvm1.removeAllBut(before.kept());
    next.write(home.resolve("kvm2.key"));
    return before.consequences();
  }

  @Test
  void onlyWhatCannotStartAGuestIsKept() throws IOException {
    assertThat(replaceKey())
        .contains("recorded UEFI variables and TPM state", "only on the host where it ran last")
        .contains("  guest web: HA off, apart in group dns\n", "  m1: failover paused until")
        .endsWith("\"leasehold ha GUEST on\":\n  guest db\n");

    assertThat(kvm2.records()).isEmpty();
    assertThat(kvm2.policies()).isEqualTo(Map.of(WEB.uuid().toString(), HA_OFF, "m1", MAINTENANCE));
  }

  @Test
  void noRecordIsDiscardedUnaskedIfItMayBeTheOnlyCopy() throws Exception {
    StolenKey.Hosts alive = _ -> List.of(new HostKeys("kvm1", List.of(), true, Optional.empty()));
    StolenKey.requireNoOnlyCopies(kvm1, alive);

    assertThatThrownBy(() -> StolenKey.requireNoOnlyCopies(kvm1, _ -> List.of()))
        .hasMessageContainingAll("definition of guest web, whose host kvm1", "--stolen --force");
    assertThatThrownBy(
            () -> StolenKey.requireNoOnlyCopies(SampleGuests.store(home, "keyless"), alive))
        .hasMessageContaining("cannot read the records");

    FirmwareVersion tpm = DB.firmwareVersion().savedAfterEnd(Map.of(FirmwareKind.TPM_STATE, NOW));
    kvm1.keep(DB.with(tpm).ended(GuestRecord.End.ON_PURPOSE), GuestArchive.EMPTY);
    assertThatThrownBy(() -> StolenKey.requireNoOnlyCopies(kvm1, alive))
        .hasMessageContaining("TPM state of the stopped guest db");
  }

  @Test
  void theThiefCannotEndAnHaOffByRemovingItsFile() throws IOException {
    Files.delete(home.resolve("records/pause-" + WEB.uuid()));

    assertThat(replaceKey()).contains("guest web: HA off");
    assertThat(kvm2.policy(WEB.uuid().toString())).isEqualTo(HA_OFF);
  }

  @Test
  void aLostKeyIsReplacedAllTheSame() throws IOException {
    Files.delete(home.resolve("kvm1.key"));

    assertThat(replaceKey()).contains("have ended, because they could not be read");
    assertThat(kvm2.policies()).isEmpty();
  }
}
