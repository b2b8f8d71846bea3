// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.MoveCause;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.ha.record.Wish;
import dev.leasehold.libvirt.leases.Guest;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * The part of a {@link Request} that is about one guest, and how far this host has come with it.
 * Only a {@link Step} of {@link GuestMachine} changes an order. Immutable.
 *
 * @param since when the present wait began, by the boot-time clock
 * @param process the process that is stopped or moved; empty until the work begins. A later process
 *     of the guest is left alone
 * @param attempt the attempt of a move that is under way, or that has ended the move
 * @param failures the migrations of this move that have failed, the oldest first
 * @param isOverdue whether the command has had its answer, although the wish is not fulfilled. The
 *     order then continues without a time limit
 * @param isResumed whether an earlier daemon has entered the present stage
 */
public record Order(
    Request request,
    UUID guest,
    Stage stage,
    long since,
    Optional<Subject> process,
    Optional<Attempt> attempt,
    List<Failure> failures,
    boolean isOverdue,
    boolean isResumed) {

  /** A process of the guest, and the name that the guest has in it. */
  public record Subject(String name, RunId id) {}

  /**
   * A migration that has failed.
   *
   * @param isTemporary whether it may work later, so that the guest is not moved cold instead
   */
  public record Failure(String host, MoveCause cause, boolean isTemporary) {}

  /** Returns a new order. */
  public static Order of(Request request, UUID guest, long now) {
    return new Order(
        request,
        guest,
        Stage.QUEUED,
        now,
        Optional.empty(),
        Optional.empty(),
        List.of(),
        false,
        false);
  }

  /** Whether the request is of this kind. */
  public boolean is(Request.Kind kind) {
    return request.kind() == kind;
  }

  /** Whether the order is to move a running guest. */
  public boolean isMove() {
    return is(Request.Kind.MOVE) || is(Request.Kind.DRAIN);
  }

  /** Whether the command needs to wait for this order no longer. */
  public boolean isAnswered() {
    return isOverdue || stage == Stage.ENDED;
  }

  /** Whether this is a move whose attempt has this fate. */
  public boolean hasFate(Attempt.Fate fate) {
    return attempt.filter(it -> it.fate() == fate).isPresent();
  }

  /** Whether the worker of the present stage must not be abandoned, even before its first call. */
  public boolean hasChangedGuest() {
    return switch (stage) {
      case SHUTTING_DOWN, GIVING_UP, CONFIRMING, CLEANING_UP -> true;
      case MIGRATING -> isResumed;
      default -> false;
    };
  }

  /** Whether this is a cold move that may have told its guest to shut down. */
  public boolean hasBegunColdMove() {
    return attempt.filter(Attempt::isCold).isPresent()
        && !Set.of(Stage.PREPARING, Stage.ANNOUNCING, Stage.REPLANNING).contains(stage);
  }

  /** Whether both are the same order, in whichever stages. */
  public boolean isSame(Order other) {
    return request.id().equals(other.request.id()) && guest.equals(other.guest);
  }

  /** Returns the guest with the pid of the {@link #process}, which must be present. */
  public Guest qemu() {
    Subject subject = process.orElseThrow();
    return new Guest(guest, subject.name(), subject.id().pid());
  }

  /** Whether a record is that of the {@link #process}, which ran on the given machine. */
  public boolean isAbout(GuestRecord record, String machine) {
    return process.filter(it -> record.isOf(machine, it.id())).isPresent();
  }

  /** Whether a record says that the guest has ended, halted or restarted after it had left. */
  public boolean showsDeath(GuestRecord record, String machine) {
    Attempt.Before before = attempt.orElseThrow().before();
    End end = record.run().end();
    return before.isRecorded()
        && !isAbout(record, machine)
        && (end == End.CRASHED
            || end == End.UNKNOWN
            || record.run().isArrival()
            || (record.run().halt().isPresent() && !before.isPaused())
            || !before.restarts().containsAll(record.restartTimes()));
  }

  /** Returns what this order needs in the record of its process in the present stage. */
  public Optional<Departure> departure() {
    return switch (stage) {
      case ANNOUNCING,
          REPLANNING,
          SHUTTING_DOWN,
          AWAITING_EXIT,
          AWAITING_RECORD,
          AWAITING_START,
          FORGETTING_SNAPSHOTS,
          MIGRATING,
          SETTLING,
          AWAITING_LEASES ->
          Optional.of(
              new Departure(process.orElseThrow().id(), wish(), attempt.flatMap(Attempt::parking)));
      default -> Optional.empty();
    };
  }

  private Wish wish() {
    if (attempt.isEmpty()) {
      return new Wish.Stop(isOverdue);
    }
    String host = attempt.get().host();
    return attempt.get().isCold()
        ? new Wish.MoveCold(host, isOverdue)
        : new Wish.Migrate(host, request.target().isPresent());
  }

  // ---- changes ----

  /** Returns this order in another stage, with the beginning of its wait by the boot-time clock. */
  public Order at(Stage next, long waitsSince) {
    return new Order(
        request, guest, next, waitsSince, process, attempt, failures, isOverdue, false);
  }

  Order with(Subject subject) {
    return with(Optional.of(subject), attempt, failures, isOverdue);
  }

  Order with(Optional<Attempt> next) {
    return with(process, next, failures, isOverdue);
  }

  /** Returns this order with another fate of its {@link #attempt}. */
  public Order with(Attempt.Fate fate) {
    return with(attempt.map(it -> it.with(fate)));
  }

  Order with(Failure failure) {
    List<Failure> all = Stream.concat(failures.stream(), Stream.of(failure)).toList();
    return with(process, attempt, all, isOverdue);
  }

  private Order with(
      Optional<Subject> process,
      Optional<Attempt> attempt,
      List<Failure> failures,
      boolean isOverdue) {
    return new Order(
        request, guest, stage, since, process, attempt, failures, isOverdue, isResumed);
  }

  Order overdue() {
    return with(process, attempt, failures, true);
  }

  // ---- for the next daemon ----

  /**
   * Returns the fields that a restarted daemon needs, beside the request, to resume this order. The
   * destinations that have failed are not among them, so that daemon may try them again.
   */
  public Fields fields() {
    Fields fields = new Fields().put("guest", guest).put("stage", stage).put("overdue", isOverdue);
    process.ifPresent(it -> it.id().putInto(fields.put("name", it.name())));
    return fields.putItems("attempt", attempt.map(Attempt::fields).stream().toList());
  }

  /** Parses the result of {@link #fields}, and returns the order as a new daemon resumes it. */
  public static Order resume(Request request, Fields saved, long now)
      throws DamagedRecordException {
    Stage stage = saved.get("stage", Stage::valueOf).resumed();
    List<Fields> attempts = stage == Stage.QUEUED ? List.of() : saved.items("attempt");
    return new Order(
        request,
        saved.get("guest", UUID::fromString),
        stage,
        now,
        saved.find("name").isPresent()
            ? Optional.of(new Subject(saved.text("name"), RunId.in(saved)))
            : Optional.empty(),
        attempts.isEmpty() ? Optional.empty() : Optional.of(Attempt.of(attempts.getFirst())),
        List.of(),
        saved.get("overdue", Boolean::parseBoolean),
        true);
  }
}
