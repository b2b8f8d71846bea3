// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.outage.Outages;
import dev.leasehold.engine.rindex.ResourceIndexes;
import dev.leasehold.ondisk.LeaseException;
import java.util.Optional;

/**
 * The entry point of the engine, for the command line, the sockets and programs that embed it.
 *
 * <p>A call blocks the calling task until its work is done, unless it says otherwise; no call is
 * delayed by another one that waits or by storage that hangs, except where both concern the same
 * lease. Every method may be called from any task at any time.
 *
 * <p>Errors are {@link LeaseException}s with the code that sanlock gives in the same situation
 * (docs/spec/algorithms.md appendix A) and a human-readable message.
 */
public interface LeaseManager extends AutoCloseable {

  /** Joining and leaving lockspaces, and what is seen of the other hosts. */
  Lockspaces lockspaces();

  /** Keeping leases through an outage of the storage. */
  Outages outages();

  /** Holders and their leases. */
  Leases leases();

  /** Operations on resource indexes. */
  ResourceIndexes resourceIndexes();

  /** Adds a listener, which receives all events from now on. */
  void addListener(LeaseListener listener);

  /** Removes a listener. Calls that are under way or queued may still reach it. */
  void removeListener(LeaseListener listener);

  /** The configuration this engine was started with. */
  EngineConfig config();

  /** The engine's lockspaces, leases and holders at one moment. Does no I/O. */
  EngineSnapshot state();

  /**
   * Resumes what the previous process had in the same boot of the host: its host leases with their
   * generations, its leases, and the holders that still run. Call this once, before any other
   * method. It returns when it is known what is held, so it blocks for as long as the storage
   * hangs.
   */
  void resume(Resumption before, Successor successor);

  /** The callbacks by which the caller takes part in {@link LeaseManager#resume}. */
  interface Successor {
    /** Runs the work of resuming one lockspace, with the rights with which it was joined. */
    default void with(Resumption.Joined lockspace, Runnable work) {
      work.run();
    }

    /**
     * Called when it is known whether a lockspace is resumed.
     *
     * @param failure why it is not resumed, or empty. After a failure its holders are being
     *     stopped, and it is not joined again until they have exited
     */
    void decided(Resumption.Joined lockspace, Optional<LeaseException> failure);
  }

  /**
   * Registers this very process as a holder, for programs that embed the engine.
   *
   * @param label the name of the holder, for status, notes and messages
   * @throws LeaseException ESRCH (-3) if the process cannot be watched
   */
  LeaseSession session(HolderLabel label) throws LeaseException;

  /**
   * Ends the engine if no lockspace exists in any state, or by force.
   *
   * <p>Without force, a refused shutdown changes nothing (docs/spec/algorithms.md 7.5); unlike in
   * sanlock, no waiting call is cancelled (docs/spec/algorithms.md 8, item 28). With force every
   * lockspace is left: holders of leases in it are killed at once (SIGKILL), waiting calls are
   * cancelled, and the call returns when all lockspaces are gone, which takes as long as a holder
   * cannot be killed or its storage hangs.
   *
   * @throws LeaseException EBUSY (-16) if not forced and a lockspace exists
   */
  void shutdown(boolean force) throws LeaseException;

  /**
   * Shuts the engine down cleanly: releases the leases of every holder on disk, leaves every
   * lockspace, and returns when all are gone. A holder whose leases cannot be released is not
   * killed: those leases become free together with the host lease.
   */
  @Override
  void close();
}
