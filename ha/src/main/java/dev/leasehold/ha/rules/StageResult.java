// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.ha.record.MoveCause;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.libvirt.client.DomainState;
import java.util.Optional;

/** What the worker of a {@link Stage} returns. Immutable. */
public sealed interface StageResult {

  /** The calls have succeeded. */
  record Done() implements StageResult {}

  /** The worker has the last outcome of the order, which may be a refusal. */
  record Answer(RequestOutcome outcome) implements StageResult {}

  /** The guest's record has changed during the calls, so they have decided nothing. */
  record Outdated() implements StageResult {}

  /** A move is to make this attempt. */
  record Planned(Attempt attempt) implements StageResult {}

  /** A guest must not move, or its migration has made no progress. */
  record Obstacle(MoveCause cause) implements StageResult {}

  /**
   * The answer of another host's libvirt.
   *
   * @param state the guest's state there; empty if that libvirt cannot be asked
   */
  record Seen(Optional<DomainState> state) implements StageResult {}

  /**
   * A call has failed.
   *
   * @param error the text of libvirt or of the system, which is only shown
   * @param isRefusal whether libvirt has answered, so that the call is known to have had no effect
   * @param isTemporary whether a migration that has failed in this way may work later
   */
  record Failed(String error, boolean isRefusal, boolean isTemporary) implements StageResult {}

  /** The worker was called off before it had changed anything. It may still hang in a call. */
  record Abandoned() implements StageResult {}
}
