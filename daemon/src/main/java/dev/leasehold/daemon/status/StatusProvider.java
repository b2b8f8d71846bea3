// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.engine.RenewalRecord;
import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.ha.placement.HostLoad;
import dev.leasehold.linux.Account;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.status.GuestSource;
import dev.leasehold.report.status.HostStatus;
import dev.leasehold.report.status.ReportMaker;
import dev.leasehold.report.status.ScanMode;
import dev.leasehold.report.status.StatusDocument;
import dev.leasehold.report.status.StatusDocument.PagePart;
import dev.leasehold.report.status.StatusDocument.Renewal;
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
  private final ReportMaker maker;
  private final boolean hasStore;

  /**
   * Creates the maker, which reads nothing until it is asked.
   *
   * @param guests the service that keeps the states of guests; empty if libvirt is not served
   */
  public StatusProvider(DaemonView daemon, Optional<GuestSource> guests) {
    this(daemon, guests, /* hasStore= */ true);
  }

  /** Creates the provider of a daemon without a configured store, which reads none for commands. */
  public static StatusProvider withoutStore(DaemonView daemon) {
    return new StatusProvider(daemon, Optional.empty(), /* hasStore= */ false);
  }

  private StatusProvider(DaemonView daemon, Optional<GuestSource> guests, boolean hasStore) {
    this.hasStore = hasStore;
    this.daemon = daemon;
    this.guests = guests;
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

  /** Returns the page's JSON for a client of the HTTP listener, who gets no actions or events. */
  public String pageForListener() {
    return Json.line(current(true).forPage(guests, new PagePart(List.of(), List.of(), renewals())));
  }

  /**
   * Reads what the page needs, and returns the maker of the document for a user of the socket. Only
   * root gets events, because QEMU's user may be in the socket's group.
   */
  public Supplier<StatusDocument> pageForUser(int uid, boolean isVisible) {
    HostStatus status = current(isVisible);
    if (uid != Account.ROOT.uid()) {
      return () -> status.forPage(guests, new PagePart(List.of(), List.of(), renewals()));
    }
    List<HostLoad> cluster = guests.map(GuestSource::hostLoads).orElse(List.of());
    return () -> status.forPage(guests, new PagePart(cluster, events(), renewals()));
  }

  private List<DaemonEvent.AsJson> events() {
    return daemon.context().events().last().stream().map(DaemonEvent::json).toList();
  }

  /** Returns the last renewals in the lease store, the oldest first. */
  List<RenewalRecord> renewalRecords() {
    return daemon.manager().lockspaces().all().stream()
        .filter(view -> view.spec().path().equals(daemon.lockspace().toString()))
        .flatMap(view -> daemon.renewals(view).stream())
        .toList();
  }

  private List<Renewal> renewals() {
    long now = daemon.clock().monotonicSeconds();
    return renewalRecords().stream()
        .map(it ->
            new Renewal(
                now - it.timestamp(),
                Math.max(it.readTime().toNanos(), it.writeTime().toNanos()) / 1e6,
                it.nextTimeouts() + it.nextErrors()))
        .toList();
  }

  /** Returns the present status for the page, and starts the reads for the page's next refresh. */
  private HostStatus current(boolean isVisible) {
    return maker.current(new EngineKnowledge(daemon), isVisible && renewsInTime());
  }

  /** Whether no renewal of this host is overdue, so that the storage can bear reads for a page. */
  private boolean renewsInTime() {
    Optional<OutageView> store = daemon.manager().outages().view(DaemonContext.STORE);
    return store.isPresent() && !store.get().isOverdue();
  }

  /**
   * Answers a command.
   *
   * @return empty if the daemon does not use the store, or cannot keep all leases that the query
   *     finds
   * @throws IOException if the command has gone
   */
  public Optional<StatusDocument> answer(StatusSocket.Question question, ReportMaker.Client client)
      throws IOException {
    EngineKnowledge host = new EngineKnowledge(daemon);
    return hasStore && host.uses(question.store())
        ? maker.answer(question, host, () -> new EngineKnowledge(daemon), guests, client)
        : Optional.empty();
  }
}
