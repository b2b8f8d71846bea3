// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.record.PlacementRules;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.json.Json;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class GuestTableTest {
  private static Guest guest(String name, GuestState state, String cause) {
    return new Guest(
        name, Optional.empty(), state, "kvm1", true, Guest.Ha.ON, Optional.empty(), cause);
  }

  private static Guest withHome(String name, String home) {
    return placed(name, home, Optional.empty());
  }

  private static Guest placed(String name, String home, Optional<PlacementRules> rules) {
    return new Guest(
        name,
        Optional.empty(),
        GuestState.RUNNING,
        "kvm1",
        true,
        Guest.Ha.ON,
        Optional.empty(),
        "",
        Optional.of(home),
        Optional.empty(),
        Optional.empty(),
        Optional.empty(),
        rules);
  }

  @Test
  void theRulesThatTheDaemonSendsFollowTheTable() throws IOException {
    PlacementRules rules = new PlacementRules(List.of("kvm1", "kvm2"), "shop", "dns", false);
    Guest sent = Json.parse(Json.line(placed("a", "kvm1", Optional.of(rules))), Guest.class);
    assertThat(GuestTable.of(List.of(sent, withHome("b", "kvm1")), Instant.EPOCH).orElseThrow())
        .endsWith(
            " on\nrules of a: only on kvm1, kvm2; together in group shop; apart in group dns\n");
  }

  @Test
  void theGuestsThatAreAwayFollowTheTable() {
    List<Guest> guests =
        List.of(withHome("a", "kvm2"), withHome("b", "kvm1"), withHome("c", "kvm2"));
    assertThat(GuestTable.of(guests, Instant.EPOCH).orElseThrow())
        .endsWith(" on\naway from kvm2: a, c\nto send guests home: leasehold home\n");
  }

  @Test
  void aGuestThatHasFailedDoesNotReadAsIfAllWereWell() {
    List<Guest> guests =
        List.of(
            guest("db", GuestState.FAILED, "it has a local disk"),
            guest("web", GuestState.RUNNING, ""));
    assertThat(GuestTable.of(guests, Instant.EPOCH))
        .hasValue(
            """
            GUEST  STATE    HOST  DISKS      HA             NOTE
            db     failed   kvm1  protected  not restarted  it has a local disk
            web    running  kvm1  protected  on
            """);
  }
}
