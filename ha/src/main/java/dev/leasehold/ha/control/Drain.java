// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.ha.record.MoveCause;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import java.io.IOException;
import java.util.List;
import java.util.Optional;

/**
 * Begins a {@link Move} for each guest that a request is about, also for those that arrive
 * meanwhile, and waits until all moves have ended (docs/guide/maintenance.md).
 */
final class Drain extends Operation {
  private final MovePlanner planner = new MovePlanner(this);

  Drain(Job job) {
    super(job, Request.ALL_GUESTS);
  }

  @Override
  String name() {
    return "of the drain"; // Messages put this after the word "guest".
  }

  @Override
  Optional<RequestOutcome> carryOut() throws IOException {
    // A guest may be on its way here from a host that has not yet seen that this one is drained.
    var _ = freshSnapshot();
    boolean isDrain = job.request().kind() == Request.Kind.DRAIN;
    do {
      proceed("");
      if (isDrain && isEnded()) {
        job.cancel();
      }
      if (isDrain || job.moves().findAny().isEmpty()) {
        beginMoves();
      }
      job.moves().forEach(Move::reportLateDeath);
      ports.tasks().sleep(POLL);
    } while (job.moves().anyMatch(it -> it.phase() != Phase.ENDED)
        || (isDrain && (mayGetGuest() || !untried().isEmpty())));
    job.moves().forEach(Move::reportLateDeath);
    if (!isDrain) {
      MoveCause cause =
          job.isCancelled() ? MoveCause.Code.CANCELLED.of() : MoveCause.Code.NOT_RUNNING.of(here());
      String guest = job.desk().controllerOf(job.request().subject()).name();
      return Optional.of(Code.STAYS.of(guest).because(cause))
          .filter(_ -> job.moves().findAny().isEmpty());
    }
    List<String> staying =
        planner.chosenGuests().stream().map(it -> it.guest().name()).sorted().toList();
    return Optional.of(
        staying.isEmpty()
            ? Code.HOST_EMPTY.of(here())
            : Code.HOST_NOT_EMPTY.of(here(), String.join(", ", staying)));
  }

  /** Whether an administrator has ended the drain of this host. */
  private boolean isEnded() {
    return !job.isCancelled() && job.desk().isDrained().equals(Optional.of(false));
  }

  /** Whether an earlier start or cold move may yet give this host a process. */
  private boolean mayGetGuest() {
    return !job.isCancelled()
        && job.desk()
            .unfinished()
            .takeWhile(it -> !it.equals(this))
            .anyMatch(it -> it instanceof Start || it instanceof Move);
  }

  /** Returns the chosen guests for which this job has no move yet. */
  private List<GuestProcess> untried() {
    return planner.chosenGuests().stream()
        .filter(_ -> !job.isCancelled())
        .filter(guest -> job.moves().noneMatch(it -> it.uuid.equals(guest.guest().uuid())))
        .toList();
  }

  private void beginMoves() throws IOException {
    for (GuestProcess guest : untried()) {
      job.begin(new Move(job, guest.guest(), guest.id(), guest.memory()));
    }
  }
}
