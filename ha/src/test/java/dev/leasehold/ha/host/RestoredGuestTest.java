// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.host.RestoredGuest.Treatment;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.lease.Member;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;

/** The restored record has the guest on the machine m1, with the disk /base. */
class RestoredGuestTest {
  private static final UUID GUEST = new UUID(1, 1);
  private static final Instant STARTED = Instant.parse("2026-01-01T00:00:00Z");
  private static final Instant BACKUP = STARTED.plusSeconds(3600);
  private static final Instant LATER = BACKUP.plusSeconds(3600);

  private static Definition.Local definition(String disk, Instant written) {
    return new Definition.Local("web", "<domain/>", List.of(disk), written, false);
  }

  private static RestoredGuest guest(
      boolean isCurrent, Definition.Local defined, Map<String, Instant> images) {
    Definition recorded =
        Definition.UNKNOWN.next(Optional.of(definition("/base", STARTED)), "m1", false, STARTED);
    GuestRecord record =
        GuestRecord.of(
            GuestRecord.Traits.of(GUEST, "web", 1, List.of("/base")).defined("web", recorded),
            new GuestRecord.Run(
                "m1",
                "kvm1",
                new Member(1, 1),
                true,
                60,
                RunId.ofPid(7),
                STARTED,
                STARTED,
                false,
                GuestRecord.End.NONE,
                Optional.empty(),
                false),
            List.of(new GuestRecord.RecordedLease("lease", "/base", 1)));
    return new RestoredGuest(
        GUEST, "web", Optional.of(record), isCurrent, false, Optional.of(defined), images, BACKUP);
  }

  @Test
  void aGuestGoesBackToTheHostAndTheDefinitionOfItsDisks() {
    RestoredGuest moved = guest(false, definition("/overlay", LATER), Map.of("/base", BACKUP));

    assertThat(moved.treatment("m1")).isEqualTo(Treatment.RESTORE);
    assertThat(moved.treatment("m2")).isEqualTo(Treatment.GIVE_BACK);
  }

  @Test
  void aStandbyDefinitionAndAnUnchangedGuestStay() {
    assertThat(
            guest(false, definition("/base", Instant.EPOCH), Map.of("/base", BACKUP))
                .treatment("m2"))
        .isEqualTo(Treatment.KEEP);
    assertThat(guest(true, definition("/base", STARTED), Map.of("/base", LATER)).treatment("m1"))
        .isEqualTo(Treatment.KEEP);
  }

  @Test
  void imagesOfAnotherTimeKeepAGuestDown() {
    List<Map<String, Instant>> restores =
        List.of(
            Map.of(),
            Map.of("/base", LATER),
            Map.of("/base", Instant.EPOCH),
            Map.of("/base", Instant.MAX),
            Map.of("/base", BACKUP, "/overlay", BACKUP));
    for (Map<String, Instant> images : restores) {
      assertThat(guest(false, definition("/overlay", LATER), images).treatment("m1"))
          .as("with the images %s", images)
          .isEqualTo(Treatment.HOLD);
    }
  }
}
