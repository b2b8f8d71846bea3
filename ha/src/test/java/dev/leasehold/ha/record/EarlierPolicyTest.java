// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import static dev.leasehold.ha.record.SampleRecords.THEN;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** No upgrade rewrites a policy, so one that lacks the fields that were added later is read. */
class EarlierPolicyTest {
  @Test
  void aPolicyKeepsItsChoices() throws DamagedRecordException {
    Fields fields =
        new Fields().put("until", THEN).put("drained", true).put("apart", "dns").put("ha", false);

    assertThat(Policy.of(fields))
        .isEqualTo(
            new Policy(
                THEN,
                Optional.of(false),
                true,
                PlacementRules.NONE.withApart("dns"),
                Optional.empty()));
  }
}
