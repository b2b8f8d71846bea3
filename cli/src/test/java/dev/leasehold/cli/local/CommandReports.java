// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.console.HostPorts;
import dev.leasehold.report.status.Detail;
import dev.leasehold.report.status.HostKnowledge;
import dev.leasehold.report.status.LeaseQuery;
import dev.leasehold.report.status.ReportMaker;
import dev.leasehold.report.status.ScanMode;
import dev.leasehold.report.status.StatusDocument;
import dev.leasehold.report.status.StatusSocket;
import java.util.Optional;

/** Makes reports as a command does, for a host that a test has made up. */
public final class CommandReports {
  private CommandReports() {}

  public static StatusDocument of(LocalHost host, Detail detail) throws Exception {
    HostKnowledge known = new CommandKnowledge(host, HostVerdict.of(host), false);
    StatusSocket.Question question =
        new StatusSocket.Question(host.directory().path(), detail, LeaseQuery.NOTHING);
    return new ReportMaker(
            host.directory(), ScanMode.COMMAND, HostPorts.storage(), HostPorts.clock())
        .answer(question, known, () -> known, Optional.empty(), () -> {})
        .orElseThrow();
  }
}
