// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.ha.placement.MovePlan;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ha.rules.StageResult;
import dev.leasehold.libvirt.leases.Guest;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** The worker that tells what a drain or a move would do with each guest, and changes nothing. */
public final class DryRun {

  private final MovePlanner planner;
  private final List<GuestProcess> guests;
  private volatile String examined = "of the dry run";

  /**
   * Prepares the dry run.
   *
   * @param guests the processes that the request is about, in the order in which they would move
   */
  public DryRun(
      Ports ports,
      Request request,
      Work work,
      MovePlanner.Neighbours neighbours,
      List<GuestProcess> guests) {
    this.planner = new MovePlanner(ports, request, work, neighbours, it -> examined = it.name());
    this.guests = guests;
  }

  /** Names the guest to blame if the dry run hangs. Messages put this after the word "guest". */
  public String examined() {
    return examined;
  }

  /** Plans all moves. Blocks on storage and on libvirt. */
  public StageResult run() throws IOException {
    Work work = planner.work();
    List<MovePlan.Step> steps =
        planner.plan(guests, planner.request().target(), Set.of(), Optional.empty());
    List<String> staying = new ArrayList<>();
    for (int i = 0; i < guests.size(); i++) {
      Guest guest = guests.get(i).guest();
      planner.examine(guest);
      switch (steps.get(i)) {
        case MovePlan.Migrate move -> {
          planner.warnOfNoReturn(guest, move.host());
          move.warning().ifPresent(it -> work.tell(Code.OVERCOMMITS.of(guest.name(), it)));
          String proviso = move.proviso().map(", "::concat).orElse("");
          work.tell(Code.WOULD_MIGRATE.of(guest.name(), move.host(), proviso));
        }
        case MovePlan.MoveCold move ->
            work.tell(
                Code.WOULD_MOVE_COLD
                    .of(guest.name(), move.host(), move.loss())
                    .because(move.cause()));
        case MovePlan.Stay stay -> {
          work.tell(Code.WOULD_STAY.of(guest.name()).because(stay.cause()));
          staying.add(guest.name());
        }
      }
    }
    if (planner.request().kind() != Request.Kind.DRAIN) {
      return new StageResult.Done();
    }
    String here = planner.ports().hostName();
    return new StageResult.Answer(
        staying.isEmpty()
            ? Code.WOULD_BE_EMPTY.of(here)
            : Code.WOULD_KEEP.of(here, String.join(", ", staying.stream().sorted().toList())));
  }
}
