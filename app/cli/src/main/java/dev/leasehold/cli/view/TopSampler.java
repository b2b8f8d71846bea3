// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.hostdaemon.DaemonReader;
import dev.leasehold.console.report.Report;
import dev.leasehold.daemon.status.Detail;
import dev.leasehold.daemon.status.StoreReport;
import dev.leasehold.daemon.verdict.HostWatch;
import dev.leasehold.daemon.verdict.SeenHost;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.sanlock.client.SanlockException;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Polls this host's daemon, or reads the lease directory if no daemon reports on that directory.
 * Not thread-safe.
 */
final class TopSampler {
  private static final int FILES_PER_POLL = 64;
  private static final int REMEMBERED = 240;
  private static final Duration LIMIT = Duration.ofSeconds(2);
  private static final Duration NOTE_FOLLOWS = Duration.ofMillis(300);

  private final LeaseDirectory directory;
  private final Terminal terminal;
  private final HostWatch hosts = new HostWatch(HostPorts.clock());
  private final LeaseWatch leases =
      new LeaseWatch(FILES_PER_POLL, () -> HostPorts.pause().sleep(NOTE_FOLLOWS));
  private final Deque<Duration> reads = new ArrayDeque<>();
  private Optional<TopSnapshot> last = Optional.empty();

  TopSampler(LeaseDirectory directory, Terminal terminal) {
    this.directory = directory;
    this.terminal = terminal;
  }

  /**
   * Polls for the first time. Storage that does not answer is reported in the snapshot, and throws
   * nothing.
   *
   * @throws Failure if the directory or its lockspace is missing or damaged
   */
  TopSnapshot pollFirst() throws Failure {
    try {
      return poll();
    } catch (Failure e) {
      if (e.code() != ExitCode.IO_ERROR) {
        throw e;
      }
      return failed(e);
    }
  }

  private TopSnapshot poll() throws Failure {
    LocalHost host = LocalHost.ask(directory, Detail.LIVE);
    Optional<StoreReport> reported = host.reported();
    Optional<StoreReport.Fault> fault = reported.flatMap(StoreReport::fault);
    if (last.isEmpty() && fault.filter(it -> it.code() != ExitCode.IO_ERROR).isPresent()) {
      throw fault.get().failure();
    }
    try (View view =
        reported.isPresent() ? View.of(host, terminal) : View.open(host, terminal, hosts)) {
      if (last.isPresent()) { // the first read also loads classes, so it is not timed
        view.readTime().ifPresent(reads::add);
      }
      if (reads.size() > REMEMBERED) {
        reads.removeFirst();
      }
      Instant now = HostPorts.clock().wallTime();
      List<TopSnapshot.Change> changes =
          reported.isPresent()
              ? leases.take(reported.get(), host::isOwn, view::holding, now)
              : leases.poll(view.leaseNames(), view::read, view::holding, now);
      List<TopSnapshot.ShownLease> held = leases.held(view::holding);
      TopSnapshot snapshot =
          new TopSnapshot(
              now,
              directory.shown(),
              host.status().map(_ -> HostVerdict.reported(host)),
              guests(view, held),
              shownHosts(view),
              view.runs(),
              held,
              leases.counts(view::holding),
              changes,
              host.daemon()
                  .here()
                  .map(space -> new TopSnapshot.Daemon(space.hostId(), renewals(host))),
              List.copyOf(reads),
              host.staleness());
      last = Optional.of(snapshot);
      return snapshot;
    }
  }

  /** Polls again. Every failure is reported in the snapshot. */
  TopSnapshot pollAgain() {
    try {
      return poll();
    } catch (Failure e) {
      return failed(e);
    }
  }

  private TopSnapshot failed(Failure why) {
    Instant now = HostPorts.clock().wallTime();
    return last.orElseGet(() -> TopSnapshot.empty(now, directory.shown()))
        .failed(now, why.firstLine() + "; " + StoreReport.age(last.map(TopSnapshot::at), now));
  }

  /** The guests of the daemon's report, and the guests that are known only by their leases. */
  private static List<Report.Guest> guests(View view, List<TopSnapshot.ShownLease> held) {
    List<Report.Guest> guests =
        new ArrayList<>(view.clusterReport().map(Report::guests).orElse(List.of()));
    Set<String> names =
        guests.stream().map(Report.Guest::name).collect(Collectors.toCollection(HashSet::new));
    guests.removeIf(guest -> guest.state() == Report.Guest.State.STOPPED);
    for (TopSnapshot.ShownLease lease : held) {
      Holding holding = lease.holding();
      Optional<String> name = holding.label().filter(HolderLabel::guest).map(HolderLabel::name);
      boolean isAlive = holding.host().filter(SeenHost::isUnresponsive).isEmpty();
      // A dead host keeps its shared leases although the guest may run elsewhere.
      if (name.isPresent() && (isAlive || !holding.holder().shared()) && names.add(name.get())) {
        guests.add(
            new Report.Guest(
                name.get(),
                Optional.empty(),
                isAlive ? Report.Guest.State.ACTIVE : Report.Guest.State.UNKNOWN,
                holding.hostName().orElse("id " + holding.holder().hostId()),
                /* isProtected= */ true,
                Report.Guest.Ha.OFF,
                Optional.empty(),
                ""));
      }
    }
    return guests;
  }

  private static List<TopSnapshot.Renewal> renewals(LocalHost host) {
    if (host.reported().isPresent()) {
      return host.reported().get().renewals().stream().map(TopSnapshot.Renewal::of).toList();
    }
    try {
      DaemonReader reader = new DaemonReader(host.daemon().socket(), LIMIT);
      return reader.renewals().stream().map(TopSnapshot.Renewal::of).toList();
    } catch (IOException | SanlockException e) {
      return List.of();
    }
  }

  /** Returns the hosts to show. A former host id is among them while it may still have leases. */
  private static List<SeenHost> shownHosts(View view) {
    return view.rows(false).entrySet().stream()
        .flatMap(row -> Stream.concat(Stream.of(row.getKey()), row.getValue().stream()))
        .distinct()
        .sorted(Comparator.comparingLong(SeenHost::hostId))
        .toList();
  }
}
