// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import static dev.leasehold.ha.record.SampleRecords.THEN;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.ha.ports.FirmwareFiles;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.ondisk.LastWriter;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** The firmware state after a restore of the storage, which the simulator does not play. */
class FirmwareRulesTest {
  private static final GuestRecord WEB = SampleRecords.of("web");

  @Test
  void theFilesOfALaterRunDoNotStartOnTheRestoredDisksOfAnEarlierOne() {
    GuestRecord held = WEB.forgotten().with(WEB.firmwareVersion().inDoubt());
    Instant backup = THEN.minus(Duration.ofDays(1));
    String host = WEB.run().host();
    RestartPolicy ha = new RestartPolicy(RestartPolicy.Scope.ALL, List.of(), 0);
    FirmwareRules rules =
        new FirmwareRules(
            "web",
            new Ports.Settings(WEB.run().machine(), host, "/leases", ha, Duration.ZERO),
            held.firmware(),
            FirmwareRules.mayHaveMovedOn(held),
            false,
            false,
            Optional.of(
                new LastWriter(WEB.uuid(), "web", host, WEB.run().pid() - 1, 1, backup, "")),
            List.of(
                new FirmwareFiles.Copy(
                    FirmwareKind.UEFI_VARIABLES,
                    "/nvram/web",
                    Optional.of(THEN),
                    true,
                    false,
                    FirmwareFiles.Recorded.PRESENT)),
            Set.of(),
            Optional.of(backup),
            backup,
            Optional.empty());

    assertThat(rules.evaluate())
        .isInstanceOfSatisfying(
            FirmwareRules.Refusal.class,
            it -> assertThat(it.message()).contains("its storage was restored"));
  }
}
