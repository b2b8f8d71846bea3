// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.maintenance;

import dev.leasehold.ha.maintenance.DrainPlan.Migrate;
import dev.leasehold.ha.maintenance.DrainPlan.MoveCold;
import dev.leasehold.ha.maintenance.DrainPlan.Request;
import dev.leasehold.ha.maintenance.DrainPlan.Stay;
import dev.leasehold.ha.maintenance.DrainPlan.Step;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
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
 * Moves all guests off this host, one after the other (docs/guide/maintenance.md). The {@link
 * DrainPlan} for a guest is made just before it moves, because a job may begin, and other hosts may
 * be drained, fill up or die meanwhile.
 *
 * <p>Safety does not depend on this class: the leases follow each guest as in any migration or
 * start. An instance is used once, by one thread.
 */
public final class Drain {
  /** A migration may fail only after minutes, so a guest is offered to at most this many hosts. */
  private static final int MAX_HOSTS = 2;

  /**
   * The most calls of {@link DrainPort#pause} for which a guest waits until the other hosts have
   * checked it, on fast storage.
   */
  private static final int MAX_PAUSES = 30;

  /** The duration of {@link DrainPort#pause}. */
  public static final Duration PAUSE = Duration.ofMillis(500);

  /**
   * A guest that has a process on this host.
   *
   * @param memory its memory in MiB
   * @param isBusy whether it is starting or migrating
   */
  public record HostedGuest(UUID uuid, String name, int pid, long memory, boolean isBusy) {}

  /** The check that a cold move makes right before it shuts its guest down. */
  @FunctionalInterface
  public interface LastCheck {
    /** Says why the guest must keep running after all; empty if it may be shut down. */
    Optional<String> objection() throws IOException;
  }

  /** The port through which a drain reaches libvirt, the cluster's records and its user. */
  public interface DrainPort {
    /** Lists the guests that have a process on this host. */
    List<HostedGuest> guests();

    /** Examines a guest as it is now; empty if its process has ended. */
    Optional<Mobility> mobility(HostedGuest guest);

    /** Asks the libvirt of a host why it might not start a guest that has no record. */
    Optional<String> obstacleOn(HostedGuest guest, String host);

    /** Says why this host would refuse a guest once that guest has been on another host. */
    Optional<String> obstacleToReturn(HostedGuest guest, String host);

    /** Reads what is known of all guests and hosts; empty in a cluster without HA. */
    Optional<FailoverFacts> facts() throws IOException;

    /**
     * Returns the hosts in a list to which a migration cannot connect. Each host is tried once, and
     * the user is then told how to mend its connection.
     */
    List<String> unconnected(List<String> hosts);

    /** Makes {@link #unconnected} try a host again. */
    void doubtConnection(String host);

    /** Finds out how slow the storage is now. */
    StoragePace pace();

    /**
     * Migrates a running guest.
     *
     * @param isCancelled is polled; the migration is aborted when it returns true
     * @return why the guest has not moved; empty if it has
     */
    Optional<MigrationFailure> migrate(HostedGuest guest, String host, BooleanSupplier isCancelled)
        throws IOException;

    /**
     * Shuts a guest down, and starts it on another host. If that fails, starts it here again.
     *
     * @param record the record of the guest's run, from which that host starts it; empty if the
     *     guest has none, and is started from its definition
     * @return why the guest has not moved; empty if it has
     */
    Optional<String> moveCold(
        HostedGuest guest, String host, Optional<GuestRecord> record, LastCheck check)
        throws IOException;

    /** Whether the user wants the drain to stop. */
    boolean isInterrupted();

    /** Pauses for {@link Drain#PAUSE}, and shows what is waited for. */
    void pause(String waitingFor);

    /** Tells the user what has become of a guest. */
    void report(HostedGuest guest, String outcome);
  }

  /** The facts of a cluster without HA, which has no records, offers or policies. */
  private static final FailoverFacts NO_FACTS =
      new FailoverFacts(List.of(), List.of(), Map.of(), _ -> false, _ -> 0, Instant.EPOCH);

  private static final String INTERRUPTED = "the command was interrupted";

  private final DrainPort port;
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
   * @param mayMoveCold whether a guest that cannot migrate is shut down and started elsewhere
   */
  public Drain(DrainPort port, String machine, Optional<String> target, boolean mayMoveCold) {
    this.port = port;
    this.machine = machine;
    this.target = target;
    this.mayMoveCold = mayMoveCold;
  }

  /** Tells what would happen to each guest, and returns the names of those that would stay. */
  public List<String> dryRun() throws IOException {
    List<HostedGuest> guests = port.guests().stream().sorted(order()).toList();
    List<Step> steps = plan(guests, request(Set.of()), Optional.empty());
    List<String> staying = new ArrayList<>();
    for (int i = 0; i < guests.size(); i++) {
      warnOfNoReturn(guests.get(i), steps.get(i));
      port.report(guests.get(i), forecast(steps.get(i)));
      if (steps.get(i) instanceof Stay) {
        staying.add(guests.get(i).name());
      }
    }
    return staying.stream().sorted().toList();
  }

  private void warnOfNoReturn(HostedGuest guest, Step step) {
    Optional<String> destination =
        switch (step) {
          case Migrate move -> Optional.of(move.host());
          case MoveCold move -> Optional.of(move.host());
          case Stay _ -> Optional.empty();
        };
    destination
        .flatMap(
            host ->
                port.obstacleToReturn(guest, host)
                    .map(it -> "could not come back from %s to this host: %s".formatted(host, it)))
        .ifPresent(warning -> port.report(guest, warning));
  }

  private static String forecast(Step step) {
    return switch (step) {
      case Migrate move ->
          "would migrate to "
              + move.host()
              + move.proviso().map(", "::concat).orElse("")
              + warned(move.warning());
      case MoveCold move -> "would move cold " + details(move, move.host());
      case Stay stay -> "would stay: " + stay.message();
    };
  }

  private static String warned(Optional<String> warning) {
    return warning.map("; warning: "::concat).orElse("");
  }

  private static String details(MoveCold move, String host) {
    return "to %s%s, because %s"
        .formatted(host, move.ejects() ? " with an empty CD drive" : "", move.cause());
  }

  /**
   * Moves the guests, also those that arrive meanwhile, and returns the names of those that stay.
   */
  public List<String> run() throws IOException {
    Set<UUID> tried = new HashSet<>();
    while (!port.isInterrupted()) {
      List<HostedGuest> left =
          port.guests().stream().filter(it -> !tried.contains(it.uuid())).toList();
      if (left.isEmpty()) {
        break;
      }
      Optional<HostedGuest> next = left.stream().filter(it -> !it.isBusy()).min(order());
      if (next.isPresent()) {
        tried.add(next.get().uuid());
        port.report(next.get(), move(next.get()));
      } else {
        port.pause("the end of the start or migration of " + left.getFirst().name());
      }
    }
    return port.guests().stream().map(HostedGuest::name).sorted().toList();
  }

  /** The order of a failover, so that the most important guests get the free memory. */
  private Comparator<HostedGuest> order() throws IOException {
    FailoverFacts facts = facts();
    return Comparator.<HostedGuest, Boolean>comparing(guest -> !hasRecord(guest, facts))
        .thenComparingInt(guest -> facts.rank().applyAsInt(guest.name()))
        .thenComparing(HostedGuest::name);
  }

  private FailoverFacts facts() throws IOException {
    return port.facts().orElse(NO_FACTS);
  }

  private boolean hasRecord(HostedGuest guest, FailoverFacts facts) {
    return DrainPlan.recordOf(guest, facts, machine).isPresent();
  }

  /** Moves one guest, and returns what has become of it. */
  private String move(HostedGuest guest) throws IOException {
    long unpublished = hasRecord(guest, facts()) ? 0 : guest.memory();
    Set<String> failed = new HashSet<>();
    List<String> causes = new ArrayList<>();
    boolean mayMigrateLater = false;
    while (true) {
      Step step = plan(guest, request(failed), Optional.empty());
      if (!failed.isEmpty() && (failed.size() >= MAX_HOSTS || !(step instanceof Migrate))) {
        // A host to which the guest could not migrate may still be able to start it.
        String cause = String.join("; ", causes);
        step =
            mayMigrateLater
                ? new Stay(Optional.empty(), cause, false)
                : plan(guest, request(Set.of()), Optional.of(cause));
      }
      warnOfNoReturn(guest, step);
      if (port.isInterrupted()) {
        return "stays: " + INTERRUPTED;
      }
      boolean wasPaused = isPaused(guest);
      switch (step) {
        case Stay stay -> {
          return "stays: " + stay.message();
        }
        case MoveCold move -> {
          return moveCold(guest, move);
        }
        case Migrate(String host, _, Optional<String> warning) -> {
          Optional<MigrationFailure> failure =
              port.migrate(guest, host, () -> port.isInterrupted() || isDrained(host));
          if (failure.isEmpty()) {
            unrecorded.merge(host, unpublished, Long::sum);
            return "migrated to " + host + warningAbout(host) + warned(warning);
          }
          failed.add(host);
          port.doubtConnection(host);
          mayMigrateLater |= failure.get().isTemporary();
          causes.add(
              isDrained(host)
                  ? "host " + host + " is being drained too"
                  : "the migration to " + host + " failed: " + failure.get().message());
        }
      }
      if (port.guests().stream().noneMatch(it -> it.uuid().equals(guest.uuid()))) {
        return "has ended here: " + causes.getLast() + "; see \"leasehold why GUEST\"";
      }
      if (!wasPaused && isPaused(guest)) {
        // After a further migration, the guest would stay paused as if a person had suspended it.
        return "stays, and is paused: " + causes.getLast() + "; see \"leasehold why GUEST\"";
      }
    }
  }

  private boolean isPaused(HostedGuest guest) {
    return port.mobility(guest).filter(it -> it.has(Mobility.Limit.PAUSED)).isPresent();
  }

  private String warningAbout(String host) {
    return isDrained(host)
        ? ", which was drained meanwhile; run \"leasehold drain\" there again"
        : "";
  }

  private String moveCold(HostedGuest guest, MoveCold move) throws IOException {
    Optional<String> failure =
        port.moveCold(guest, move.host(), move.record(), () -> objection(guest, move));
    if (failure.isPresent()) {
      return "was not moved: " + move.cause() + "; its cold move failed: " + failure.get();
    }
    if (move.record().isEmpty()) {
      unrecorded.merge(move.host(), guest.memory(), Long::sum);
    }
    // Any other host starts a guest with a record if the chosen host dies meanwhile.
    String host =
        facts().running().stream()
            .filter(it -> it.uuid().equals(guest.uuid()) && !it.run().machine().equals(machine))
            .map(it -> it.run().host())
            .findAny()
            .orElse(move.host());
    return "moved cold " + details(move, host);
  }

  /** Plans a cold move once more, and says why it must not happen after all; empty if it may. */
  private Optional<String> objection(HostedGuest guest, MoveCold move) throws IOException {
    Request request = new Request(machine, Optional.of(move.host()), Set.of(), List.of(), true);
    Step step = plan(guest, request, Optional.of(move.cause()));
    if (port.isInterrupted()) {
      return Optional.of(INTERRUPTED);
    }
    if (step instanceof Stay stay) {
      return Optional.of(stay.obstacle());
    }
    return step instanceof MoveCold now && runOf(now).equals(runOf(move))
        ? Optional.empty()
        : Optional.of("its record has just changed; try again");
  }

  private static Optional<Instant> runOf(MoveCold move) {
    return move.record().map(it -> it.run().noted());
  }

  private Request request(Set<String> excluded) {
    return new Request(machine, target, Set.copyOf(excluded), List.of(), mayMoveCold);
  }

  /** Tries the connections to the hosts that may get guests, and notes those that fail. */
  private Request withConnections(Request request) throws IOException {
    FailoverFacts facts = facts();
    List<String> takers =
        facts.liveOffers().stream()
            .filter(it -> !it.machine().equals(machine) && it.obstacle().isEmpty())
            .filter(it -> !facts.policyOf(it.machine()).drained())
            .map(Offer::host)
            .toList();
    return request.withUnconnected(port.unconnected(target.map(List::of).orElse(takers)));
  }

  private Step plan(HostedGuest guest, Request request, Optional<String> failure)
      throws IOException {
    return plan(List.of(guest), request, failure).getFirst();
  }

  /**
   * Returns a step for each guest, in their order. Waits a while for obstacles that may vanish.
   *
   * @param failure see {@link DrainPlan#next}
   */
  private List<Step> plan(List<HostedGuest> guests, Request request, Optional<String> failure)
      throws IOException {
    for (int pauses = 0; ; pauses++) {
      DrainPlan plan =
          new DrainPlan(withConnections(request), facts(), unrecorded, port::obstacleOn);
      List<Step> steps = new ArrayList<>();
      for (HostedGuest guest : guests) {
        steps.add(
            port.mobility(guest)
                .map(mobility -> plan.next(guest, mobility, failure))
                .orElse(new Stay(Optional.empty(), "it has just ended or was restarted", false)));
      }
      // After a stall, the other hosts look unresponsive until this host has read their renewals.
      StoragePace pace = port.pace();
      boolean isPending =
          steps.stream()
              .anyMatch(it -> it instanceof Stay stay && (stay.isPending() || pace.hasStalled()));
      if (!isPending
          || pauses >= MAX_PAUSES + pace.allowance().dividedBy(PAUSE)
          || port.isInterrupted()) {
        return steps;
      }
      port.pause("the other hosts to check the guests");
    }
  }

  /**
   * Whether a host has begun a drain of its own. Each drain first marks its host as drained and
   * then lists its guests. So either that list has the guest that is on its way there, or this
   * method sees that the host is drained.
   */
  private boolean isDrained(String host) {
    try {
      return port.facts().stream()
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
