// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.console.ClockTime;
import dev.leasehold.report.Report;
import dev.leasehold.report.status.HostRow;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.run.local.RunRecord;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/** The tables of hosts that {@code status} prints. */
final class HostTable {
  private static final double MIB_PER_GIB = 1024;

  private HostTable() {}

  /** A table with a row for each host, in which this machine is marked; empty without hosts. */
  static Optional<String> of(View view, Instant now) {
    Table table = new Table("HOST", "STATE", "SPARE MEMORY", "NOTE");
    List<HostRow> rows = view.report().hosts().stream().filter(HostRow::listed).toList();
    for (HostRow row : rows) {
      SeenHost host = row.seen();
      boolean isHere = view.belongsToDaemon(host) || view.run(host).isPresent();
      table.row(
          row.name() + (isHere ? " (here)" : ""),
          host.stateText(),
          spareMemory(view, host),
          row.note());
    }

    List<String> listed = rows.stream().map(HostRow::name).toList();
    for (Report.OfflineHost host : view.clusterReport().map(Report::offline).orElse(List.of())) {
      if (!listed.contains(host.name())) {
        table.row(host.name(), "down", "-", "since " + ClockTime.of(host.since(), now));
      }
    }
    return table.text();
  }

  /** The memory that a live host has published as free for further guests. */
  private static String spareMemory(View view, SeenHost host) {
    return view.clusterReport().filter(_ -> host.liveness() == Liveness.ALIVE).stream()
        .flatMap(report -> report.hosts().stream())
        .filter(it -> it.hostId() == host.hostId())
        .filter(it -> it.generation().longValue() == host.generation())
        .map(it -> String.format(Locale.ROOT, "%.1f GiB", Math.max(0, it.roomMib()) / MIB_PER_GIB))
        .findFirst()
        .orElse("-");
  }

  /** A table with a row for each host id that is not retired; empty if there is none. */
  static Optional<String> ofIds(View view, Instant now) {
    Table table = new Table("ID", "STATE", "RENEWED", "IO", "NAME");
    for (SeenHost host : view.hosts(true)) {
      table.row(
          Long.toString(host.hostId()),
          host.stateText(),
          host.renewed("> "),
          host.ioTimeout() + " s",
          host.name()
              + host.fault().map(fault -> " (" + fault + ")").orElse("")
              + view.run(host).map(HostTable::mark).orElse("")
              + (view.belongsToDaemon(host) ? " (here)" : "")
              + host.free(now));
    }
    return table.text();
  }

  private static String mark(RunRecord run) {
    return " (here, pid %d: %s)".formatted(run.supervisor().pid(), run.commandLine());
  }
}
