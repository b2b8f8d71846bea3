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
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Decides for one guest after the other whether it migrates, moves cold or stays, and to which host
 * it goes. A dry run prints these decisions, and a drain carries them out.
 *
 * <p>{@link Placement} chooses the host, as in a failover. Does no I/O of its own. Not thread-safe.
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
   * @param ignoresRules see {@link Terms#ignoresRules}
   */
  public record Choices(
      String machine,
      Optional<String> target,
      Set<String> failed,
      List<String> lostOn,
      List<String> unconnected,
      Way way,
      boolean ignoresRules) {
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
   * @param leaving the guests that are expected to leave in the same request. The other guests of
   *     the host hold their groups there
   */
  public MovePlan(
      Choices request,
      FailoverFacts facts,
      Map<String, Long> unpublished,
      List<GuestRecord> leaving) {
    this.request = request;
    this.facts = facts;
    this.round = new Placement(facts).newRoundOfMoves(leaving, this::canMove);
    unpublished.forEach(round::promise);
    this.unknownTarget =
        request
            .target()
            .filter(request::allows)
            .filter(
                host -> facts.offers().stream().noneMatch(it -> it.host().equalsIgnoreCase(host)));
  }

  /** Whether a host's verdict allows the migration of a guest, or else a permitted cold move. */
  private boolean canMove(GuestRecord guest, Offer host) {
    boolean migrates = request.way() != Way.COLD && host.verdicts().liveObstacle(guest).isEmpty();
    return migrates || (request.way() != Way.LIVE && host.verdicts().doubt(guest).isEmpty());
  }

  /** Returns the record of a guest's present run on this host, if it has one. */
  private Optional<GuestRecord> recordOf(Guest guest) {
    return facts.running().stream()
        .filter(it ->
            it.uuid().equals(guest.uuid()) && it.isOf(request.machine(), RunId.ofPid(guest.pid())))
        .findAny();
  }

  /**
   * Decides about the next guest. If the guest is to leave, its memory is reserved on its new host.
   *
   * @param memory the guest's memory in MiB
   * @param failure why the guest does not migrate, if that is known already
   */
  public Step next(Guest guest, long memory, Mobility mobility, Optional<MoveCause> failure) {
    Optional<GuestRecord> record = recordOf(guest);
    Subject subject =
        record
            .map(Subject::of)
            .orElse(
                new Subject(
                    guest.uuid(),
                    guest.name(),
                    request.machine(),
                    memory,
                    record,
                    mobility.has(Limit.HOST_CPU)));
    Step step = decide(subject, mobility, failure);
    if (step instanceof Stay) {
      round.keep(subject);
    }
    return step;
  }

  /** Whether a guest can leave in a way that the user has allowed, if some host takes it. */
  public static boolean mayLeave(GuestRecord guest, Mobility mobility, Way way) {
    boolean migrates = way != Way.COLD && mobility.obstacleToMigration().isEmpty();
    return guest.guest().hostBinding().isEmpty()
        && mobility.obstacleToAnyMove().isEmpty()
        && (migrates || mayMoveCold(mobility, way));
  }

  private static boolean mayMoveCold(Mobility mobility, Way way) {
    return way != Way.LIVE && !mobility.has(Limit.PAUSED);
  }

  private Step decide(Subject guest, Mobility mobility, Optional<MoveCause> failure) {
    Optional<GuestRecord> record = guest.record();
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
        && otherHosts()
            .noneMatch(it -> Placement.takesGuests(facts.policyOf(it.machine()), facts))) {
      return new Stay(failure, request.connectionFault(), false);
    }
    Optional<MoveCause> cause =
        failure
            .or(() ->
                Optional.of(Code.RESTART_REQUESTED.of()).filter(_ -> request.way() == Way.COLD))
            .or(mobility::obstacleToMigration);
    return record.isPresent()
        ? withRecord(guest, mobility, cause)
        : withoutRecord(guest, mobility, cause.or(mobility::obstacleOfSnapshots));
  }

  /** Returns the other live hosts that the request allows. */
  private Stream<Offer> otherHosts() {
    return facts.liveOffers().stream()
        .filter(it -> !it.machine().equals(request.machine()) && request.allows(it.host()));
  }

  /** A user who names the target of a live migration only gets a warning if it has no room. */
  private Choice choose(
      Subject guest, Mobility mobility, boolean isLive, Predicate<Offer> isPreferred) {
    // A guest that needs a cold move and cannot make one stays anyway. Its message is to name that
    // cause, and not its group.
    boolean ignoresRules =
        request.ignoresRules() || (!isLive && !mayMoveCold(mobility, request.way()));
    Terms terms =
        new Terms(
            isLive ? Terms.Way.LIVE : Terms.Way.COLD,
            ignoresRules,
            isLive && request.target().isPresent());
    return round.choose(guest, terms, isPreferred.and(host -> request.allows(host.host())));
  }

  private Optional<String> overfills(Offer host, long memory) {
    if (request.target().isEmpty()) {
      return Optional.empty();
    }
    return round
        .roomOf(host)
        .lacks(memory, Optional.empty())
        .map(it -> "that overcommits the memory of %s: %s".formatted(host.host(), it.cause()));
  }

  // ---- guests with records, which the other hosts have checked ----

  private Step withRecord(Subject guest, Mobility mobility, Optional<MoveCause> noMigration) {
    GuestRecord record = guest.record().orElseThrow();
    String name = guest.name();
    boolean isLive = noMigration.isEmpty();
    Choice any = choose(guest, mobility, isLive, _ -> true);
    if (any.target().isEmpty() && any.onlyCold().isPresent() && !any.isPending()) {
      return withRecord(
          guest, mobility, Optional.of(Code.ONLY_COLD.of(any.onlyCold().get().message())));
    }
    Choice best =
        choose(
            guest,
            mobility,
            isLive,
            host ->
                !host.verdicts().ejects(record)
                    && (isLive || host.verdicts().doubt(record).isEmpty()));
    Choice choice = best.target().isPresent() ? best : any;
    // A host that has yet to check the guest may have the CD that the others lack.
    if (choice.target().isEmpty() || (best.target().isEmpty() && best.isPending())) {
      Choice refused = choice.target().isEmpty() ? any : best;
      return new Stay(
          noMigration,
          request.withLoss(Code.NO_TARGET.of(refused.obstacle().orElseThrow().message()), name),
          refused.isPending() || isTargetJoining());
    }
    Fit.Fits fit = choice.best().orElseThrow().fit();
    String host = choice.target().get().host();
    Optional<String> deadLink = fit.deadLink();
    boolean isConnectedHere =
        facts.offerOf(request.machine()).flatMap(it -> it.verdicts().deadLink(record)).isEmpty();
    if (deadLink.isPresent() && isConnectedHere && request.target().isEmpty()) {
      return new Stay(
          noMigration, Code.NO_CARRIER.of(deadLink.get(), host, ShellWord.of(name)), false);
    }
    if (isLive && fit.ejects() && mobility.has(Limit.REQUIRED_MEDIUM)) {
      return withRecord(guest, mobility, Optional.of(Code.MEDIUM_MISSING.of(host)));
    }
    if (!isLive && choice.doubt().isPresent()) {
      // In a cold move, libvirt would decide only when the guest has been shut down.
      return new Stay(
          noMigration, Code.START_IN_DOUBT.of(choice.doubt().get().message()), choice.isPending());
    }
    Optional<String> proviso =
        fit.doubt().map(it -> "but libvirt there may refuse it: " + it.message());
    Step step =
        isLive
            ? new Migrate(host, proviso, overfills(choice.target().get(), guest.memory()))
            : coldByRecord(
                new MoveCold(host, noMigration.orElseThrow(), record, fit.ejects()),
                record,
                mobility);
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
    return request.target().filter(request::allows).isPresent() && otherHosts().findAny().isEmpty();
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

  private Step withoutRecord(Subject guest, Mobility mobility, Optional<MoveCause> noMigration) {
    Choice choice = choose(guest, mobility, noMigration.isEmpty(), _ -> true);
    if (choice.target().isEmpty()) {
      MoveCause noTarget = Code.NO_TARGET.of(choice.obstacle().orElseThrow().message());
      return new Stay(noMigration, request.withLoss(noTarget, guest.name()), false);
    }
    if (noMigration.isPresent()) {
      return new Stay(noMigration, Code.NO_RECORD.of(), false);
    }
    Offer host = choice.target().get();
    Optional<String> medium =
        mobility.localMedium().filter(_ -> mobility.has(Limit.REQUIRED_MEDIUM));
    Step step =
        new Migrate(
            host.host(),
            medium.map("if that host has its CD "::concat),
            overfills(host, guest.memory()));
    round.take(choice);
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
