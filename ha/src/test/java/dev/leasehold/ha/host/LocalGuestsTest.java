// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.Test;

class LocalGuestsTest {
  @Test
  void inventedGuestsAreForgottenBeforeTheOrdinaryOnes() {
    Map<String, Integer> sizes = new HashMap<>(Map.of("web", 1, "db", 2, "big", 8, "huge", 9));

    LocalGuests.forgetLargest(sizes, size -> size, 10);

    assertThat(sizes).containsOnlyKeys("web", "db");
  }
}
