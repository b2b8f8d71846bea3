// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/**
 * Runs each examination of a guest's storage on another thread, so that a mount which hangs holds
 * up no guest on other storage. While one examination hangs, guests with the same mounts are not
 * examined. Thread-safe.
 */
final class Examinations {
  private static final int MAX_HANGING = 8;
  private static final String HANGS = "the storage of its disks does not answer; check the mounts";

  /** The examinations that have not ended in time, by the mount points of their guests. */
  private final Map<Set<String>, FutureTask<?>> hanging = new ConcurrentHashMap<>();

  private final Executor threads =
      Executors.newCachedThreadPool(
          Thread.ofPlatform().daemon().name("leasehold-examination").factory());

  /** Returns the sets of mount points on which an examination hangs. */
  Set<Set<String>> hanging() {
    hanging.values().removeIf(FutureTask::isDone);
    return Set.copyOf(hanging.keySet());
  }

  /**
   * Runs an examination, and waits for its result.
   *
   * @param mounts gives the mount points of the guest, without touching them
   * @throws IOException if the examination fails, takes too long, or uses mounts on which an
   *     earlier examination still hangs
   */
  <T> T run(Supplier<Set<String>> mounts, Duration limit, Callable<T> examination)
      throws IOException {
    Set<Set<String>> avoided = hanging();
    if (avoided.size() >= MAX_HANGING
        || (!avoided.isEmpty() && avoided.stream().anyMatch(mounts.get()::containsAll))) {
      throw new IOException(HANGS);
    }
    FutureTask<T> task = new FutureTask<>(examination);
    threads.execute(task);
    try {
      return task.get(limit.toNanos(), TimeUnit.NANOSECONDS);
    } catch (ExecutionException e) {
      throw new IOException(Reason.of(Objects.requireNonNullElse(e.getCause(), e)), e);
    } catch (TimeoutException e) {
      hanging.put(mounts.get(), task);
      throw new IOException(HANGS, e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException(Reason.of(e), e);
    }
  }
}
