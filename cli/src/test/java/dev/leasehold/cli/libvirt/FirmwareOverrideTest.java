// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import static dev.leasehold.cli.SampleGuests.NOW;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cli.SampleGuests;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.ha.control.FirmwareChoice;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FirmwareOverrideTest {
  private static final GuestRecord RECORDED = SampleGuests.deleted("web");
  private static final UUID OTHER = new UUID(0, 1);

  @TempDir Path home;

  @BeforeEach
  void recordAGuest() throws IOException {
    ClusterKey.generate().write(home.resolve("kvm1.key"));
    SampleGuests.store(home, "kvm1").keep(RECORDED, GuestArchive.EMPTY);
  }

  private FirmwareOverride on(String host, Optional<UUID> defined) {
    return new FirmwareOverride(home, _ -> defined, SampleGuests.store(home, host), _ -> {});
  }

  @Test
  void nothingIsChosenForAGuestThatMayRun() {
    FirmwareOverride override =
        new FirmwareOverride(
            home,
            _ -> Optional.empty(),
            SampleGuests.store(home, "kvm1"),
            _ -> {
              throw new Failure(ExitCode.LEASE_BUSY, "it runs");
            });

    assertThatThrownBy(() -> override.choose("web", FirmwareChoice.LOCAL, NOW))
        .hasMessage("it runs");
    assertThat(choiceOf(RECORDED.uuid())).doesNotExist();
  }

  private Path choiceOf(UUID guest) {
    return home.resolve("guests/firmware/" + guest);
  }

  @Test
  void aGuestThatIsDefinedHereNeedsNeitherARecordNorTheKey() throws Failure {
    assertThat(on("keyless", Optional.of(OTHER)).choose("web", FirmwareChoice.LOCAL, NOW))
        .contains("with empty ones", "DISCARDS the state in the guest's record");
    assertThat(choiceOf(OTHER)).content().contains("choice=LOCAL", "until=2026-05-03T11:00:00Z");
  }

  @Test
  void anotherGuestIsFoundByItsRecordEvenIfItIsDeleted() throws Failure {
    assertThat(on("kvm1", Optional.empty()).choose("web", FirmwareChoice.RECORDED, NOW))
        .contains("OVERWRITES this host's files");
    assertThat(choiceOf(RECORDED.uuid())).content().contains("choice=RECORDED");
  }

  @Test
  void anUnknownGuestNeedsItsUuid() throws Failure {
    FirmwareOverride keyless = on("keyless", Optional.empty());

    assertThatThrownBy(() -> keyless.choose("web", FirmwareChoice.LOCAL, NOW))
        .hasMessageContainingAll("the records cannot be read", "give its UUID");
    assertThatThrownBy(() -> on("kvm1", Optional.empty()).choose("db", FirmwareChoice.LOCAL, NOW))
        .hasMessageContaining("has no record of it");
    assertThat(keyless.choose(OTHER.toString(), FirmwareChoice.LOCAL, NOW)).contains("DISCARDS");
    assertThat(choiceOf(OTHER)).exists();
  }
}
