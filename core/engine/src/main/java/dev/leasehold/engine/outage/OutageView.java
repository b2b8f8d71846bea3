// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.outage;

import dev.leasehold.ondisk.OutageTerms;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * This host's readiness for, or progress in, a storage outage in one lockspace.
 *
 * @param hasLeaseholdFormat whether the lockspace has Leasehold's format, or is being converted to
 *     it
 * @param unconverted the first host ids whose delta leases still have sanlock's format. No host
 *     states outage terms while there is such a host id
 * @param terms the terms that this host obeys; empty if its leases run out after 8 io timeouts
 * @param unrenewed the time since the last renewal began
 * @param isOverdue whether a renewal is missing, so that the leases are being prolonged if they can
 * @param isSurviving whether they are being prolonged, and the limit is not near
 * @param isCommon whether an outage is announced, or no other host renews: each live daemon, if
 *     there is any, has lately said that its own renewal is overdue
 * @param isRecovering whether the storage is back after an outage that ended in the last minutes,
 *     perhaps under the previous daemon
 * @param remaining for how long the leases are good, whatever happens from now on
 * @param untilLimit for how long they can be prolonged at most; zero without terms
 * @param witnesses by rising host id
 * @param fault why this host's notes cannot be saved, if they cannot
 */
public record OutageView(
    boolean hasLeaseholdFormat,
    List<Long> unconverted,
    Optional<OutageTerms> terms,
    Duration unrenewed,
    boolean isOverdue,
    boolean isSurviving,
    boolean isCommon,
    boolean isRecovering,
    Duration remaining,
    Duration untilLimit,
    List<WitnessView> witnesses,
    Optional<String> fault) {

  /**
   * One witness of this host.
   *
   * @param answer what it has answered lately; empty if it does not answer
   */
  public record WitnessView(long hostId, Optional<PromiseMessage.AnswerKind> answer) {
    /** Whether this host can expect the promises that it needs of this witness. */
    public boolean promises() {
      return answer.filter(verdict -> verdict != PromiseMessage.AnswerKind.REFUSED).isPresent();
    }
  }

  /** Copies the lists. */
  public OutageView {
    unconverted = List.copyOf(unconverted);
    witnesses = List.copyOf(witnesses);
  }

  /** Whether the leases would outlive, or are outliving, an outage of the storage. */
  public boolean survivesOutage() {
    return terms.isPresent() && witnesses.stream().allMatch(WitnessView::promises);
  }
}
