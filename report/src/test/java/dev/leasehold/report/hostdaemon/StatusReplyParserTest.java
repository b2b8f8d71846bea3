// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.hostdaemon;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ondisk.Name;
import dev.leasehold.report.hostdaemon.DaemonSpace.Health;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireState;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** What STATUS of either daemon means. The clock says 1000 s, 1300 s with suspended time. */
class StatusReplyParserTest {
  private static final Map<String, String> SANLOCK =
      Map.of("use_watchdog", "1", "monotime", "1000");

  private static Map<String, String> leasehold(int protects, int armed) {
    Map<String, String> properties = new HashMap<>(SANLOCK);
    properties.put("watchdog_protects", Integer.toString(protects));
    properties.put("watchdog_armed", Integer.toString(armed));
    properties.put("watchdog_fire_timeout", "30");
    return properties;
  }

  private static WireState space(String list, long renewed, String... more) {
    Map<String, String> properties = new HashMap<>();
    properties.put("io_timeout", "10");
    properties.put("host_generation", "7");
    properties.put("renewal_last_success", Long.toString(renewed));
    for (int i = 0; i < more.length; i += 2) {
      properties.put(more[i], more[i + 1]);
    }
    properties.put("list", list);
    return record(WireState.LOCKSPACE, properties)
        .with(new WireLockspace(Name.of("LS"), 3, 0, WireDisk.of("/ls", 0)));
  }

  private static WireState record(int type, Map<String, String> properties) {
    List<String> text = properties.entrySet().stream().map(Map.Entry::toString).toList();
    return WireState.of(type, 0, 0, Name.of("LS"), String.join(" ", text));
  }

  private static StatusReplyParser parser(Map<String, String> daemon, WireState... spaces) {
    List<WireState> all = new ArrayList<>(List.of(record(WireState.DAEMON, daemon)));
    all.addAll(List.of(spaces));
    return new StatusReplyParser(all);
  }

  private static DaemonSpace of(WireState space) {
    return parser(SANLOCK, space).space(space);
  }

  @Test
  void halfOfTheTimeToTheLossIsTheRisk() {
    assertThat(of(space("spaces", 960)).health()).isEqualTo(Health.WELL);
    assertThat(of(space("spaces", 960, "renew_fail", "1")).health()).isEqualTo(Health.FAILING);
    assertThat(of(space("spaces", 960, "file_missing", "1")).health()).isEqualTo(Health.MISSING);
    DaemonSpace risk = of(space("spaces", 959, "renew_fail", "1"));
    assertThat(risk.health()).isEqualTo(Health.AT_RISK);

    assertThat(risk.unrenewed()).hasSeconds(41);
    assertThat(risk.lostIn()).hasSeconds(39);
    assertThat(risk.generation()).isEqualTo(7);
    assertThat(of(space("spaces", 959)).health()).as("a renewal hangs").isEqualTo(Health.AT_RISK);
  }

  @Test
  void aLongShortTimeDoesNotDelayTheRisk() {
    assertThat(of(space("spaces", 960, "good_until", "1420")).health()).isEqualTo(Health.WELL);
    assertThat(of(space("spaces", 959, "good_until", "1419")).health()).isEqualTo(Health.AT_RISK);
  }

  @Test
  void isLostByTimeOrByTheDaemonsWord() {
    assertThat(of(space("spaces", 920)).health()).isEqualTo(Health.LOST);
    assertThat(of(space("spaces", 900)).lostIn()).isZero();
    assertThat(of(space("spaces", 999, "space_dead", "1")).health()).isEqualTo(Health.LOST);
    assertThat(of(space("spaces", 999, "corrupt_result", "-261")).health()).isEqualTo(Health.LOST);
    assertThat(of(space("add", 0)).health()).isEqualTo(Health.JOINING);
    assertThat(of(space("rem", 999)).health()).isEqualTo(Health.LEAVING);
  }

  @Test
  void aWatchdogIsSoundIfItIsArmedForAllThatCanBeLost() {
    WireState[] two = {space("spaces", 999), space("spaces", 959), space("add", 0)};
    DaemonWatchdog armed = parser(leasehold(1, 2), two).watchdog();
    assertThat(armed.isEffective()).isTrue();
    assertThat(armed.description())
        .isEqualTo("armed and protects: a reset at most 30 s after leases are lost");
    DaemonWatchdog partly = parser(leasehold(1, 1), two).watchdog();
    assertThat(partly.isEffective()).isFalse();
    assertThat(partly.description()).startsWith("ARMED FOR ONLY 1 OF 2 LOCKSPACES");
    assertThat(parser(leasehold(1, 0), two).watchdog().description())
        .startsWith("CONFIGURED BUT NOT ARMED");
    assertThat(parser(leasehold(0, 2), two).watchdog().description())
        .startsWith("ARMED BUT DOES NOT PROTECT");
    DaemonWatchdog none = parser(leasehold(0, 0), two).watchdog();
    assertThat(none.isEffective()).isFalse();
    assertThat(none.description()).startsWith("NONE (no usable wdmd or watchdog device)");
    Map<String, String> unwanted = new HashMap<>(leasehold(0, 0));
    unwanted.put("use_watchdog", "0");
    assertThat(parser(unwanted, two).watchdog().description())
        .startsWith("NONE (use_watchdog = 0)");
  }

  @Test
  void sanlocksDoesNotTellButJoinsNothingWithoutWdmd() {
    DaemonWatchdog armed = parser(SANLOCK, space("spaces", 999)).watchdog();
    assertThat(armed.isEffective()).isTrue();
    assertThat(armed.armed()).isEmpty();
    assertThat(armed.fireTimeout()).isEqualTo(60);
    assertThat(parser(Map.of("use_watchdog", "0")).watchdog().isEffective()).isFalse();
  }
}
