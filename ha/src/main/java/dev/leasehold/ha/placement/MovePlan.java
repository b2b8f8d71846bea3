// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.placement.Mobility.Limit;
import dev.leasehold.ha.placement.Placement.Choice;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.MoveCause;
import dev.leasehold.ha.record.MoveCause.Code;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.ondisk.ShellWord;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;

/**
 * Decides for one guest after the other whether it migrates, moves cold or stays, and to which host
 * it goes. A dry run prints these decisions, and a drain carries them out.
 *
 * <p>A guest with a record is placed as in a failover ({@link Placement}). A guest without a
 * record, such as a guest without leases, goes to the host with the most free memory. Does no I/O
 * of its own. Not thread-safe.
 */
public final class MovePlan {
  private static final MoveCause NO_HOST = Code.NO_TARGET.of(Placement.NO_HOST.message());

  /** What is to happen to one guest. */
  public sealed interface Step {}

  /**
   * The guest migrates while it runs.
   *
   * @param proviso a clause for the dry run that says why libvirt may refuse the migration
   * @param warning says that the host, which the user has named, has no room for the guest
   */
  public record Migrate(String host, Optional<String> proviso, Optional<String> warning)
      implements Step {}

  /**
   * The guest is shut down, and another host starts it.
   *
   * @param cause why it does not migrate
   * @param record the record from which that host starts it
   * @param ejects whether that host starts it without one of its CDs
   */
  public record MoveCold(String host, MoveCause cause, GuestRecord record, boolean ejects)
      implements Step {
    /** Returns a clause about what the guest does not get; the empty string if it gets all. */
    public String loss() {
      return ejects ? " with an empty CD drive" : "";
    }
  }

  /**
   * The guest keeps running here.
   *
   * @param noMigration why the guest does not migrate; present if {@code obstacle} only says why it
   *     is not moved cold either
   * @param isPending whether the obstacle may vanish within seconds
   */
  public record Stay(Optional<MoveCause> noMigration, MoveCause obstacle, boolean isPending)
      implements Step {
    /** Returns both causes as one. */
    public MoveCause cause() {
      return noMigration.map(it -> it.and(Code.NOT_COLD.of()).and(obstacle)).orElse(obstacle);
    }
  }

  /** How the user allows guests to move. */
  public enum Way {
    LIVE,
    /** A guest moves cold if it cannot migrate, but never only because a connection fails. */
    LIVE_OR_COLD,
    /** All guests move cold, through the storage. */
    COLD
  }

  /**
   * What the user has asked for.
   *
   * @param machine the id of the host that is drained
   * @param target the only host that is to get guests, if the user has named one
   * @param failed the names of the hosts to which the guest has failed to migrate
   * @param lostOn the names of the hosts that have lost a moved guest, and so get no further one
   * @param unconnected the names of the hosts to which a migration cannot connect. They get no
   *     guest. No guest moves cold meanwhile, because it might migrate to one of them
   */
  public record Choices(
      String machine,
      Optional<String> target,
      Set<String> failed,
      List<String> lostOn,
      List<String> unconnected,
      Way way) {
    boolean allows(String host) {
      return !failed.contains(host)
          && lostOn.stream().noneMatch(host::equalsIgnoreCase)
          && unconnected.stream().noneMatch(host::equalsIgnoreCase)
          && target.map(host::equalsIgnoreCase).orElse(true);
    }

    MoveCause connectionFault() {
      return Code.NO_CONNECTION.of(String.join(", ", unconnected));
    }

    /** Completes the cause why no host takes a guest, if a host was left out for a lost guest. */
    MoveCause withLoss(MoveCause noTarget, String guest) {
      return lostOn.stream()
          .filter(host -> target.map(host::equalsIgnoreCase).orElse(true))
          .findFirst()
          .map(host -> Code.GUEST_LOST_THERE.of(host, ShellWord.of(guest)))
          .map(loss -> noTarget.equals(NO_HOST) ? loss : noTarget.and(loss))
          .orElse(noTarget);
    }
  }

  private final Choices request;
  private final FailoverFacts facts;
  private final Placement.Round round;

  /** The host that the user has named, if it has published no offer. */
  private final Optional<String> unknownTarget;

  /**
   * Prepares the decisions.
   *
   * @param unpublished for each host name, the MiB of moved guests that no record counts there, and
   *     that the host's offer may not count yet
   */
  public MovePlan(Choices request, FailoverFacts all, Map<String, Long> unpublished) {
    List<Offer> offers =
        all.offers().stream()
            .filter(it -> it.machine().equals(request.machine()) || request.allows(it.host()))
            .toList();
    this.request = request;
    this.facts =
        new FailoverFacts(
            all.records(), offers, all.policies(), all.isAlive(), all.rank(), all.now());
    this.round = new Placement(facts).newRound();
    round.reserveUnpublished(unpublished);
    this.unknownTarget =
        request
            .target()
            .filter(request::allows)
            .filter(host -> offers.stream().noneMatch(it -> it.host().equalsIgnoreCase(host)));
  }

  /** Returns the record of a guest's present run on a machine, if it has one. */
  private static Optional<GuestRecord> recordOf(Guest guest, FailoverFacts facts, String machine) {
    return facts.running().stream()
        .filter(it -> it.uuid().equals(guest.uuid()) && it.isOf(machine, RunId.ofPid(guest.pid())))
        .findAny();
  }

  /**
   * Decides about the next guest. If the guest is to leave, its memory is reserved on its new host.
   *
   * @param memory the guest's memory in MiB
   * @param failure why the guest does not migrate, if that is known already
   */
  public Step next(Guest guest, long memory, Mobility mobility, Optional<MoveCause> failure) {
    Optional<GuestRecord> record = recordOf(guest, facts, request.machine());
    String boundBy = record.map(it -> it.guest().hostBinding()).orElse(mobility.hostBinding());
    Optional<MoveCause> obstacle =
        mobility
            .obstacleToAnyMove()
            .or(() -> Optional.of(Code.BOUND.of(boundBy)).filter(_ -> !boundBy.isEmpty()));
    if (obstacle.isPresent()) {
      return new Stay(failure, obstacle.get(), false);
    }
    if (unknownTarget.isPresent()) {
      return new Stay(failure, Code.UNKNOWN_TARGET.of(unknownTarget.get()), true);
    }
    if (!request.unconnected().isEmpty()
        && round.offers().stream().allMatch(it -> it.machine().equals(request.machine()))) {
      return new Stay(failure, request.connectionFault(), false);
    }
    Optional<MoveCause> cause =
        failure
            .or(
                () ->
                    Optional.of(Code.RESTART_REQUESTED.of()).filter(_ -> request.way() == Way.COLD))
            .or(mobility::obstacleToMigration);
    return record.isPresent()
        ? withRecord(record.get(), mobility, cause)
        : withoutRecord(guest.name(), memory, mobility, cause.or(mobility::obstacleOfSnapshots));
  }

  /**
   * Returns the MiB that a guest's target must have left. A user who names the target of a live
   * migration only gets a warning.
   */
  private long needed(long memory, Optional<MoveCause> noMigration) {
    return request.target().isPresent() && noMigration.isEmpty() ? 0 : memory;
  }

  private Optional<String> overfills(String host, long memory) {
    return round.offers().stream()
        .filter(it -> request.target().isPresent() && it.host().equals(host))
        .findFirst()
        .flatMap(it -> it.room().lacks(memory, Optional.empty()))
        .map(it -> "that overcommits the memory of %s: %s".formatted(host, it.cause()));
  }

  // ---- guests with records, which the other hosts have checked ----

  private Step withRecord(GuestRecord record, Mobility mobility, Optional<MoveCause> noMigration) {
    String name = record.guest().name();
    Predicate<Offer> mayBeTried =
        host -> noMigration.isEmpty() || host.verdicts().doubt(record).isEmpty();
    long needed = needed(record.guest().memory(), noMigration);
    Choice best =
        round.choose(record, needed, mayBeTried.and(host -> !host.verdicts().ejects(record)));
    Choice choice = best.target().isPresent() ? best : round.choose(record, needed, _ -> true);
    if (choice.target().isEmpty() || (best.target().isEmpty() && best.isPending())) {
      // A host that has yet to check the guest may have the CD that the others lack.
      return new Stay(
          noMigration,
          request.withLoss(Code.NO_TARGET.of(best.obstacle().orElseThrow().message()), name),
          best.isPending() || isTargetJoining());
    }
    String host = choice.target().get().host();
    Optional<String> deadLink = choice.target().get().verdicts().deadLink(record);
    boolean isConnectedHere =
        facts.offerOf(request.machine()).flatMap(it -> it.verdicts().deadLink(record)).isEmpty();
    if (deadLink.isPresent() && isConnectedHere && request.target().isEmpty()) {
      return new Stay(
          noMigration, Code.NO_CARRIER.of(deadLink.get(), host, ShellWord.of(name)), false);
    }
    boolean ejects = best.target().isEmpty();
    Optional<MoveCause> cause =
        noMigration.or(
            () ->
                Optional.of(Code.MEDIUM_MISSING.of(host))
                    .filter(_ -> ejects && mobility.has(Limit.REQUIRED_MEDIUM)));
    if (needed != needed(record.guest().memory(), cause)) {
      return withRecord(record, mobility, cause);
    }
    if (cause.isPresent() && choice.doubt().isPresent()) {
      // In a cold move, libvirt would decide only when the guest has been shut down.
      return new Stay(
          cause, Code.START_IN_DOUBT.of(choice.doubt().get().message()), choice.isPending());
    }
    Optional<String> proviso =
        choice
            .target()
            .flatMap(it -> it.verdicts().doubt(record))
            .map(it -> "but libvirt there may refuse it: " + it.message());
    Step step =
        cause.isEmpty()
            ? new Migrate(host, proviso, overfills(host, record.guest().memory()))
            : coldByRecord(new MoveCold(host, cause.get(), record, ejects), record, mobility);
    if (!(step instanceof Stay)) {
      round.take(choice);
    }
    return step;
  }

  /**
   * Whether the target that the user has named may still be joining after a boot: its libvirt has
   * answered, but no other host has a live offer.
   */
  private boolean isTargetJoining() {
    return request.target().filter(request::allows).isPresent()
        && facts.liveOffers().stream().allMatch(it -> it.machine().equals(request.machine()));
  }

  private Step coldByRecord(MoveCold move, GuestRecord record, Mobility mobility) {
    // No job is under way, so if the record names other disks than the guest has, the daemon is
    // about to update it.
    if (!record.isConsistent()
        || !Set.copyOf(record.guest().disks()).equals(Set.copyOf(mobility.disks()))) {
      return noColdMove(move, Code.RECORD_OUTDATED.of(), true);
    }
    Veto.Loss shutDown = new Veto.Loss(false, false, true, true);
    return cold(
        move,
        mobility,
        Veto.of(record.ended(GuestRecord.End.DRAINED), shutDown, facts.now())
            .map(veto -> Code.START_IN_DOUBT.of(veto.beforeLoss(record).message())));
  }

  // ---- guests that no other host has checked ----

  private Step withoutRecord(
      String name, long memory, Mobility mobility, Optional<MoveCause> noMigration) {
    List<Offer> takers =
        round.offers().stream()
            .filter(host -> !host.machine().equals(request.machine()) && host.obstacle().isEmpty())
            .toList();
    Optional<Offer> best =
        takers.stream()
            .filter(host -> needed(memory, noMigration) <= Math.max(0, host.room().memory()))
            .max(Comparator.comparingLong(host -> host.room().memory()));
    if (best.isEmpty()) {
      MoveCause noTarget = takers.isEmpty() ? NO_HOST : Code.NO_ROOM.of(String.valueOf(memory));
      return new Stay(noMigration, request.withLoss(noTarget, name), false);
    }
    if (noMigration.isPresent()) {
      return new Stay(noMigration, Code.NO_RECORD.of(), false);
    }
    String host = best.get().host();
    Optional<String> medium =
        mobility.localMedium().filter(_ -> mobility.has(Limit.REQUIRED_MEDIUM));
    Step step =
        new Migrate(host, medium.map("if that host has its CD "::concat), overfills(host, memory));
    round.reserve(best.get().machine(), memory);
    return step;
  }

  // ---- the outcomes ----

  /** Returns a cold move, unless it has an obstacle or the user has not allowed cold moves. */
  private Step cold(MoveCold move, Mobility mobility, Optional<MoveCause> obstacle) {
    if (obstacle.isPresent()) {
      return noColdMove(move, obstacle.get(), false);
    }
    if (mobility.has(Limit.PAUSED)) {
      return noColdMove(move, Code.PAUSED.of(), false);
    }
    if (!request.unconnected().isEmpty()) {
      return noColdMove(move, request.connectionFault(), false);
    }
    return request.way() != Way.LIVE
        ? move
        : new Stay(Optional.empty(), move.cause().and(Code.COLD_NOT_ALLOWED.of()), false);
  }

  private static Stay noColdMove(MoveCold move, MoveCause obstacle, boolean isPending) {
    return new Stay(Optional.of(move.cause()), obstacle, isPending);
  }
}
