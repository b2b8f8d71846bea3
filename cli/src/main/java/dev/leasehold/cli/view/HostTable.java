// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HostPorts;
import dev.leasehold.report.Report;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.run.local.RunRecord;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.stream.Collectors;

/** The table of hosts that {@code status} prints. */
final class HostTable {
  private HostTable() {}

  /** A table with a row for each host, in which this machine is marked; empty without hosts. */
  static Optional<String> of(View view, boolean all) {
    Table table = new Table("ID", "STATE", "RENEWED", "IO", "NAME");
    Instant now = HostPorts.clock().wallTime();
    SequencedMap<SeenHost, List<SeenHost>> rows = view.rows(all);
    for (SeenHost host : rows.sequencedKeySet()) {
      table.row(
          Long.toString(host.hostId()),
          host.stateLabel(),
          host.renewed("> "),
          host.ioTimeout() + " s",
          host.name()
              + host.fault().map(fault -> " (" + fault + ")").orElse("")
              + view.run(host).map(HostTable::mark).orElse("")
              + (view.belongsToDaemon(host) ? " (here)" : "")
              + host.free(now)
              + rows.getOrDefault(host, List.of()).stream()
                  .filter(former -> !rows.containsKey(former))
                  .map(former -> "; " + former.asFormer(now))
                  .collect(Collectors.joining()));
    }
    List<String> listed = rows.keySet().stream().map(SeenHost::name).toList();
    for (Report.OfflineHost host : view.clusterReport().map(Report::offline).orElse(List.of())) {
      if (!listed.contains(host.name())) {
        String since = ClockTime.of(host.since(), now);
        table.row("-", "offline", since, "-", host.name());
      }
    }
    return table.text();
  }

  private static String mark(RunRecord run) {
    return " (here, pid %d: %s)".formatted(run.supervisor().pid(), run.commandLine());
  }
}
