// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

import dev.leasehold.cluster.store.DeadHostStall;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * One verification from its beginning to its verdict.
 *
 * @param hosts how many hosts take part
 * @param seconds how long they contend
 * @param ioTimeout in seconds
 */
record Trial(
    Path directory, int hosts, int seconds, int ioTimeout, Terminal terminal, Results results) {
  private static final int DEFAULT_IO_TIMEOUT = 10;
  private static final int MAX_IO_TIMEOUT = 255;

  /** The io timeout must allow for a transfer this many times slower than the slowest one seen. */
  private static final int MARGIN = 8;

  private static final int MEETING_SECONDS = 120;
  private static final int POLL_MILLIS = 200;

  void run() throws Failure {
    RendezvousDirectory session = RendezvousDirectory.in(directory);
    try {
      terminal.progress("testing file operations in " + directory);
      session.basics(results).run();
      contend(session);
    } catch (UnsafeStorageException e) {
      results.failed(e);
    } catch (IOException | StorageException e) {
      results.failed(Check.WRITING, Reason.of(e));
    } catch (InterruptedException e) {
      throw new Failure(ExitCode.IO_ERROR, "the verification was interrupted", e);
    } finally {
      session.remove(terminal);
    }
  }

  /** Contends for the lease. A single host runs two participants. */
  private void contend(RendezvousDirectory session) throws Failure, InterruptedException {
    List<Participant> participants = new ArrayList<>();
    try {
      for (int i = 0; i < (hosts == 1 ? 2 : 1); i++) {
        terminal.progress("joining a lockspace of its own, two io timeouts of " + ioTimeout + " s");
        participants.add(new Participant(session, ioTimeout, results));
      }
      Participant first = participants.getFirst();
      participants.forEach(Participant::start);
      if (meet(first, Math.max(2, hosts))) {
        await(participants);
      }
      results.finish();
      first.compareClocks(
          participants.stream().map(Participant::hostId).collect(Collectors.toSet()));
      first.proof().ifPresent(this::evaluate);
    } finally {
      results.finish();
      participants.forEach(Participant::close);
    }
  }

  private boolean meet(Participant first, int wanted) throws InterruptedException {
    long limit = System.nanoTime() + MEETING_SECONDS * 1_000_000_000L;
    while (first.hosts() < wanted && !results.isOver()) {
      if (System.nanoTime() > limit) {
        results.failed(
            Check.MEETING,
            "of %d hosts %d were seen within %d s; is it the same directory on all of them?"
                .formatted(wanted, first.hosts(), MEETING_SECONDS));
        return false;
      }
      terminal.progress(first.hosts() + " of " + wanted + " hosts are here");
      Thread.sleep(POLL_MILLIS);
    }
    results.ok(Check.MEETING, wanted + " hosts");
    return true;
  }

  private void await(List<Participant> participants) throws InterruptedException {
    long end = System.nanoTime() + seconds * 1_000_000_000L;
    while (!results.isOver() && System.nanoTime() < end) {
      terminal.progress(
          "%d s left; %d hosts, %d critical sections, writes p99 %s"
              .formatted(
                  (end - System.nanoTime()) / 1_000_000_000L,
                  participants.getFirst().hosts(),
                  participants.stream().mapToLong(Participant::sections).max().orElse(0),
                  Latencies.millis(results.writes.quantileNanos(0.99))));
      Thread.sleep(POLL_MILLIS);
    }
  }

  private void evaluate(SectionLog proof) {
    results.sections = proof.sections();
    results.handovers = proof.handovers();
    results.ok(Check.SECTOR_ATOMICITY, results.reads.count() + " reads");
    results.ok(Check.VISIBILITY, results.writes.count() + " writes");
    results.ok(
        Check.EXCLUSION,
        "%d sections, %d hand-overs between %d hosts"
            .formatted(proof.sections(), proof.handovers(), proof.owners()));
    if (proof.handovers() == 0) {
      results.failed(Check.CONTENTION, "only one host got the lease");
    }
  }

  // ---- the verdict, as text and as JSON ----

  boolean isSafe() {
    return results.firstFailure().isEmpty() && recommended() <= MAX_IO_TIMEOUT;
  }

  /** The recommended io timeout, in seconds. */
  private long recommended() {
    long slowest = Math.max(results.reads.slowestNanos(), results.writes.slowestNanos());
    return Math.max(minIoTimeout(), (slowest * MARGIN + 999_999_999L) / 1_000_000_000L);
  }

  private int minIoTimeout() {
    return results.stall.map(DeadHostStall::ioTimeout).orElse(DEFAULT_IO_TIMEOUT);
  }

  String text() {
    StringBuilder text = new StringBuilder();
    text.append("checks of ").append(directory).append("\n\n");
    for (Results.Result result : results.all()) {
      boolean failed = result.outcome() == Results.Outcome.FAILED;
      String outcome = failed ? "FAILED" : result.outcome().name().toLowerCase(Locale.ROOT);
      text.append(String.format("  %-8s %s", outcome, result.check().description()));
      text.append(result.detail().isEmpty() ? "" : ": " + result.detail()).append('\n');
    }
    if (results.writes.count() > 0) {
      text.append("\nwrites of one sector\n").append(results.writes.histogram());
      text.append("reads\n").append(results.reads.histogram());
      text.append("\nrecommended io timeout: ").append(recommended()).append(" s (").append(MARGIN);
      text.append(" times the slowest transfer, at least ").append(minIoTimeout()).append(")\n");
    }
    return text.append('\n').append(message()).append('\n').toString();
  }

  private String message() {
    Optional<Results.Result> failure = results.firstFailure();
    if (failure.isPresent()) {
      return "NOT SAFE for leases: " + failure.get().check().description() + ": this check failed.";
    }
    if (!isSafe()) {
      return "NOT SAFE for leases: it is too slow, no io timeout allows for it.";
    }
    String verdict =
        hosts == 1
            ? "No problem was found, as far as one host can see. Run it on two hosts at the same"
                + " time, with --hosts 2, before you rely on it."
            : "Safe for leases, if each of the %d hosts says so. A host sees only its own reads."
                .formatted(hosts);
    return verdict + results.stall.map(Trial::caveat).orElse("");
  }

  private static String caveat(DeadHostStall stall) {
    return ("\nBut %s. Their guests survive that only with an io timeout of at least %d s, which"
            + " \"leasehold setup\" sets, and without fast failover.")
        .formatted(stall.description(), stall.ioTimeout());
  }

  AsJson json() {
    return new AsJson(
        directory.toString(),
        isSafe(),
        hosts,
        ioTimeout,
        recommended(),
        results.sections,
        results.handovers,
        latency(results.writes),
        latency(results.reads),
        results.all().stream().map(Trial::check).toList());
  }

  private static CheckJson check(Results.Result result) {
    return new CheckJson(
        result.check().id(), result.outcome(), result.check().description(), result.detail());
  }

  private static LatencyJson latency(Latencies latencies) {
    return new LatencyJson(
        latencies.count(),
        latencies.quantileNanos(0.5) / 1000,
        latencies.quantileNanos(0.99) / 1000,
        latencies.slowestNanos() / 1000);
  }

  record AsJson(
      String directory,
      boolean safe,
      int hosts,
      int ioTimeout,
      long recommendedIoTimeout,
      long sections,
      long handovers,
      LatencyJson writeLatency,
      LatencyJson readLatency,
      List<CheckJson> checks) {}

  record CheckJson(String name, Results.Outcome outcome, String what, String detail) {}

  record LatencyJson(long count, long p50Us, long p99Us, long maxUs) {}
}
