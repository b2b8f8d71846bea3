// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.ha.record.Reply;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ha.record.Requests;
import dev.leasehold.lease.Member;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Takes the {@link Request}s that are addressed to this host, and publishes the replies
 * (docs/decisions/0119-a-command-writes-a-request.md).
 *
 * <p>A request is carried out at most once. It is valid only for one generation of this host and
 * for some minutes, and its id is saved on this host before any work begins. One task at a time
 * calls {@link #serve}, which blocks on storage. The other methods never do, and any task may call
 * them.
 */
final class RequestDesk {
  /** A finished job stays in the replies for this long, so that a slow command still reads it. */
  private static final Duration REPLY_KEPT = Duration.ofMinutes(10);

  /** After this long, any host removes a request that its addressee has not taken. */
  private static final Duration ORPHANED = Duration.ofDays(1);

  /** The least pause between two replies that differ only in their progress. */
  private static final Duration PROGRESS_INTERVAL = Duration.ofSeconds(2);

  /** How many ids are kept, so that a clock which is set back makes no request valid again. */
  private static final int MAX_TAKEN = 1000;

  private static final String TAKEN = "taken";
  private static final RecordKind TAKEN_KIND = new RecordKind(TAKEN, 1);

  private final Ports ports;
  private final ClusterReader cluster;
  private final Function<UUID, GuestController> controllers;
  private final Supplier<List<GuestProcess>> processes;
  private final BooleanSupplier isRetired;
  private final List<Job> jobs = new CopyOnWriteArrayList<>();

  /** The move whose turn it is. This object's monitor guards it. */
  private Optional<Move> moving = Optional.empty();

  // Only the task that calls serve() uses the following fields.
  private final List<UUID> taken = new ArrayList<>();
  private List<Job> restored = List.of();
  private List<Reply> published = List.of();
  private long publishedAt;
  private boolean hasServed;

  /**
   * @param processes lists the processes of this host's guests
   * @param isRetired whether the daemon is about to exit
   */
  RequestDesk(
      Ports ports,
      ClusterReader cluster,
      Function<UUID, GuestController> controllers,
      Supplier<List<GuestProcess>> processes,
      BooleanSupplier isRetired) {
    this.ports = ports;
    this.cluster = cluster;
    this.controllers = controllers;
    this.processes = processes;
    this.isRetired = isRetired;
  }

  /**
   * Takes over the jobs of the previous daemon. This must precede the first round, which would
   * otherwise record the shutdown of a cold move as a stop.
   */
  void restore() throws IOException {
    if (ports.requests().isEmpty()) {
      return;
    }
    Records saved = ports.requesting().jobs();
    Optional<Fields> ids = saved.read(TAKEN, TAKEN_KIND);
    if (ids.isPresent()) {
      taken.addAll(ids.get().all("id", UUID::fromString));
    }
    for (String name : saved.names(Job.PREFIX)) {
      try {
        jobs.add(Job.restore(this, saved.read(name).orElseThrow()));
      } catch (DamagedRecordException e) {
        ports.warn("%s is ignored: %s".formatted(saved.describe(name), Reason.of(e)));
      }
    }
    restored = List.copyOf(jobs);
    jobs.stream().flatMap(Job::moves).forEach(Move::resume);
  }

  Ports ports() {
    return ports;
  }

  ClusterReader cluster() {
    return cluster;
  }

  GuestController controllerOf(UUID guest) {
    return controllers.apply(guest);
  }

  List<GuestProcess> processes() {
    return processes.get();
  }

  Optional<GuestProcess> processOf(UUID guest) {
    return processes().stream().filter(it -> it.guest().uuid().equals(guest)).findFirst();
  }

  boolean isRetired() {
    return isRetired.getAsBoolean();
  }

  /** Returns the operations of all jobs that have not ended, the oldest first. */
  Stream<Operation> unfinished() {
    return jobs.stream().flatMap(Job::unfinished);
  }

  /** Returns the names of the hosts that have lost a guest of any job. */
  List<String> lostOn() {
    return jobs.stream().flatMap(Job::lostOn).distinct().toList();
  }

  /** Says whether this host is marked as drained; empty if that is not known. */
  Optional<Boolean> isDrained() {
    return cluster.last().map(it -> it.facts().policyOf(ports.machine()).drained());
  }

  /** Whether an operation is under way, and so needs fresh snapshots of the cluster. */
  boolean isBusy() {
    return unfinished().findAny().isPresent();
  }

  /** Returns the operations on the same guest that were begun before this one. */
  Stream<Operation> before(Operation operation) {
    return unfinished()
        .takeWhile(it -> !it.equals(operation))
        .filter(it -> it.uuid.equals(operation.uuid) && !(it instanceof DryRun));
  }

  /**
   * Gives a move its turn, unless another move has it, or an earlier move is waiting for it. Moves
   * go one at a time, because each needs the whole network, but one that stalls loses its turn.
   */
  synchronized boolean takeTurn(Move move) {
    boolean isTaken = moving.filter(it -> !it.equals(move) && it.keepsTurn()).isPresent();
    boolean isFirst =
        unfinished()
            .takeWhile(it -> !it.equals(move))
            .noneMatch(it -> it instanceof Move earlier && earlier.wantsTurn());
    if (!isTaken && isFirst) {
      moving = Optional.of(move);
    }
    return !isTaken && isFirst;
  }

  /** Gives up the operations that hang. The scheduler calls this in each round. */
  void supervise() {
    jobs.forEach(Job::giveUpHanging);
  }

  /**
   * Takes new requests, and publishes the replies that have changed.
   *
   * @param mayHaveNews whether the requests are to be listed
   */
  void serve(boolean mayHaveNews) throws IOException {
    if (isRetired() || ports.requests().isEmpty()) {
      return;
    }
    resumeRestored();
    List<UUID> obsolete = mayHaveNews ? takeNew() : List.of();
    for (Job job : List.copyOf(jobs)) {
      if (isObsolete(job)) {
        ports.requesting().jobs().remove(Job.PREFIX + job.request().id());
        jobs.remove(job);
      }
    }
    publish();
    // Requests are removed last, because on a lease device that may wait for the device's guard.
    for (UUID request : obsolete) {
      ports.requesting().requests().remove(request);
    }
  }

  /** A job that has lost a guest stays while this host is drained, for a drain that is repeated. */
  private boolean isObsolete(Job job) {
    return job.isFinished()
        && ports.nanos() - job.changedAt() > REPLY_KEPT.toNanos()
        && !(job.lostOn().findAny().isPresent() && isDrained().orElse(false));
  }

  private void resumeRestored() {
    Optional<Member> me = ports.cluster().member();
    for (Job job : restored) {
      // A host that has joined anew may have had no daemon for days, and nobody expects the job.
      if (me.isPresent() && !me.get().equals(job.request().addressee().member())) {
        job.cancel();
      }
      job.unfinished().toList().forEach(job::run);
    }
    restored = List.of();
  }

  /** Takes the new requests to this host, and returns the requests whose files are obsolete. */
  private List<UUID> takeNew() throws IOException {
    List<UUID> obsolete = new ArrayList<>();
    Instant now = ports.now();
    List<Request> pending = new ArrayList<>(ports.requesting().requests().pending());
    // A cancellation goes first, so that the request which it names is not begun at all.
    pending.sort(Comparator.comparing(it -> it.kind() != Request.Kind.CANCEL));
    for (Request request : pending) {
      boolean isOwn = request.addressee().machine().equals(ports.machine());
      if (isOwn && !wasTaken(request.id())) {
        take(request);
      }
      if (isOwn || request.addressee().until().plus(ORPHANED).isBefore(now)) {
        obsolete.add(request.id());
      }
    }
    return obsolete;
  }

  /**
   * Whether a request was taken or cancelled before. A flood of old requests can push an id out of
   * {@link #taken}, but a job outlasts the validity of its request.
   */
  private boolean wasTaken(UUID id) {
    return taken.contains(id)
        || jobs.stream()
            .map(Job::request)
            .anyMatch(it -> it.id().equals(id) || it.subject().equals(id));
  }

  private void take(Request request) {
    Job job = new Job(this, request);
    // A job without an operation counts as finished, so only this task may see it meanwhile.
    jobs.add(job);
    try {
      remember(request.id());
      if (!request.addressee().isValid(ports.cluster().member(), ports.now())) {
        job.add(Code.EXPIRED.of(ports.hostName()));
      } else if (request.kind() == Request.Kind.CANCEL) {
        job.add(cancel(request.subject()));
      } else {
        job.begin(job.firstOperation().orElseThrow());
      }
    } catch (IOException e) {
      job.add(Code.FAULT.of(ports.hostName(), Reason.of(e)));
    }
  }

  private void remember(UUID request) throws IOException {
    taken.add(request);
    if (taken.size() > MAX_TAKEN) {
      taken.removeFirst();
    }
    ports.requesting().jobs().replace(TAKEN, TAKEN_KIND.encode(new Fields().putAll("id", taken)));
  }

  /**
   * Cancels the jobs that have this id or this guest. If there is none, the id counts as taken, so
   * that a request which arrives after its cancellation is not begun.
   */
  private RequestOutcome cancel(UUID subject) throws IOException {
    List<Job> named =
        jobs.stream()
            .filter(
                job ->
                    job.request().id().equals(subject)
                        ? !job.isFinished()
                        : job.unfinished().anyMatch(it -> it.uuid.equals(subject)))
            .toList();
    named.forEach(Job::cancel);
    if (named.isEmpty()) {
      remember(subject);
    }
    return (named.isEmpty() ? Code.NOTHING_TO_CANCEL : Code.CANCELLING).of(ports.hostName());
  }

  private void publish() throws IOException {
    List<Reply> replies = jobs.stream().map(Job::reply).toList();
    boolean isProgressDue = ports.nanos() - publishedAt >= PROGRESS_INTERVAL.toNanos();
    boolean hasChanged =
        isProgressDue
            ? !replies.equals(published)
            : !withoutProgress(replies).equals(withoutProgress(published));
    Requests requests = ports.requesting().requests();
    boolean hasRepliesOfEarlierBoot = !hasServed && requests.hasReplies(ports.machine());
    hasServed = true;
    if (hasChanged || hasRepliesOfEarlierBoot) {
      requests.publish(ports.machine(), replies);
      published = replies;
      publishedAt = ports.nanos();
    }
  }

  private static List<Reply> withoutProgress(List<Reply> replies) {
    return replies.stream()
        .map(it -> new Reply(it.request(), it.outcomes(), "", it.isFinal()))
        .toList();
  }
}
