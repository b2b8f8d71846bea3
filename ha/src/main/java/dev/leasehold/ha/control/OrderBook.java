// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.PlacementRules;
import dev.leasehold.ha.record.Reply;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ha.recorder.ClusterReader;
import dev.leasehold.ha.rules.Attempt;
import dev.leasehold.ha.rules.ClusterSnapshot;
import dev.leasehold.ha.rules.Order;
import dev.leasehold.ha.rules.OrderView;
import dev.leasehold.ha.rules.Stage;
import dev.leasehold.ha.rules.StageResult;
import dev.leasehold.ha.rules.Step;
import dev.leasehold.ha.worker.DryRun;
import dev.leasehold.ha.worker.MovePlanner;
import dev.leasehold.ha.worker.Work;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Keeps the {@link Job}s of this host, and saves each change until the next boot. It turns a
 * request into one {@link Order} for each guest, says whose turn it is, and sums the orders up for
 * the reply. It does not decide what happens to a guest. Thread-safe; never blocks on shared
 * storage.
 */
final class OrderBook {

  /** A finished job stays in the replies for this long, so that a slow command still reads it. */
  private static final Duration REPLY_KEPT = Duration.ofMinutes(10);

  /** A move or a fetch that makes no progress for this long lets the next one begin. */
  private static final Duration STALLED = Duration.ofMinutes(1);

  /** A migration gets longer, because its percentage stands still while QEMU copies dirty pages. */
  private static final Duration MIGRATION_STALLED = Duration.ofMinutes(3);

  /** How long a drain waits for the first reading of the cluster. */
  private static final Duration FIRST_READING = Duration.ofSeconds(30);

  /** A dry run is given up if one of its calls takes this long. */
  private static final Duration HANGING = Duration.ofMinutes(2);

  /** What the book needs to know of this host's guests. Only the scheduler's task calls it. */
  interface Guests {
    /** Returns the processes in the order of a failover, the most important guest first. */
    List<GuestProcess> processes();

    Optional<GuestRecord> recordOf(UUID guest);

    String nameOf(UUID guest);
  }

  private record RunningDryRun(DryRun calls, Work work) {}

  private final Ports ports;
  private final ClusterReader cluster;
  private final Runnable wake;
  private final BooleanSupplier isRetired;

  /** The orders that have not ended, by their guests. It is read without the monitor. */
  private volatile Map<UUID, List<Order>> open = Map.of();

  // This object's monitor guards the following fields.
  private final List<Job> jobs = new ArrayList<>();
  private final Map<Job, RunningDryRun> dryRuns = new HashMap<>();

  /** When the worker of each guest's order has last got further. */
  private final Map<UUID, Long> progressedAt = new HashMap<>();

  private List<Order> withTurn = List.of();

  OrderBook(Ports ports, ClusterReader cluster, Runnable wake, BooleanSupplier isRetired) {
    this.ports = ports;
    this.cluster = cluster;
    this.wake = wake;
    this.isRetired = isRetired;
  }

  /** Takes over the jobs of the previous daemon. */
  synchronized void restore() throws IOException {
    Records saved = ports.requesting().jobs();
    for (String name : saved.names(Job.PREFIX)) {
      try {
        jobs.add(Job.restore(saved.read(name).orElseThrow(), ports.nanos()));
      } catch (DamagedRecordException e) {
        ports.warn("%s is dropped: %s".formatted(saved.describe(name), Reason.of(e)));
        saved.remove(name);
      }
    }
    jobs.sort(Comparator.comparingLong(it -> it.takenAt));
    listOpenOrders();
  }

  // ---- the desk's side ----

  /** Whether a request was taken or cancelled, as far as the jobs that are kept show that. */
  synchronized boolean knows(UUID id) {
    return jobs.stream()
        .anyMatch(it -> it.request.id().equals(id) || it.request.subject().equals(id));
  }

  /** Answers a request without any work. */
  synchronized void answer(Request request, RequestOutcome outcome) {
    Job job = new Job(request, ports.nanos());
    jobs.add(job);
    finish(job, outcome);
  }

  /** Begins the work on a request. */
  synchronized void take(Request request) {
    Job job = new Job(request, ports.nanos());
    jobs.add(job);
    if (request.kind() != Request.Kind.DRAIN && !isDryRunOfMove(request)) {
      job.orders.add(Order.of(request, request.subject(), ports.nanos()));
    }
    saveIfPossible(job);
    wake.run();
  }

  private static boolean isDryRunOfMove(Request request) {
    return request.has(Request.Flag.DRY_RUN) && request.kind() != Request.Kind.FETCH;
  }

  /** Cancels the jobs that have the request's subject as their id or as a guest. */
  synchronized void cancel(Request request) {
    UUID subject = request.subject();
    RequestOutcome outcome = Code.NOTHING_TO_CANCEL.of(ports.hostName());
    for (Job job : jobs) {
      Optional<Order> order = job.openOrders().filter(it -> it.guest().equals(subject)).findAny();
      boolean isNamed = order.isPresent() || job.request.id().equals(subject);
      // A cold move that has pressed the power button can be withdrawn only once it is overdue.
      if (order.filter(it -> mayWithdraw(it) && (it.isOverdue() || !it.isMove())).isPresent()) {
        job.withdrawn.add(subject);
      }
      if (isNamed && !job.isFinal) {
        job.isCancelled = true;
        if (outcome.code() != Code.MOVES_ANYWAY) {
          outcome =
              order
                  .filter(Order::hasBegunColdMove)
                  .map(it -> it.qemu().name())
                  .map(name -> Code.MOVES_ANYWAY.of(name, ShellWord.of(name)))
                  .orElse(Code.CANCELLING.of(ports.hostName()));
        }
      }
      if (isNamed) {
        saveIfPossible(job);
      }
    }
    Job own = new Job(request, ports.nanos());
    jobs.add(own);
    if (isWithdrawing(subject)) {
      own.progress.put(Request.ALL_GUESTS, "waiting for the record of the guest");
      saveIfPossible(own);
    } else {
      finish(own, outcome);
    }
    wake.run();
  }

  private boolean isWithdrawing(UUID guest) {
    return jobs.stream()
        .anyMatch(job ->
            job.withdrawn.contains(guest)
                && job.openOrders().anyMatch(it -> it.guest().equals(guest) && mayWithdraw(it)));
  }

  /** Once its guest has shut down, an order can no longer be cancelled. */
  private static boolean mayWithdraw(Order order) {
    return order.stage() == Stage.AWAITING_EXIT || order.stage() == Stage.WITHDRAWING;
  }

  /** Whether the last cancellation of a guest's shutdown has come before the guest's exit. */
  private boolean hasWithdrawn(UUID guest) {
    return jobs.reversed().stream()
        .filter(job -> job.withdrawn.contains(guest))
        .limit(1)
        .flatMap(job -> job.outcomes.stream())
        .anyMatch(it -> it.code() == Code.SHUTDOWN_CANCELLED);
  }

  /** Forgets the jobs that are long over, and returns the replies of the others. */
  synchronized List<Reply> replies() throws IOException {
    for (Job job : List.copyOf(jobs)) {
      if (isObsolete(job)) {
        ports.requesting().jobs().remove(Job.PREFIX + job.request.id());
        jobs.remove(job);
      }
    }
    return jobs.stream().map(Job::reply).toList();
  }

  /** A job that has lost a guest stays while this host is drained, for a drain that is repeated. */
  private boolean isObsolete(Job job) {
    return job.isFinal
        && job.openOrders().findAny().isEmpty()
        && ports.nanos() - job.changedAt > REPLY_KEPT.toNanos()
        && !(job.orders.stream().anyMatch(it -> it.hasFate(Attempt.Fate.LOST))
            && cluster.last().filter(this::isDrained).isPresent());
  }

  private boolean isDrained(ClusterSnapshot snapshot) {
    return snapshot.facts().policyOf(ports.machine()).drained();
  }

  /** Whether a command waits for its answer, which then needs fresh snapshots of the cluster. */
  synchronized boolean isBusy() {
    return jobs.stream().anyMatch(it -> !it.isFinal);
  }

  // ---- the controllers' side ----

  /** Returns the guests that have an order which has not ended. */
  Set<UUID> guests() {
    return open.keySet();
  }

  /** Returns a guest's orders as they are served. A move that waits for its turn comes last. */
  List<Order> ordersOf(UUID guest) {
    return open.getOrDefault(guest, List.of());
  }

  private void listOpenOrders() {
    open =
        jobs.stream()
            .flatMap(Job::openOrders)
            .sorted(Comparator.comparingInt(OrderBook::precedence))
            .collect(Collectors.groupingBy(Order::guest, Collectors.toUnmodifiableList()));
  }

  private static int precedence(Order order) {
    if (order.stage() != Stage.QUEUED) {
      return 0;
    }
    return order.isMove() ? 2 : 1;
  }

  synchronized boolean isCancelled(Order order) {
    return jobOf(order).hasCancelled(order);
  }

  synchronized boolean hasTurn(Order order) {
    return withTurn.stream().anyMatch(order::isSame);
  }

  synchronized MovePlanner.Neighbours neighboursOf(Order order) {
    return new MovePlanner.Neighbours(
        moves().filter(it -> !it.isSame(order)).toList(), jobOf(order).connections);
  }

  private Stream<Order> moves() {
    return jobs.stream().flatMap(it -> it.orders.stream()).filter(Order::isMove);
  }

  /** Notes what an order is doing, and when its worker has last got further. */
  synchronized void show(Order order, String progress, long workerProgressedAt) {
    jobOf(order).progress.put(order.guest(), progress);
    progressedAt.put(order.guest(), workerProgressedAt);
  }

  synchronized void tell(Order order, List<RequestOutcome> told) {
    if (!told.isEmpty()) {
      told.forEach(it -> add(jobOf(order), it));
      saveIfPossible(jobOf(order));
    }
  }

  /**
   * Moves an order to its next stage, and saves that. If saving fails, an order that is about to
   * act is ended instead, because a restarted daemon would not know that it has acted.
   */
  synchronized void enter(Step.Enter step) {
    Order next = step.next();
    Job job = jobOf(next);
    step.told().forEach(it -> add(job, it));
    boolean wasColdMove =
        ordersOf(next.guest()).stream().anyMatch(it -> it.isSame(next) && isInColdMove(it));
    replace(job, next);
    try {
      save(job);
      if (wasColdMove && !isInColdMove(next)) {
        ports.requesting().jobs().remove(Ports.Requesting.checkpointsOf(next.guest()));
      }
    } catch (IOException e) {
      if (next.stage().mustBeSaved()) {
        add(job, Code.FAULT.of(ports.hostName(), Reason.of(e)));
        replace(job, next.at(Stage.ENDED, ports.nanos()));
      }
    }
    wake.run();
  }

  private static boolean isInColdMove(Order order) {
    return order.stage() != Stage.ENDED && order.attempt().filter(Attempt::isCold).isPresent();
  }

  private void replace(Job job, Order next) {
    job.orders.replaceAll(it -> it.isSame(next) ? next : it);
    job.progress.remove(next.guest());
    if (job.request.kind() != Request.Kind.DRAIN) {
      job.isFinal = next.isAnswered();
    }
    listOpenOrders();
  }

  private Job jobOf(Order order) {
    return jobs.stream().filter(it -> it.request.equals(order.request())).findAny().orElseThrow();
  }

  // ---- the scheduler's side ----

  /** Does what concerns whole requests, before the controllers decide. */
  synchronized void beginRound(Guests guests) {
    Optional<Member> me = ports.cluster().member();
    for (Job job : jobs) {
      if (job.isFinal) {
        continue;
      }
      // A host that has joined anew may have had no daemon for days, and nobody expects the job.
      job.isCancelled |= me.filter(it -> !it.equals(job.request.addressee().member())).isPresent();
      if (job.request.kind() == Request.Kind.CANCEL) {
        UUID guest = job.request.subject();
        if (!isWithdrawing(guest)) {
          finish(
              job,
              hasWithdrawn(guest)
                  ? Code.WISH_WITHDRAWN.of(guests.nameOf(guest))
                  : Code.NOTHING_TO_CANCEL.of(ports.hostName()));
        }
      } else if (isDryRunOfMove(job.request)) {
        superviseDryRun(job, guests);
      } else if (job.request.kind() == Request.Kind.DRAIN) {
        drain(job, guests);
      }
    }
    progressedAt.keySet().retainAll(open.keySet());
    withTurn = open.isEmpty() ? List.of() : nextInTurn(guests.processes());
  }

  /**
   * Moves go one at a time, because each needs the whole network. So do fetches, because sshd on
   * the guests' former host refuses a flood of logins.
   */
  private List<Order> nextInTurn(List<GuestProcess> processes) {
    Set<UUID> unready =
        processes.stream()
            .filter(it -> it.isStarting() || it.migrates())
            .map(it -> it.guest().uuid())
            .collect(Collectors.toSet());
    List<Order> next = new ArrayList<>();
    for (Predicate<Order> isOfKind :
        List.<Predicate<Order>>of(Order::isMove, it -> it.is(Request.Kind.FETCH))) {
      List<Order> all = jobs.stream().flatMap(Job::openOrders).filter(isOfKind).toList();
      if (all.stream().noneMatch(this::keepsTurn)) {
        all.stream()
            .filter(it -> it.stage() == Stage.QUEUED && ordersOf(it.guest()).getFirst().isSame(it))
            .filter(it -> !it.isMove() || !unready.contains(it.guest()))
            .min(Comparator.comparing(Order::guest, groupsFirst()))
            .ifPresent(next::add);
      }
    }
    return next;
  }

  /**
   * Lets the guests of groups move before all others, and each group that stays together in one go.
   * So a rule is broken only briefly, and no other guest takes the memory that a group needs.
   */
  private Comparator<UUID> groupsFirst() {
    Optional<ClusterSnapshot> snapshot = cluster.last();
    return Comparator.comparing(
        guest ->
            snapshot
                .map(it -> it.facts().policyOf(guest.toString()).rules())
                .orElse(PlacementRules.NONE),
        Comparator.comparing((PlacementRules it) -> it.together().isEmpty())
            .thenComparing(PlacementRules::together)
            .thenComparing(it -> it.apart().isEmpty()));
  }

  private boolean keepsTurn(Order order) {
    Duration limit = order.stage() == Stage.MIGRATING ? MIGRATION_STALLED : STALLED;
    long last = Math.max(order.since(), progressedAt.getOrDefault(order.guest(), order.since()));
    return order.stage() != Stage.QUEUED && !order.isOverdue() && !isOver(last, limit);
  }

  private boolean isOver(long since, Duration limit) {
    return ports.nanos() - since
        > ports.cluster().extended(limit, Work.TRANSFERS_IN_STEP).toNanos();
  }

  /** Makes an order for each guest of this host, also for those that arrive meanwhile. */
  private void drain(Job job, Guests guests) {
    // A guest may be on its way here from a host that has not yet seen that this one is drained.
    Optional<ClusterSnapshot> fresh = cluster.last().filter(it -> it.readAt() - job.takenAt >= 0);
    if (fresh.isEmpty()) {
      if (job.orders.isEmpty() && isOver(job.changedAt, FIRST_READING)) {
        finish(job, Code.FAULT.of(ports.hostName(), "the lease store cannot be read"));
      }
      return;
    }
    if (!isDrained(fresh.get()) && !job.isCancelled) {
      job.isCancelled = true;
      saveIfPossible(job);
    }
    reportLateDeaths(job, guests);
    List<GuestProcess> processes = guests.processes();
    Set<UUID> ordered = job.orders.stream().map(Order::guest).collect(Collectors.toSet());
    List<Order> further =
        processes.stream()
            .map(it -> it.guest().uuid())
            .filter(ordered::add)
            .map(it -> Order.of(job.request, it, ports.nanos()))
            .toList();
    if (!further.isEmpty() && !job.isCancelled) {
      job.orders.addAll(further);
      saveIfPossible(job);
    }
    if (job.orders.stream().allMatch(Order::isAnswered) && !mayGetGuest(job)) {
      List<String> staying = processes.stream().map(it -> it.guest().name()).sorted().toList();
      finish(
          job,
          staying.isEmpty()
              ? Code.HOST_EMPTY.of(ports.hostName())
              : Code.HOST_NOT_EMPTY.of(ports.hostName(), String.join(", ", staying)));
    }
  }

  /** Whether an earlier start or cold move may yet give this host a process. */
  private boolean mayGetGuest(Job drain) {
    return !drain.isCancelled
        && jobs.stream()
            .takeWhile(it -> !it.equals(drain))
            .flatMap(it -> it.orders.stream())
            .anyMatch(it -> !it.isAnswered() && (it.isMove() || it.is(Request.Kind.START)));
  }

  /** Reports the guests that have died on their new hosts after their moves had succeeded. */
  private void reportLateDeaths(Job job, Guests guests) {
    for (Order move : List.copyOf(job.orders)) {
      if (move.hasFate(Attempt.Fate.ARRIVED)
          && guests
              .recordOf(move.guest())
              .filter(it -> move.showsDeath(it, ports.machine()))
              .isPresent()) {
        replace(job, move.with(Attempt.Fate.LOST));
        String host = move.attempt().orElseThrow().host();
        tell(move, List.of(Code.DIED_ON_ARRIVAL.of(move.qemu().name(), host)));
      }
    }
  }

  private void superviseDryRun(Job job, Guests guests) {
    RunningDryRun running = dryRuns.get(job);
    if (running == null) {
      beginDryRun(job, guests);
      return;
    }
    OrderView.Worker worker = running.work().view();
    job.progress.put(Request.ALL_GUESTS, worker.progress());
    if (job.isCancelled) {
      endDryRun(job, new StageResult.Done());
    } else if (isOver(worker.activeAt(), HANGING)) {
      RequestOutcome hangs = Code.HANGS.of(running.calls().examined(), ports.hostName());
      endDryRun(job, new StageResult.Answer(hangs));
    }
  }

  private void beginDryRun(Job job, Guests guests) {
    UUID subject = job.request.subject();
    boolean isOfAll = subject.equals(Request.ALL_GUESTS);
    List<GuestProcess> chosen =
        guests.processes().stream()
            .filter(it -> isOfAll || it.guest().uuid().equals(subject))
            .sorted(Comparator.comparing(it -> it.guest().uuid(), groupsFirst()))
            .toList();
    if (chosen.isEmpty() && !isOfAll) {
      finish(job, Code.HAS_LEFT.of(guests.nameOf(subject), ports.hostName()));
      return;
    }
    Work work = new Work(ports, cluster, isRetired);
    MovePlanner.Neighbours neighbours =
        new MovePlanner.Neighbours(moves().toList(), job.connections);
    DryRun calls = new DryRun(ports, job.request, work, neighbours, chosen);
    dryRuns.put(job, new RunningDryRun(calls, work));
    work.begin("the dry run", calls::run, result -> endDryRun(job, result));
  }

  private synchronized void endDryRun(Job job, StageResult result) {
    RunningDryRun ended = dryRuns.remove(job);
    if (ended == null || isRetired.getAsBoolean()) {
      return;
    }
    ended.work().abandon();
    ended.work().takeTold().forEach(it -> add(job, it));
    switch (result) {
      case StageResult.Answer answer -> finish(job, answer.outcome());
      case StageResult.Failed failed ->
          finish(job, Code.FAULT.of(ports.hostName(), failed.error()));
      default -> finish(job);
    }
  }

  // ---- a job ----

  private void finish(Job job, RequestOutcome... last) {
    Stream.of(last).forEach(it -> add(job, it));
    job.isFinal = true;
    saveIfPossible(job);
  }

  /** Adds an outcome to the reply, and to the log. An outcome that the reply has is dropped. */
  private void add(Job job, RequestOutcome outcome) {
    if (!job.outcomes.contains(outcome)) {
      job.outcomes.add(outcome);
      ports.info(outcome.message().replace("\n", "; "));
    }
  }

  private void saveIfPossible(Job job) {
    try {
      save(job);
    } catch (IOException e) {
      // The next daemon resumes from the stage that was saved last, and finds the step done.
    }
  }

  private void save(Job job) throws IOException {
    listOpenOrders();
    job.changedAt = ports.nanos();
    ports.requesting().jobs().replace(Job.PREFIX + job.request.id(), job.encode());
  }
}
