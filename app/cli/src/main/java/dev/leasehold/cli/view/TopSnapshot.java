// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.hostdaemon.DaemonWords;
import dev.leasehold.console.json.Json;
import dev.leasehold.console.report.Report;
import dev.leasehold.console.report.ReportJson;
import dev.leasehold.daemon.verdict.HostAge;
import dev.leasehold.daemon.verdict.SeenHost;
import dev.leasehold.daemon.verdict.StatusVerdict;
import dev.leasehold.engine.RenewalRecord;
import dev.leasehold.run.local.RunRecord;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * What {@code leasehold top} knows after one poll.
 *
 * @param directory the lease directory, with control characters escaped
 * @param verdict the first line of {@code status}, if this host's daemon reports one
 * @param guests the guests that are not stopped
 * @param hosts the hosts that have not left
 * @param runs the {@code leasehold run} processes of this machine
 * @param held the held leases with their holders, sorted by disk
 * @param counts the numbers of leases
 * @param changes the changes since the last poll, oldest first
 * @param daemon this host's daemon, if it has joined the lockspace
 * @param reads how long the last reads of the lockspace took, oldest first
 * @param fault why the storage was not read for this poll, and how old the other values are
 */
record TopSnapshot(
    Instant at,
    String directory,
    Optional<StatusVerdict> verdict,
    List<Report.Guest> guests,
    List<SeenHost> hosts,
    List<RunRecord> runs,
    List<ShownLease> held,
    Counts counts,
    List<Change> changes,
    Optional<Daemon> daemon,
    List<Duration> reads,
    Optional<String> fault) {

  /**
   * The numbers of leases in each state.
   *
   * @param total all lease files
   * @param damaged the leases that cannot be used
   * @param unread the leases that were not read yet
   */
  record Counts(long total, long held, long free, long damaged, long unread) {}

  /**
   * A lease that is held.
   *
   * @param title its disk, or its name where that is not known
   */
  record ShownLease(String title, Holding holding) {}

  /** What became of a lease. */
  enum Kind {
    /** The lease has a new holder. */
    TAKEN,
    /** The lease has no holder any more. */
    GIVEN_BACK,
    /** The lease file is gone. */
    REMOVED
  }

  /**
   * A change of a lease between two polls.
   *
   * @param disk its disk, where that is known
   * @param who its holder in words; empty if nobody holds it
   */
  record Change(Instant at, Kind kind, String lease, Optional<String> disk, Optional<String> who) {
    private Json json() {
      return new Json()
          .put("time", at.toString())
          .put("change", kind)
          .put("lease", lease)
          .put("disk", disk)
          .put("who", who);
    }
  }

  /**
   * The daemon of this host.
   *
   * @param renewals its last renewals, oldest first
   */
  record Daemon(long hostId, List<Renewal> renewals) {

    private Json json(long now) {
      Optional<Renewal> last = renewals.stream().reduce((_, next) -> next);
      return new Json()
          .put("host_id", hostId)
          .put("renewed_seconds_ago", last.map(renewal -> now - renewal.timestamp()))
          .put("read_ms", last.map(Renewal::readMillis))
          .put("write_ms", last.map(Renewal::writeMillis))
          .put("failures", renewals.stream().mapToLong(Renewal::failures).sum());
    }
  }

  /**
   * One renewal of the daemon.
   *
   * @param timestamp CLOCK_MONOTONIC seconds
   * @param readMillis how long the read of the area took
   * @param writeMillis how long the write of the host's own sector took
   * @param failures the failed attempts between this renewal and the next
   */
  record Renewal(long timestamp, long readMillis, long writeMillis, long failures) {
    /** Converts a renewal of the daemon's report. */
    static Renewal of(RenewalRecord record) {
      return new Renewal(
          record.timestamp(),
          record.readTime().toMillis(),
          record.writeTime().toMillis(),
          (long) record.nextTimeouts() + record.nextErrors());
    }

    /** Parses the fields that the sanlock socket reports for a renewal. */
    static Renewal of(Map<String, String> words) {
      long failures = number(words, "next_timeouts") + number(words, "next_errors");
      return new Renewal(
          number(words, "timestamp"),
          number(words, "read_ms"),
          number(words, "write_ms"),
          failures);
    }

    private static long number(Map<String, String> words, String name) {
      return Math.max(0, DaemonWords.number(words, name, 0));
    }
  }

  /** Returns the snapshot of a directory that has never been read. */
  static TopSnapshot empty(Instant at, String directory) {
    return new TopSnapshot(
        at,
        directory,
        Optional.empty(),
        List.of(),
        List.of(),
        List.of(),
        List.of(),
        new Counts(0, 0, 0, 0, 0),
        List.of(),
        Optional.empty(),
        List.of(),
        Optional.empty());
  }

  /** A copy that shows this poll's data with the fault of a later poll. */
  TopSnapshot failed(Instant when, String words) {
    return new TopSnapshot(
        when,
        directory,
        Optional.empty(),
        guests,
        hosts,
        runs,
        held,
        counts,
        List.of(),
        daemon,
        reads,
        Optional.of(words));
  }

  /**
   * The JSON of docs/reference/cli.md.
   *
   * @param monotonicSeconds the current CLOCK_MONOTONIC
   */
  Json json(long monotonicSeconds) {
    Optional<Duration> lastRead = reads.reversed().stream().findFirst();
    return new Json()
        .put("time", at)
        .put("lease_dir", directory)
        .put("fault", fault)
        .put("read_us", lastRead.map(read -> read.toNanos() / 1000))
        .put("daemon", daemon.map(known -> known.json(monotonicSeconds)))
        .put("verdict", verdict.map(StatusVerdict::json))
        .put("guests", guests, ReportJson::encodeGuest)
        .put("hosts", hosts, this::json)
        .put(
            "leases",
            new Json()
                .put("total", counts.total())
                .put("held", counts.held())
                .put("free", counts.free())
                .put("damaged", counts.damaged())
                .put("unread", counts.unread()))
        .put("changes", changes, Change::json);
  }

  private Json json(SeenHost host) {
    long dead = host.age().deadAfter();
    return ViewJson.host(host, View.run(host.signed(), runs))
        .put("lost_after_seconds", host.age().lostAfter())
        .put("dead_after_seconds", dead == HostAge.NEVER ? Optional.empty() : dead);
  }
}
