// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.io;

import dev.leasehold.linux.FileCredentials;
import dev.leasehold.linux.IoProgress;
import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * Runs operations on names (open, link, list …) on threads of {@link IoThreads}, so that a caller
 * waits no longer than its deadline. The number of concurrent operations on each path is limited,
 * so that retries on storage that hangs for hours cannot use up all threads. Thread-safe.
 *
 * @param slots a semaphore for each path on which an operation is under way
 */
record FileTasks(IoThreads threads, Map<String, Semaphore> slots) {
  /** The most operations that may be in progress for one path. */
  static final int PER_PATH = 16;

  FileTasks(IoThreads threads) {
    this(threads, new ConcurrentHashMap<>());
  }

  /** An operation on a name. */
  interface Body<T> {
    /**
     * Runs once, on a thread that may hang.
     *
     * @param abandoned whether the caller has stopped waiting; the operation should then begin
     *     nothing new
     */
    T run(BooleanSupplier abandoned) throws StorageException;
  }

  /** What the caller gets if the deadline passes first. */
  interface Late<T> {
    /**
     * Called once, at the deadline.
     *
     * @param inProgress whether the operation has not ended yet
     */
    T result(BooleanSupplier inProgress) throws StorageException;

    /** Reports a missed deadline as a timeout error. */
    static <T> Late<T> fault(String path, String cannot) {
      return _ -> {
        throw FileErrors.timedOut(path, cannot);
      };
    }
  }

  /**
   * Runs {@code body} and waits for its result.
   *
   * @param discard gets a result that comes too late
   * @throws StorageException as the body; with EAGAIN if it was not even begun
   */
  <T> T run(String path, Body<T> body, Consumer<T> discard, Late<T> late, Duration timeout)
      throws StorageException {
    Deadline deadline = Deadline.in(timeout);
    return start(path, body, discard, deadline).await(deadline, late);
  }

  /** As {@link #run}, but the timeout applies to each system call that the body makes. */
  <T> T runSeries(String path, Body<T> body, Consumer<T> discard, Late<T> late, Duration timeout)
      throws StorageException {
    Task<T> task = start(path, body, discard, Deadline.in(timeout));
    Duration left = timeout;
    while (left.isPositive() && !Deadline.in(left).park(task, () -> task.done)) {
      left = timeout.minus(task.progress.unanswered());
    }
    return task.await(Deadline.in(Duration.ZERO), late);
  }

  private <T> Task<T> start(String path, Body<T> body, Consumer<T> discard, Deadline deadline)
      throws StorageException {
    requireUsable(path);
    Semaphore slot = slots.computeIfAbsent(path, _ -> new Semaphore(PER_PATH));
    if (!deadline.acquire(slot)) {
      throw FileErrors.of(
          Errno.EAGAIN,
          path,
          PER_PATH + " earlier operations on it have not ended: its storage hangs");
    }
    Task<T> task = new Task<>(path, body, discard, () -> leave(path, slot));
    if (!threads.start(task)) {
      leave(path, slot);
      throw FileErrors.of(Errno.EAGAIN, path, "not tried: the system gives no further thread");
    }
    return task;
  }

  /**
   * As {@link #run}, for an operation whose result needs no closing. A missed deadline is thrown as
   * a timeout error.
   */
  <T> T get(String path, String cannot, Body<T> body, Duration timeout) throws StorageException {
    return run(path, body, _ -> {}, Late.fault(path, cannot), timeout);
  }

  /** Refuses a path that the kernel would read differently from how it is written. */
  private static void requireUsable(String path) throws StorageException {
    if (!path.startsWith("/")) {
      throw FileErrors.of(Errno.EINVAL, path, "is not an absolute path: begin it with /");
    }
    if (path.indexOf('\0') >= 0) {
      throw FileErrors.of(Errno.EINVAL, path, "a path cannot have a NUL character");
    }
    if (!StandardCharsets.UTF_8.newEncoder().canEncode(path)) {
      throw FileErrors.of(Errno.EILSEQ, path, "has characters that UTF-8 does not know");
    }
  }

  /**
   * Frees the slot. A concurrent caller may get another semaphore for the path, which is tolerated.
   */
  private void leave(String path, Semaphore slot) {
    slot.release();
    slots.computeIfPresent(path, (_, one) -> one.availablePermits() == PER_PATH ? null : one);
  }

  /**
   * An operation that may hang, and its result, which goes either to the waiting caller or, when it
   * is late, to the discarder: always to exactly one of them. Thread-safe.
   */
  static final class Task<T> implements IoThreads.Job {
    private final String path;
    private final Body<T> body;
    private final Consumer<T> discard;
    private final Runnable ended;
    private final Optional<FileCredentials> credentials = FileCredentials.current();
    private final Thread caller = Thread.currentThread();
    private final IoProgress progress = new IoProgress();

    /**
     * Completed by the caller at its deadline or by the operation at its end, whichever comes
     * first.
     */
    private final CompletableFuture<T> result = new CompletableFuture<>();

    private volatile boolean done;

    /**
     * @param discard closes what a late operation has opened
     * @param ended run when the operation has ended, however late
     */
    Task(String path, Body<T> body, Consumer<T> discard, Runnable ended) {
      this.path = path;
      this.body = body;
      this.discard = discard;
      this.ended = ended;
    }

    @Override
    public void run() {
      FileCredentials.with(credentials, () -> progress.track(this::decide));
    }

    private void decide() {
      try {
        T value = body.run(result::isDone);
        if (!result.complete(value)) {
          discard.accept(value);
        }
      } catch (StorageException e) {
        result.completeExceptionally(withUserHint(e));
      } catch (Throwable e) { // The caller is waiting and must learn of every failure.
        result.completeExceptionally(
            FileErrors.of(Errno.EIO, path, "the operation failed: " + Reason.of(e)));
      }
    }

    /**
     * Adds to a permission error the user whose rights were used. Without that the error would be
     * confusing, because root, who reads the log, may well be able to open the file.
     */
    private StorageException withUserHint(StorageException error) {
      boolean ofRights = error.errno() == Errno.EACCES || error.errno() == Errno.EPERM;
      return credentials.isPresent() && ofRights
          ? new StorageException(
              error.errno(),
              error.path(),
              "%s; it is opened with the rights of user %s, who asked for it"
                  .formatted(error.getMessage(), credentials.get().uid()))
          : error;
    }

    @Override
    public void publish() {
      done = true;
      LockSupport.unpark(caller);
      ended.run();
    }

    /** Waits for the result, on the thread that has made this task. */
    T await(Deadline deadline, Late<T> late) throws StorageException {
      if (!deadline.park(this, () -> done) && result.cancel(false)) {
        return late.result(() -> !done);
      }
      if (result.isCompletedExceptionally()
          && result.exceptionNow() instanceof StorageException error) {
        throw error;
      }
      return result.join();
    }
  }
}
