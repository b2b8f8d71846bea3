// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.report.status.Detail;
import dev.leasehold.report.status.LeaseQuery;
import dev.leasehold.report.status.StoreReport;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/**
 * Reads from the storage for a read-only command that needs more than the daemon's report has, such
 * as the sealed records, which only root may see. The command stops waiting for that read as soon
 * as the daemon finds that the storage does not answer.
 */
public final class WatchedRead {
  private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);

  /** After this many polls, a read counts as hanging although no daemon says so. */
  private static final int MAX_POLLS = 60;

  private WatchedRead() {}

  /**
   * A read of the storage, which runs on another thread.
   *
   * @param <E> a further exception that the read throws
   */
  @FunctionalInterface
  public interface Read<E extends Exception> {
    /** Reads from the storage, and blocks while that storage hangs. */
    void run() throws Failure, E;
  }

  /**
   * Reads from the configured lease store, unless its storage is known to hang.
   *
   * @return empty if the read has ended; else words which say that the storage does not answer
   */
  public static <E extends Exception> Optional<String> of(LeaseholdConfig config, Read<E> read)
      throws Failure, E {
    LeaseDirectory store = LeaseDirectory.ofDaemon(config.diskLeaseDir());
    Optional<String> outage = reported(store).flatMap(WatchedRead::outage);
    return outage.isPresent() ? outage : begin(store, read);
  }

  /** Like {@link #of}, for a store whose storage has just answered. */
  public static <E extends Exception> Optional<String> begin(LeaseDirectory store, Read<E> read)
      throws Failure, E {
    return await(
        read, () -> reported(store).flatMap(WatchedRead::outage), store.path(), POLL_INTERVAL);
  }

  static Optional<StoreReport> reported(LeaseDirectory store) {
    return Reports.fromDaemon(store, Detail.HOSTS, LeaseQuery.NOTHING).map(Reports.Reported::store);
  }

  private static Optional<String> outage(StoreReport store) {
    return store.staleness(store.readAt(), HostPorts.clock().wallTime()).filter(_ -> store.hangs());
  }

  /**
   * Begins the read, and polls {@code outage} until the read has ended.
   *
   * @param store the path of the store, for the message
   */
  @SuppressWarnings("unchecked") // The read throws no other checked exception than Failure and E.
  static <E extends Exception> Optional<String> await(
      Read<E> read, Supplier<Optional<String>> outage, String store, Duration interval)
      throws Failure, E {
    FutureTask<Optional<String>> task =
        new FutureTask<>(() -> {
          read.run();
          return Optional.empty();
        });
    Thread.ofPlatform().daemon().start(task);
    for (int poll = 0; poll < MAX_POLLS; poll++) {
      try {
        return task.get(interval.toNanos(), TimeUnit.NANOSECONDS);
      } catch (TimeoutException | InterruptedException e) {
        Optional<String> message = outage.get();
        if (message.isPresent() && !task.isDone()) {
          return message;
        }
      } catch (ExecutionException e) {
        if (e.getCause() instanceof Error error) {
          throw error;
        }
        throw (E) Objects.requireNonNull(e.getCause());
      }
    }
    return Optional.of(StoreReport.Fault.hanging(store).message());
  }
}
