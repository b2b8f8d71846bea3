// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import dev.leasehold.cli.local.ClusterHistory;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.verdict.SeenHost;
import java.math.BigInteger;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/** The JSON of {@code why}, as docs/reference/leasehold.schema.json promises it. */
final class WhyJson {
  private WhyJson() {}

  record Lease(
      String lease,
      Optional<String> disk,
      String state,
      List<Holder> holders,
      Optional<String> fault) {}

  record Holder(
      HoldMode mode,
      boolean holds,
      BigInteger hostId,
      BigInteger generation,
      Optional<String> hostName,
      String hostState,
      Optional<String> holder,
      boolean guest,
      Optional<Long> pid,
      Optional<Instant> since,
      boolean sinceExact) {}

  record Why(
      @JsonUnwrapped WhyAnswer verdict,
      Optional<Boolean> inUse,
      List<Lease> leases,
      List<ClusterHistory.AsJson> history,
      Optional<String> historyNotice) {}

  static Why why(Explanation answer, ClusterHistory history) {
    return new Why(
        answer.verdict(),
        answer.certainUse(),
        answer.leases(),
        history.entries().stream().map(ClusterHistory.Entry::json).toList(),
        history.notice());
  }

  static Lease lease(LeaseLine lease, View view) {
    List<Holder> holders = lease.holders().stream().map(it -> holder(view.holding(it))).toList();
    return new Lease(lease.name(), lease.disk(), view.state(lease).text(), holders, lease.fault());
  }

  private static Holder holder(Holding holding) {
    HolderLine line = holding.holder();
    return new Holder(
        holding.mode(),
        holding.holds(),
        Json.unsigned(line.hostId()),
        Json.unsigned(line.generation()),
        holding.hostName(),
        holding.host().map(SeenHost::stateText).orElse(line.isLocal() ? "alive" : "left"),
        holding.who(),
        line.note().filter(HolderNote::guest).isPresent(),
        holding.pid(),
        holding.since(),
        holding.since().isPresent());
  }
}
