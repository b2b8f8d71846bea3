// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ondisk.ShellWord;
import java.util.List;
import java.util.Optional;

/** Says which guests are away from their {@link Home}, and what keeps them away. Does no I/O. */
public record Homes(FailoverFacts facts) {

  /** Returns the name of a guest's home; empty if the guest has left a host that is now retired. */
  public Optional<String> of(GuestRecord guest) {
    String home = Home.nameOf(guest, facts.policyOf(guest));
    String present = guest.run().host();
    return home.equalsIgnoreCase(present) ? Optional.of(present) : hostCalled(home);
  }

  /** Returns a host's name as that host spells it; empty if the host is unknown or retired. */
  public Optional<String> hostCalled(String name) {
    return facts.offers().stream().map(Offer::host).filter(name::equalsIgnoreCase).findFirst();
  }

  /** Whether a guest has a home, and runs or has last run on another host. */
  public boolean isAway(GuestRecord guest) {
    return guest.isListed() && of(guest).filter(it -> !it.equals(guest.run().host())).isPresent();
  }

  /** Returns the guests that are away, in the order of a failover. */
  public List<GuestRecord> away() {
    return facts.records().stream()
        .filter(this::isAway)
        .sorted(FailoverFacts.order(facts.rank()))
        .toList();
  }

  /** Like {@link #away}, for the guests of one home. */
  public List<GuestRecord> awayFrom(String home) {
    return away().stream().filter(it -> of(it).filter(home::equalsIgnoreCase).isPresent()).toList();
  }

  /** Says why a guest cannot go home; see {@link #obstacleOn}. */
  public Optional<String> obstacleOf(GuestRecord guest, String ownMachine) {
    Optional<String> home = of(guest);
    return home.isPresent()
        ? obstacleOn(home.get(), ownMachine)
        : Optional.of(
            "its home was retired; to name another: leasehold home %s --set HOST"
                .formatted(ShellWord.of(guest.guest().name())));
  }

  /**
   * Says why a home takes no guests at all.
   *
   * @param ownMachine the id of this host, which is up even if its last offer predates its boot
   */
  Optional<String> obstacleOn(String home, String ownMachine) {
    List<Offer> live = facts.liveOffers();
    Optional<Policy> policy =
        facts.offers().stream()
            .filter(it -> it.host().equalsIgnoreCase(home))
            .filter(it -> it.machine().equals(ownMachine) || live.contains(it))
            .map(it -> facts.policyOf(it.machine()))
            .findFirst();
    if (policy.isEmpty()) {
      return Optional.of("its home %s is offline; see \"leasehold status\"".formatted(home));
    }
    if (policy.get().drained()) {
      return Optional.of(
          "its home %s is drained; to end that: leasehold drain %s --end"
              .formatted(home, ShellWord.of(home)));
    }
    return policy
        .get()
        .pauseAt(facts.now())
        .map(_ ->
            "failover to its home %s is paused; to end that, run there: leasehold guests --pause 0"
                .formatted(home));
  }
}
