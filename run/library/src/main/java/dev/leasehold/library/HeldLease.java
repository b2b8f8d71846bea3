// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.library;

import dev.leasehold.run.ProcessLease;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * A lease that this process has acquired. It is renewed in the background until it is closed.
 * Thread-safe: a lease does not belong to the thread that acquired it.
 *
 * <h2>When a lease is lost</h2>
 *
 * <p>All times here are the defaults. A lease is lost when its last renewal is 80 s (eight
 * {@linkplain Leasehold#open(java.nio.file.Path, java.time.Duration) io timeouts}) old, because the
 * storage does not answer or this process was paused. If a daemon holds the lease, it is also lost
 * when the connection to that daemon ends. Under systemd, the connection outlasts a restart or a
 * crash of the daemon. A lost lease never becomes valid again. Then:
 *
 * <ol>
 *   <li>{@link #isValid} returns false, and the {@linkplain #onLoss callbacks} are called.
 *   <li>The program has 15 s to stop its work and to {@link #close} the lease.
 *   <li><b>If the lease is still open then, the whole process is killed</b> with SIGKILL. No
 *       shutdown hook runs, and child processes are not killed.
 *   <li>Another host can acquire the lease 140 s after its last renewal, and not earlier, except in
 *       the two cases below.
 * </ol>
 *
 * <p>The 15 s count from the loss, also if the process is paused meanwhile. In two cases another
 * host may get the lease early, so the process is killed at once. One is that somebody has
 * overwritten this host's heartbeat on the storage. The other is that the connection to the daemon
 * has ended, and a new daemon has joined the directory. After a long pause and in these two cases,
 * the process may be killed before a callback has run.
 *
 * <h2>What is guaranteed</h2>
 *
 * <p>While an exclusive lease is valid, no other lease of its name is valid, on any host. This
 * assumes storage that neither caches nor loses writes, and that no administrator resets the lease
 * or releases it by force.
 *
 * <p>That alone does not keep the <em>work</em> of two holders from overlapping, because a process
 * can be paused just after it has checked its lease. If the host's {@linkplain Leasehold#usesDaemon
 * daemon} holds the lease and has a watchdog, the process is dead or its host is reset before
 * another host gets the lease. Without a daemon, a paused process can kill itself only once it runs
 * again, and its other threads may work for a moment before that. In both cases a request that was
 * already sent to another system can arrive late. Send the {@linkplain #fencingToken fencing token}
 * along, so that the receiver can reject such a request.
 */
public final class HeldLease implements AutoCloseable {
  private final String name;
  private final boolean shared;
  private final ProcessLease lease;

  HeldLease(String name, boolean shared, ProcessLease lease) {
    this.name = name;
    this.shared = shared;
    this.lease = lease;
  }

  /** {@return the name under which the lease was acquired} */
  public String name() {
    return name;
  }

  /** {@return whether others may hold this lease as a shared lease at the same time} */
  public boolean isShared() {
    return shared;
  }

  /**
   * Returns a number that is higher than that of every earlier exclusive holder of this lease. A
   * system that remembers the highest token it has seen can reject late requests of former holders.
   *
   * <p>Tokens are positive, and may skip numbers. They survive restarts of all hosts and {@code
   * leasehold cleanup}. If the lease's file is removed by other means, the lease is refused until
   * an administrator resets it.
   *
   * @return the token, which stays the same after the lease was lost or closed
   * @throws IllegalStateException if the lease is shared, because its holders have no order
   */
  public long fencingToken() {
    if (shared) {
      throw new IllegalStateException("the shared lease " + name + " has no fencing token");
    }
    return lease.lver();
  }

  /**
   * Checks the lease without accessing the storage, which is cheap enough for every step of the
   * work. The lease also expires while the process is paused or the host is suspended, and this
   * check notices that.
   *
   * @return whether the lease is neither lost nor closed
   */
  public boolean isValid() {
    return lease.invalidReason().isEmpty();
  }

  /**
   * Checks the lease as {@link #isValid} does.
   *
   * @throws LeaseLostException if the lease is lost or closed
   */
  public void ensureValid() throws LeaseLostException {
    Optional<String> why = lease.invalidReason();
    if (why.isPresent()) {
      throw new LeaseLostException(why.get());
    }
  }

  /**
   * Adds a callback that is called once if the lease is lost before it is closed. If the lease was
   * lost already, the callback is called at once. Each callback runs on a new thread, and may
   * block. It should stop the work, for example by interrupting the working thread. Do not close
   * the lease before the work has stopped.
   *
   * <p>The callbacks start a moment after {@link #isValid} has become false. If the lease is closed
   * in that moment, they are not called. A callback that has started may still run after {@link
   * #close}.
   *
   * @param callback receives the reason for the loss
   */
  public void onLoss(Consumer<? super LeaseLostException> callback) {
    Objects.requireNonNull(callback, "callback");
    lease.onLoss(why -> callback.accept(new LeaseLostException(why)));
  }

  /**
   * Releases the lease. Finish or flush all protected writes first, because another host may get
   * the lease at once. A second call does nothing.
   *
   * <p>Unless the lease is lost, this waits until the release is written, even if the thread is
   * interrupted. If the storage fails, no exception is thrown, and the release goes on in the
   * background.
   */
  @Override
  public void close() {
    lease.release();
  }

  @Override
  public String toString() {
    return shared ? "shared lease " + name : "lease " + name + " with token " + lease.lver();
  }
}
