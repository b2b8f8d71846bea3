// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.Failure;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.ondisk.ErrorCode;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Where {@link ProcessLeases} gets its leases: from this host's daemon, or from an engine in this
 * process. Thread-safe. A thread that calls a method which does I/O must not be interrupted.
 */
interface LeaseSource {
  /** Tries once to acquire a lease, without waiting for its holder. */
  Outcome attempt(Disk lease) throws Failure;

  /** Gives up the host id, if there is one. All leases must have been released. */
  void close();

  /** The result of an attempt. */
  sealed interface Outcome permits Denial, Grant {}

  /**
   * The lease was not acquired.
   *
   * @param explanation finds out who holds the lease, which may do I/O
   */
  record Denial(ErrorCode code, Supplier<Refusal> explanation) implements Outcome {}

  /** A lease that was acquired. Only {@link #release} does I/O or blocks. */
  non-sealed interface Grant extends Outcome {
    /** The version of the lease, if it is exclusive. */
    long lver();

    /** When the lease expires without another renewal, in boot-time nanoseconds. */
    long validUntil();

    /** Why the lease was lost, if that is known already. */
    Optional<String> loss();

    /** Whether other hosts may have taken the lost lease early, so that no grace period is left. */
    boolean mayBeTaken();

    /**
     * Gives the lease up. If that cannot be written now, it is done in the background.
     *
     * @param isLost whether the lease was lost; the storage is then not waited for
     */
    void release(boolean isLost);
  }
}
