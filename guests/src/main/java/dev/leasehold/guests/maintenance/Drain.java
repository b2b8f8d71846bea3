// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.maintenance;

import dev.leasehold.guests.maintenance.DrainPlan.Move;
import dev.leasehold.guests.placement.FailoverFacts;
import dev.leasehold.guests.placement.Veto;
import dev.leasehold.guests.record.GuestRecord;
import dev.leasehold.guests.record.Unfit;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.BooleanSupplier;

/**
 * Moves all guests off this host, one after the other (docs/guide/maintenance.md). Each guest is
 * placed just before it moves, because other hosts may be drained, fill up or die meanwhile.
 *
 * <p>Safety does not depend on this class: the leases follow each guest as in any migration or
 * start. An instance is used once, by one thread.
 */
public final class Drain {
  /** A migration may fail only after minutes, so a guest is offered to at most this many hosts. */
  private static final int MOST_HOSTS = 2;

  /**
   * The most calls of {@link Site#pause} for which a guest waits until the other hosts have checked
   * it.
   */
  private static final int PATIENCE = 30;

  /**
   * A guest that has a process on this host.
   *
   * @param memory its memory in MiB
   * @param isBusy whether it is starting or migrating
   * @param isPaused whether its CPUs are stopped, so that it cannot shut down
   * @param hasFirmwareState whether it has UEFI variables or a TPM, which a definition does not
   *     carry
   */
  public record Tenant(
      UUID uuid,
      String name,
      long memory,
      boolean isBusy,
      boolean isPaused,
      boolean hasFirmwareState) {}

  /** The port through which a drain reaches libvirt, the cluster's records and its user. */
  public interface Site {
    /** Lists the guests that have a process on this host. */
    List<Tenant> guests();

    /** Reads what is known of all guests and hosts; empty in a cluster without HA. */
    Optional<FailoverFacts> facts() throws IOException;

    /**
     * Migrates a running guest.
     *
     * @param isCalledOff is polled, and aborts the migration
     * @return why the guest has not moved; empty if it has
     */
    Optional<String> migrate(Tenant guest, String host, BooleanSupplier isCalledOff)
        throws IOException;

    /**
     * Shuts a guest down, and starts it on another host. If that fails, starts it here again.
     *
     * @param host empty to hand the guest over to failover, which also carries its firmware state
     * @return why the guest has not moved; empty if it has
     */
    Optional<String> moveCold(Tenant guest, Optional<String> host) throws IOException;

    /** Whether the user wants the drain to stop. */
    boolean isInterrupted();

    /** Pauses for about half a second, and shows what is waited for. */
    void pause(String waitingFor);

    /** Tells the user what has become of a guest. */
    void tell(Tenant guest, String outcome);
  }

  private final Site site;
  private final String machine;
  private final Optional<String> target;
  private final boolean mayMoveCold;

  /** The memory in MiB of the guests without records that were moved to each host, by host name. */
  private final Map<String, Long> unrecorded = new HashMap<>();

  /**
   * Prepares a drain.
   *
   * @param machine the id of this host
   * @param target the only host that is to get guests, if the user has named one
   * @param mayMoveCold whether a guest whose migration fails is shut down and started elsewhere
   */
  public Drain(Site site, String machine, Optional<String> target, boolean mayMoveCold) {
    this.site = site;
    this.machine = machine;
    this.target = target;
    this.mayMoveCold = mayMoveCold;
  }

  /** Tells where each guest would go, and returns the names of the guests that would stay. */
  public List<String> dryRun() throws IOException {
    List<String> staying = new ArrayList<>();
    for (Move move : plan(site.guests(), Set.of())) {
      site.tell(
          move.guest(),
          move.host()
              .map(host -> "would migrate to " + host)
              .orElse("would stay: " + move.obstacle()));
      if (move.host().isEmpty()) {
        staying.add(move.guest().name());
      }
    }
    return staying;
  }

  /**
   * Moves the guests, also those that arrive meanwhile, and returns the names of those that stay.
   */
  public List<String> run() throws IOException {
    Set<UUID> tried = new HashSet<>();
    while (!site.isInterrupted()) {
      List<Tenant> left = site.guests().stream().filter(it -> !tried.contains(it.uuid())).toList();
      if (left.isEmpty()) {
        break;
      }
      Optional<Tenant> next = left.stream().filter(it -> !it.isBusy()).min(order());
      if (next.isPresent()) {
        tried.add(next.get().uuid());
        site.tell(next.get(), move(next.get()));
      } else {
        site.pause("the end of the start or migration of " + left.getFirst().name());
      }
    }
    return site.guests().stream().map(Tenant::name).sorted().toList();
  }

  /** The order of a failover, so that the most important guests get the free memory. */
  private Comparator<Tenant> order() throws IOException {
    Optional<FailoverFacts> facts = site.facts();
    return Comparator.<Tenant, Boolean>comparing(guest -> recordOf(guest, facts).isEmpty())
        .thenComparingInt(guest -> facts.map(it -> it.rank().applyAsInt(guest.name())).orElse(0))
        .thenComparing(Tenant::name);
  }

  private Optional<GuestRecord> recordOf(Tenant guest, Optional<FailoverFacts> facts) {
    return facts.flatMap(it -> DrainPlan.recordOf(guest, it, machine));
  }

  /** Moves one guest, and returns what has become of it. */
  private String move(Tenant guest) throws IOException {
    boolean hasRecord = recordOf(guest, site.facts()).isPresent();
    Set<String> failed = new HashSet<>();
    List<String> causes = new ArrayList<>();
    while (failed.size() < MOST_HOSTS && !site.isInterrupted()) {
      Move move = plan(List.of(guest), failed).getFirst();
      if (move.host().isEmpty()) {
        if (causes.isEmpty()) {
          return "stays: " + move.obstacle();
        }
        break;
      }
      String host = move.host().get();
      Optional<String> failure =
          site.migrate(guest, host, () -> site.isInterrupted() || isDrained(host));
      if (failure.isEmpty()) {
        unrecorded.merge(host, hasRecord ? 0 : guest.memory(), Long::sum);
        return "migrated to "
            + host
            + (isDrained(host)
                ? ", which was drained meanwhile; run \"leasehold drain\" there again"
                : "");
      }
      failed.add(host);
      causes.add(
          isDrained(host)
              ? "host " + host + " is being drained too"
              : "the migration to " + host + " failed: " + failure.get());
      if (site.guests().stream().noneMatch(it -> it.uuid().equals(guest.uuid()))) {
        return "has ended here: " + causes.getLast() + "; see \"leasehold who\"";
      }
    }
    if (site.isInterrupted()) {
      return "stays: the drain was interrupted";
    }
    String cause = String.join("; ", causes);
    return mayMoveCold
        ? moveCold(guest, cause)
        : "stays: " + cause + "; to shut it down and start it elsewhere: leasehold drain --cold";
  }

  private String moveCold(Tenant guest, String cause) throws IOException {
    Move move = plan(List.of(guest), Set.of()).getFirst();
    Optional<String> obstacle =
        move.host().isEmpty() ? Optional.of(move.obstacle()) : obstacleToColdMove(guest);
    if (obstacle.isPresent()) {
      return "stays: " + cause + "; it cannot be moved cold: " + obstacle.get();
    }
    Optional<String> host = move.host().filter(_ -> !guest.hasFirmwareState());
    return site.moveCold(guest, host)
        .map(failure -> "was not moved: " + cause + "; its cold move failed: " + failure)
        .orElse("moved cold to " + host.orElse("another host") + ", because " + cause);
  }

  /** Finds out, while the guest still runs, what would keep it from starting elsewhere. */
  private Optional<String> obstacleToColdMove(Tenant guest) throws IOException {
    if (guest.isPaused()) {
      return Optional.of("it is paused, and so cannot shut down");
    }
    Optional<FailoverFacts> facts = site.facts();
    Optional<GuestRecord> record = recordOf(guest, facts);
    if (!guest.hasFirmwareState()) {
      return record.flatMap(it -> it.guest().unfit()).map(Unfit::words);
    }
    if (record.isEmpty() || target.isPresent()) {
      return Optional.of(
          "only failover carries its UEFI variables and its TPM state, and that needs"
              + " restart_guests, a disk with a lease, and a drain without --to");
    }
    FailoverFacts known = facts.orElseThrow();
    boolean isPaused =
        known.policyOf(record.get()).pauseAt(known.now()).isPresent()
            || known.policyOf(machine).pauseAt(known.now()).isPresent();
    return Veto.of(record.get(), new Veto.Loss(isPaused, false, true, true), known.now())
        .map(veto -> veto.beforeLoss(record.get()).words());
  }

  private List<Move> plan(List<Tenant> guests, Set<String> excluded) throws IOException {
    for (int pauses = 0; ; pauses++) {
      List<Move> moves = planOnce(guests, excluded);
      if (moves.stream().noneMatch(Move::isPending) || pauses == PATIENCE || site.isInterrupted()) {
        return moves;
      }
      site.pause("the other hosts to check the guests");
    }
  }

  private List<Move> planOnce(List<Tenant> guests, Set<String> excluded) throws IOException {
    Optional<FailoverFacts> facts =
        site.facts().filter(it -> target.map(host -> hasOffer(it, host)).orElse(true));
    if (facts.isPresent()) {
      return new DrainPlan(
              facts.get(),
              machine,
              host -> !excluded.contains(host) && target.map(host::equalsIgnoreCase).orElse(true),
              unrecorded)
          .of(guests);
    }
    // Only the user can name a host that has published no offer. Any other name on the storage may
    // be forged.
    Optional<String> host = target.filter(name -> !excluded.contains(name));
    return guests.stream()
        .map(
            guest ->
                host.map(name -> Move.to(guest, name))
                    .orElseGet(
                        () -> Move.nowhere(guest, "name its new host: leasehold drain --to HOST")))
        .toList();
  }

  private static boolean hasOffer(FailoverFacts facts, String host) {
    return facts.offers().stream().anyMatch(offer -> offer.host().equalsIgnoreCase(host));
  }

  /**
   * Whether a host has begun a drain of its own. Each drain first marks its host as drained and
   * then lists its guests. So either that list has the guest that is on its way there, or this
   * method sees that the host is drained.
   */
  private boolean isDrained(String host) {
    try {
      return site.facts().stream()
          .anyMatch(
              facts ->
                  facts.liveOffers().stream()
                      .filter(offer -> offer.host().equalsIgnoreCase(host))
                      .anyMatch(offer -> facts.policyOf(offer.machine()).drained()));
    } catch (IOException e) {
      return false; // The placement of the next guest reports the fault of the storage.
    }
  }
}
