// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.libvirt;

import dev.leasehold.cluster.Cluster;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.cluster.store.HistoryArea;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventFile;
import dev.leasehold.daemon.files.SealedHistory;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.linux.Threads;
import dev.leasehold.report.Report;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * Copies this host's events into the {@link SealedHistory}. It works on a thread of its own, for
 * which nothing waits, and only while the renewals succeed.
 */
public final class HistoryPublisher extends Service {

  /** A burst of events, as in a failover, causes one write in this time. */
  private static final Duration POLL_INTERVAL = Duration.ofSeconds(2);

  /** After so many polls without an event, the record is checked for a loss and for a new key. */
  private static final int POLLS_PER_CHECK = 15;

  private final Cluster cluster;
  private final HistoryArea area;
  private final Failures failures = new Failures();

  /** The latest events at the last publication that has succeeded, and the record with them. */
  private List<DaemonEvent> published = List.of();

  private byte[] record = new byte[0];

  /** Creates the publisher for the store of a cluster. */
  public HistoryPublisher(DaemonContext context, Cluster cluster) {
    super(context, "history");
    this.cluster = cluster;
    this.area = cluster.store().history();
  }

  @Override
  public void start() {
    Threads.start("leasehold-history", this::follow);
  }

  private void follow() {
    List<DaemonEvent> tried = List.of();
    for (long poll = 0; !isClosed(); poll++) {
      List<DaemonEvent> latest = context.events().last();
      if (!cluster.isHealthy()) {
        failures.suspend();
      } else if (!latest.equals(tried) || poll % POLLS_PER_CHECK == 0) {
        tried = latest;
        try {
          publish(latest);
          failures.end();
        } catch (ClusterKeyException e) {
          failures.end(); // A key that cannot be used is no fault of the store.
        } catch (IOException | RuntimeException e) {
          failures.add(context.clock().bootNanos(), cluster.store().path() + ": " + Reason.of(e));
        }
      }
      context.tasks().sleep(context.untilNextTick(POLL_INTERVAL));
    }
  }

  private void publish(List<DaemonEvent> latest) throws IOException {
    Optional<ClusterKey> key = ClusterKey.find(ClusterKey.FILE);
    Optional<UUID> id = key.flatMap(_ -> context.storeId());
    String host = context.manager().config().shownHostName();
    if (id.isEmpty() || latest.isEmpty()) {
      return;
    }
    if (latest.equals(published)
        && ClusterKey.idsIn(record).equals(key.orElseThrow().ids())
        && area.read(SealedHistory.idOf(host))
            .filter(it -> Arrays.equals(it, record))
            .isPresent()) {
      return;
    }
    List<String> lines = new ArrayList<>();
    try {
      lines.addAll(EventFile.readLines(context.environment().events()));
    } catch (IOException e) {
      // If this host's disk fails, the events in memory are still published.
    }
    latest.reversed().forEach(event -> lines.add(EventFile.line(event)));
    record =
        new SealedHistory(area, key.orElseThrow(), id.get())
            .publish(host, lines, context.clock().wallTime());
    published = latest;
  }

  @Override
  public void report(Report.Builder report) {
    failures.problem().ifPresent(report::addProblem);
  }

  @Override
  public boolean mayPersist(Problem problem, Report report) {
    return failures.mayPersist(problem);
  }

  /** Makes a problem of publications that keep failing while the renewals succeed. Thread-safe. */
  static final class Failures {
    private static final Duration PATIENCE = Duration.ofMinutes(5);
    private static final Problem FAILS =
        ProblemKind.RECORD_FAILS.problem().with(Field.SERVICE, "history");

    private Optional<Long> since = Optional.empty();
    private Optional<Problem> problem = Optional.empty();
    private boolean works;

    synchronized void add(long nanos, String reason) {
      works = false;
      since = Optional.of(since.orElse(nanos));
      if (nanos - since.orElseThrow() >= PATIENCE.toNanos()) {
        String cause =
            "other hosts cannot show the events of this host, which cannot publish them in ";
        problem =
            Optional.of(
                FAILS
                    .because(cause + reason)
                    .with(Field.REMEDY, "check the free space and the permissions there"));
      }
    }

    /** Forgets the failures during an outage, which the renewals report. */
    synchronized void suspend() {
      since = Optional.empty();
      problem = Optional.empty();
    }

    synchronized void end() {
      suspend();
      works = true;
    }

    synchronized Optional<Problem> problem() {
      return problem;
    }

    /** Neither an outage nor a restart of the daemon ends the problem. */
    synchronized boolean mayPersist(Problem open) {
      return !works && open.isSameAs(FAILS);
    }
  }
}
