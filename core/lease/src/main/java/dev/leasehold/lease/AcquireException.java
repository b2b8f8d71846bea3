// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import java.util.Optional;

/** A Paxos lease was not acquired, or not converted. */
public final class AcquireException extends LeaseException {
  private static final long serialVersionUID = 1L;

  private final transient Optional<LeaderRecord> leader;
  private final transient Optional<PendingRelease> retract;

  AcquireException(ErrorCode code, String detail, Optional<LeaderRecord> leader) {
    super(code, detail);
    this.leader = leader;
    this.retract = Optional.empty();
  }

  /**
   * Creates a failure after which {@code retract}, if present, must be attempted until it is
   * settled.
   */
  public AcquireException(LeaseException cause, Optional<PendingRelease> retract) {
    super(cause.code(), cause.detail(), cause);
    this.leader = cause instanceof AcquireException refused ? refused.leader : Optional.empty();
    this.retract = retract;
  }

  /**
   * The leader record that caused the refusal, if there is one. With ACQUIRE_IDLIVE, _OWNED,
   * _OTHER, _OWNED_RETRY and _SHRETRY it names the owner of the lease.
   */
  public Optional<LeaderRecord> leader() {
    return leader;
  }

  /**
   * The unfinished retraction of our proposal, if other hosts might still make us the owner
   * (docs/spec/algorithms.md 3.6). The caller must run {@link PendingRelease#attempt} in the
   * background (at once, then after one io timeout, then every two io timeouts), and must not
   * acquire this lease before the retraction is done.
   */
  public Optional<PendingRelease> retract() {
    return retract;
  }
}
