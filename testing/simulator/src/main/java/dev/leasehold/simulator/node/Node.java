// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.node;

import dev.leasehold.engine.Resumption;
import dev.leasehold.simulator.host.SimProcess;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/** A simulated daemon process. Its methods block, and must be called from tasks of that daemon. */
public interface Node {

  /** Where lease files are. */
  String DIRECTORY = "/leases";

  /** The path of the lockspace's file. */
  String AREA = DIRECTORY + "/lockspace";

  /** Name of the lockspace. */
  String SPACE = "LS";

  /**
   * Joins the lockspace.
   *
   * @return the generation
   * @throws NodeException if it did not become a member
   */
  long join() throws NodeException;

  /**
   * Returns the state that a successor would find if this daemon were killed now; empty if it keeps
   * no journal.
   */
  default Optional<Resumption> left() {
    return Optional.empty();
  }

  /**
   * Makes the journal's disk full, or gives it room again.
   *
   * @param refuses tells for each entry whether it is refused; empty if the disk has room
   */
  default void journalIsFull(Optional<BooleanSupplier> refuses) {}

  /** Has {@code kill} run in the middle of the daemon's next journal entry. */
  default void onNextJournalEntry(Runnable kill) {}

  /**
   * Resumes the previous daemon's state, instead of the first join.
   *
   * @return the generation
   * @throws NodeException if the daemon did not become a member; the earlier holders then run
   *     without protection
   */
  default long resume(Resumption before) throws NodeException {
    throw new NodeException(0, "it cannot");
  }

  /**
   * Returns the connection of a process that the previous daemon has served.
   *
   * @throws NodeException if this daemon does not know the process
   */
  default Client connection(SimProcess process) throws NodeException {
    return connect(process);
  }

  /**
   * Leaves the lockspace, which kills the holders.
   *
   * @throws NodeException if the daemon has not left
   */
  void leave() throws NodeException;

  /** Whether the daemon considers itself a member of the lockspace now. Does no I/O. */
  boolean member();

  /** The host id that the daemon uses. */
  long hostId();

  /**
   * Registers a process as a client.
   *
   * @throws NodeException if the process has ended
   */
  Client connect(SimProcess process) throws NodeException;

  /**
   * Asks the owner of a lease to give it up.
   *
   * @throws NodeException if the request was not made
   */
  void request(String resource, boolean force) throws NodeException;

  /**
   * Takes a lease to remove its file, as a cleanup does: exclusively, and without waiting. The
   * daemon process itself is the holder.
   *
   * @throws NodeException if the lease was not acquired
   */
  Removal claim(String resource) throws NodeException;

  /** A lease that is held for the removal of its file. */
  interface Removal {
    /** The lease that is held. */
    Grant grant();

    /**
     * Removes the file. When this returns or throws, none of its I/O is in flight any more.
     *
     * @throws NodeException if the removal failed; the file may still exist
     */
    void remove() throws NodeException;

    /** Gives the lease up. */
    void drop();
  }

  /** A process's connection. */
  interface Client {
    /**
     * Acquires all wanted leases or none.
     *
     * @param maxWait how long to retry while a lease is in use; zero to give up at once
     * @throws NodeException if no lease was acquired
     */
    List<Grant> acquire(List<WantedLease> wants, Duration maxWait) throws NodeException;

    /**
     * Takes a share as the destination of a migration does: without a ballot, if the daemon can do
     * that and the owner hands the lease over.
     *
     * @throws NodeException if the lease was not acquired
     */
    default List<Grant> acquireInHandover(String resource) throws NodeException {
      return acquire(List.of(new WantedLease(resource, true, false)), Duration.ZERO);
    }

    /**
     * Releases one lease.
     *
     * @throws NodeException if the lease is not yet known to be free on the disk
     */
    void release(String resource) throws NodeException;

    /**
     * Converts a lease between shared and exclusive mode.
     *
     * @throws NodeException if the mode is unchanged
     */
    Grant convert(String resource, boolean shared) throws NodeException;

    /** Names of the leases that the daemon takes as held by this connection. No I/O. */
    List<String> held();

    /** Closes the connection, as the end of the process does. */
    void close();
  }
}
