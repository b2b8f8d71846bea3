// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class RestartOrderTest {
  private final RestartOrder order =
      new RestartOrder(List.of("Windows Server 2022", "dns", "db1", "dns db1", "dns 2"));

  @Test
  void theGuestsDecideWhetherSpacesSeparateNames() {
    assertThat(order.namesIn("Windows Server 2022")).containsExactly("Windows Server 2022");
    assertThat(order.namesIn("Windows Server *")).containsExactly("Windows Server *");
    assertThat(order.namesIn("dns 2")).containsExactly("dns 2");
    assertThat(order.namesIn("dns db*")).containsExactly("dns", "db*");
    assertThat(order.namesIn("dns db1,")).containsExactly("dns db1");
    assertThat(order.namesIn("mail dns")).containsExactly("mail", "dns");
  }

  @Test
  void onlyNamesThatMatchNoGuestGetAWarning() {
    assertThat(order.warning(List.of())).isEmpty();
    assertThat(order.warning(List.of("dns", "db*"))).isEmpty();
    assertThat(order.warning(List.of("Windows", "Server", "2022"))).isEmpty();
    assertThat(order.warning(List.of("dsn", "db1", "web*")).orElseThrow().cause())
        .contains("names \"dsn\", \"web*\", but");
  }
}
