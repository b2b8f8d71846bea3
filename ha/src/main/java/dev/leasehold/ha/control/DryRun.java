// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.ha.placement.MovePlan;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.libvirt.leases.Guest;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** Tells what a drain or a move would do with each guest, and changes nothing. */
final class DryRun extends Operation {
  /** The guest to blame if the dry run hangs. */
  private volatile String examined = "of the dry run";

  DryRun(Job job) {
    super(job, job.request().subject());
  }

  @Override
  String name() {
    return examined;
  }

  @Override
  void examine(Guest guest) throws Abandoned {
    examined = guest.name();
    super.examine(guest);
  }

  @Override
  Optional<RequestOutcome> carryOut() throws IOException {
    MovePlanner planner = new MovePlanner(this);
    List<GuestProcess> guests = planner.chosenGuests();
    List<MovePlan.Step> steps = planner.plan(guests, Set.of(), Optional.empty());
    List<String> staying = new ArrayList<>();
    for (int i = 0; i < guests.size(); i++) {
      Guest guest = guests.get(i).guest();
      examine(guest);
      switch (steps.get(i)) {
        case MovePlan.Migrate move -> {
          planner.warnOfNoReturn(guest, move.host());
          move.warning().ifPresent(it -> job.add(Code.OVERCOMMITS.of(guest.name(), it)));
          String proviso = move.proviso().map(", "::concat).orElse("");
          job.add(Code.WOULD_MIGRATE.of(guest.name(), move.host(), proviso));
        }
        case MovePlan.MoveCold move ->
            job.add(
                Code.WOULD_MOVE_COLD
                    .of(guest.name(), move.host(), move.loss())
                    .because(move.cause()));
        case MovePlan.Stay stay -> {
          job.add(Code.WOULD_STAY.of(guest.name()).because(stay.cause()));
          staying.add(guest.name());
        }
      }
    }
    if (job.request().kind() != Request.Kind.DRAIN) {
      boolean isOfOneGuest = !uuid.equals(Request.ALL_GUESTS);
      return isOfOneGuest && guests.isEmpty()
          ? Optional.of(Code.HAS_LEFT.of(controller().name(), here()))
          : Optional.empty();
    }
    return Optional.of(
        staying.isEmpty()
            ? Code.WOULD_BE_EMPTY.of(here())
            : Code.WOULD_KEEP.of(here(), String.join(", ", staying.stream().sorted().toList())));
  }
}
