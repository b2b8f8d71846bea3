// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.ha.record.Reply;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;

/**
 * A request that this daemon has taken, with its {@link Operation}s and its outcomes. Each change
 * is saved until the next boot, so that the job outlives the daemon. Thread-safe.
 */
final class Job {
  static final String PREFIX = "job-";
  private static final RecordKind KIND = new RecordKind("job", 1);

  private final RequestDesk desk;
  private final Request request;

  /** For each host that was tried, whether a migration can connect to it. */
  private final Map<String, Boolean> connections =
      new ConcurrentSkipListMap<>(String.CASE_INSENSITIVE_ORDER);

  private final List<Operation> operations = new CopyOnWriteArrayList<>();
  private volatile boolean isCancelled;

  // This object's monitor guards the following fields.
  private final List<RequestOutcome> outcomes = new ArrayList<>();
  private long changedAt;

  Job(RequestDesk desk, Request request) {
    this.desk = desk;
    this.request = request;
    this.changedAt = desk.ports().nanos();
  }

  /** Reads a job that an earlier daemon has saved. Its operations are not running yet. */
  static Job restore(RequestDesk desk, byte[] saved) throws DamagedRecordException {
    Fields fields = KIND.decode(saved);
    Job job = new Job(desk, Request.of(fields.items("request").getFirst()));
    job.outcomes.addAll(Reply.of(fields.items("reply").getFirst()).outcomes());
    job.isCancelled = fields.get("cancelled", Boolean::parseBoolean);
    for (Fields item : fields.items("operation")) {
      Operation operation =
          item.find("pid").isPresent() && job.request.kind() != Request.Kind.STOP
              ? Move.restore(job, item)
              : job.firstOperation().orElseThrow();
      if (operation instanceof Stop stop) {
        stop.restore(item);
      }
      operation.setPhase(item.get("phase", Operation.Phase::valueOf));
      job.operations.add(operation);
    }
    return job;
  }

  /** Makes the operation with which the request begins; empty if there is nothing to do. */
  Optional<Operation> firstOperation() {
    boolean isDryRun = request.has(Request.Flag.DRY_RUN);
    return switch (request.kind()) {
      case DRAIN, MOVE -> Optional.of(isDryRun ? new DryRun(this) : new Drain(this));
      case FETCH, START -> Optional.of(new Start(this));
      case STOP -> Optional.of(new Stop(this));
      case FORGET, CHOOSE_FIRMWARE -> Optional.of(new Remedy(this));
      case PREPARE -> Optional.of(new Preparation(this));
      case CANCEL -> Optional.empty();
    };
  }

  RequestDesk desk() {
    return desk;
  }

  Ports ports() {
    return desk.ports();
  }

  Request request() {
    return request;
  }

  Map<String, Boolean> connections() {
    return connections;
  }

  /** Returns all moves, those that have ended included, in the order of their creation. */
  Stream<Move> moves() {
    return operations.stream().filter(Move.class::isInstance).map(Move.class::cast);
  }

  /** Returns the names of the hosts that have lost a guest which this job has moved. */
  Stream<String> lostOn() {
    return moves().flatMap(it -> it.lostOn().stream());
  }

  Stream<Operation> unfinished() {
    return operations.stream().filter(it -> it.phase() != Operation.Phase.ENDED);
  }

  boolean isFinished() {
    return unfinished().findAny().isEmpty();
  }

  boolean isCancelled() {
    return isCancelled;
  }

  synchronized long changedAt() {
    return changedAt;
  }

  synchronized Reply reply() {
    String progress =
        unfinished()
            .map(Operation::progress)
            .filter(it -> !it.isEmpty())
            .reduce((_, latest) -> latest)
            .orElse("");
    return new Reply(request.id(), outcomes, progress, isFinished());
  }

  /**
   * Saves a new operation, and then starts its task.
   *
   * @throws IOException if it cannot be saved. It is not started then
   */
  synchronized void begin(Operation operation) throws IOException {
    operations.add(operation);
    try {
      save();
    } catch (IOException e) {
      operations.remove(operation);
      throw e;
    }
    run(operation);
  }

  /** Starts the task of an operation. */
  void run(Operation operation) {
    ports().actions().execute(() -> carryOut(operation));
  }

  private void carryOut(Operation operation) {
    try {
      end(operation, operation.carryOut());
    } catch (IOException | RuntimeException e) {
      if (e instanceof RuntimeException bug) {
        ports().reportBug("the request for guest " + operation.name(), bug);
      }
      end(operation, Optional.of(Code.FAULT.of(ports().hostName(), Reason.of(e))));
    }
  }

  /**
   * Saves the next phase of an operation, or fails if that operation must not continue. Within one
   * phase, an operation continues even if its progress cannot be saved.
   */
  synchronized void enter(Operation operation, Operation.Phase next) throws IOException {
    operation.proceed(operation.progress());
    if (operation.phase() == next) {
      saveIfPossible();
    } else {
      operation.setPhase(next);
      save();
    }
  }

  /** Gives up the operations that hang before they have changed anything. */
  synchronized void giveUpHanging() {
    for (Operation operation : operations) {
      if (operation.hangs()) {
        end(operation, Optional.of(Code.HANGS.of(operation.name(), ports().hostName())));
      }
    }
  }

  /** Ends an operation. A daemon that is about to exit leaves it to the next daemon instead. */
  private synchronized void end(Operation operation, Optional<RequestOutcome> outcome) {
    if (operation.phase() != Operation.Phase.ENDED && !desk.isRetired()) {
      operation.setPhase(Operation.Phase.ENDED);
      operation.release();
      outcome.ifPresentOrElse(this::add, this::saveIfPossible);
    }
  }

  /** Adds an outcome to the reply, and to the log. An outcome that the reply has is dropped. */
  synchronized void add(RequestOutcome outcome) {
    if (!outcomes.contains(outcome)) {
      outcomes.add(outcome);
      ports().info(outcome.message().replace("\n", "; "));
    }
    saveIfPossible();
  }

  synchronized void cancel() {
    isCancelled = true;
    saveIfPossible();
  }

  private void saveIfPossible() {
    try {
      save();
    } catch (IOException e) {
      // The next daemon resumes from the phase that was saved last, and finds the step done.
    }
  }

  private void save() throws IOException {
    changedAt = ports().nanos();
    Fields fields =
        new Fields()
            .putItems("request", List.of(request.fields()))
            .putItems("reply", List.of(reply().fields()))
            .put("cancelled", isCancelled)
            .putItems(
                "operation",
                operations.stream().map(it -> it.fields().put("phase", it.phase())).toList());
    ports().requesting().jobs().replace(PREFIX + request.id(), KIND.encode(fields));
  }
}
