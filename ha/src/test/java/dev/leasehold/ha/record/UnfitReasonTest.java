// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class UnfitReasonTest {
  private static Fields message(String text) {
    return new Fields().put("unfit", text);
  }

  @Test
  void aRecordStoresTheKindAndKeepsTheMessageForVersion060() throws DamagedRecordException {
    GuestRecord web = SampleRecords.of("web");
    for (UnfitReason reason :
        List.of(UnfitReason.IN_BLOCK_JOB, UnfitReason.WITHDRAWN, UnfitReason.ofDisk("a cause"))) {
      Fields stored = RecordFormat.fields(web.with(web.guest().withUnfit(Optional.of(reason))));
      assertThat(stored.text("unfit")).isEqualTo(reason.message());
      assertThat(stored.text("unfit_kind")).isEqualTo(reason.kind().name());
      assertThat(RecordFormat.parse(stored).guest().unfitReason()).contains(reason);
    }
  }

  @Test
  void theKindDecidesAndAnUnknownKindStillVetoes() throws DamagedRecordException {
    assertThat(UnfitReason.in(message("reworded").put("unfit_kind", "BLOCK_JOB")))
        .contains(UnfitReason.IN_BLOCK_JOB);
    assertThat(UnfitReason.in(message("a cause").put("unfit_kind", "LATER")))
        .contains(UnfitReason.ofDisk("a cause"));
  }

  @Test
  void aRecordOfVersion060HasOnlyTheMessage() throws DamagedRecordException {
    assertThat(UnfitReason.in(message(""))).isEmpty();
    assertThat(UnfitReason.in(message("a block job was changing its disks")))
        .contains(UnfitReason.IN_BLOCK_JOB);
    assertThat(UnfitReason.in(message("it has run on a host that could not update its record")))
        .contains(UnfitReason.WITHDRAWN);
    assertThat(UnfitReason.in(message("a cause"))).contains(UnfitReason.ofDisk("a cause"));
  }
}
