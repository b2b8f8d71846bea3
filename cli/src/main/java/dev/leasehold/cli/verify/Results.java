// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

import dev.leasehold.cluster.store.DeadHostStall;
import dev.leasehold.storage.Reason;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** The results of the verification so far. Thread-safe. */
final class Results {
  final Latencies reads = new Latencies();
  final Latencies writes = new Latencies();

  /** The number of critical sections that the final read has found. */
  volatile long sections;

  volatile long handovers;

  /**
   * What is known of this type of file system. No host dies in a verification, so none shows it.
   */
  volatile Optional<DeadHostStall> stall = Optional.empty();

  private final Map<Check, Result> results = new LinkedHashMap<>();
  private final List<Thread> threads = new ArrayList<>();
  private volatile boolean over;

  /** The outcome of a check. */
  enum Outcome {
    /** The property holds, as far as it was tested. */
    OK,
    /** The property does not hold, so leases are not safe here. */
    FAILED,
    /** The property holds, with a remark. */
    NOTE,
    /** The property could not be tested. */
    SKIPPED
  }

  /**
   * One line of the verdict.
   *
   * @param detail figures, or what is wrong
   */
  record Result(Check check, Outcome outcome, String detail) {}

  /** Notes the outcome of a check. A failure is never replaced by a later outcome. */
  synchronized void add(Check check, Outcome outcome, String detail) {
    Result before = results.get(check);
    if (before == null || before.outcome() != Outcome.FAILED) {
      results.put(check, new Result(check, outcome, detail));
    }
  }

  void ok(Check check, String detail) {
    add(check, Outcome.OK, detail);
  }

  void failed(Check check, String detail) {
    add(check, Outcome.FAILED, detail);
  }

  void failed(UnsafeStorageException why) {
    failed(why.check(), String.valueOf(why.getMessage()));
  }

  synchronized List<Result> all() {
    return List.copyOf(results.values());
  }

  Optional<Result> firstFailure() {
    return all().stream().filter(result -> result.outcome() == Outcome.FAILED).findFirst();
  }

  /** What a thread does. */
  interface Work {
    void run() throws UnsafeStorageException, InterruptedException;
  }

  /** Starts a thread of the verification. An exception in it ends the whole verification. */
  void start(Work work) {
    threads.add(Thread.ofPlatform().daemon().start(() -> finish(work)));
  }

  private void finish(Work work) {
    try {
      work.run();
      return;
    } catch (UnsafeStorageException e) {
      failed(e);
    } catch (InterruptedException | RuntimeException e) {
      failed(Check.IO, "ended early: " + Reason.of(e));
    }
    over = true;
  }

  /** Tells all threads to come to an end, and waits for them. */
  void finish() throws InterruptedException {
    over = true;
    for (Thread thread : threads) {
      thread.join();
    }
  }

  boolean isOver() {
    return over;
  }
}
