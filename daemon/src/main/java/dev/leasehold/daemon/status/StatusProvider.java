// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.status.FullReport;
import dev.leasehold.report.status.GuestSource;
import dev.leasehold.report.status.HostStatus;
import dev.leasehold.report.status.ReportMaker;
import dev.leasehold.report.status.ScanMode;
import dev.leasehold.report.status.StatusSocket;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Makes the daemon's reports for the status page and for commands, with one {@link ReportMaker}.
 * Thread-safe.
 */
public final class StatusProvider {
  private final DaemonView daemon;
  private final Optional<GuestSource> guests;
  private final Supplier<List<HostRecord>> records;
  private final ReportMaker maker;

  /**
   * Creates the maker, which reads nothing until it is asked.
   *
   * @param guests the service that keeps the states of guests; empty if libvirt is not served
   * @param records the host records of the lease store; must not block
   */
  public StatusProvider(
      DaemonView daemon, Optional<GuestSource> guests, Supplier<List<HostRecord>> records) {
    this.daemon = daemon;
    this.guests = guests;
    this.records = records;
    this.maker =
        new ReportMaker(
            EngineKnowledge.storeOf(daemon),
            ScanMode.DAEMON,
            daemon.context().ports().storage(),
            daemon.clock());
  }

  /** Returns the daemon that this maker reports on. */
  public DaemonView daemon() {
    return daemon;
  }

  /** Returns the page's JSON for a client of the HTTP listener. */
  public String pageForListener() {
    return Json.line(page(PageReport.Audience.LISTENER).get());
  }

  /** Reads what the page needs, and returns the maker of its report for a user of the socket. */
  public Supplier<?> pageForUser(int uid) {
    return page(PageReport.Audience.atSocket(uid));
  }

  private Supplier<PageReport.Page> page(PageReport.Audience audience) {
    HostStatus status = current();
    return () -> new PageReport(daemon, status, records.get(), guests).shownTo(audience);
  }

  /** Returns the present status for the page, and starts the reads for the page's next refresh. */
  public HostStatus current() {
    return maker.current(new EngineKnowledge(daemon), renewsInTime());
  }

  /** Whether no renewal of this host is overdue, so that the storage can bear reads for a page. */
  private boolean renewsInTime() {
    return daemon
        .manager()
        .outages()
        .view(Name.of(LeaseholdConfig.LOCKSPACE))
        .filter(view -> !view.isOverdue())
        .isPresent();
  }

  /**
   * Answers a command.
   *
   * @return empty if the daemon does not use the store, or cannot keep all leases that the query
   *     finds
   * @throws IOException if the command has gone
   */
  public Optional<FullReport> answer(StatusSocket.Question question, ReportMaker.Client client)
      throws IOException {
    EngineKnowledge host = new EngineKnowledge(daemon);
    return host.uses(question.store())
        ? maker.answer(question, host, () -> new EngineKnowledge(daemon), guests, client)
        : Optional.empty();
  }
}
