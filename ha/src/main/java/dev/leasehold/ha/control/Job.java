// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.ha.record.Reply;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.rules.Order;
import dev.leasehold.ha.rules.Stage;
import dev.leasehold.ha.worker.MovePlanner;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.stream.Stream;

/**
 * A request that this daemon has taken, with its {@link Order}s and its outcomes. It decides
 * nothing. The monitor of the {@link OrderBook} guards it.
 */
final class Job {

  static final String PREFIX = "job-";

  private static final RecordKind KIND = new RecordKind("job", 2);

  final Request request;

  /** All orders, those that have ended included, in the order of their creation. */
  final List<Order> orders = new ArrayList<>();

  final List<RequestOutcome> outcomes = new ArrayList<>();

  /** The guests whose shutdowns a person has cancelled. */
  final Set<UUID> withdrawn = new TreeSet<>();

  /** See {@link MovePlanner.Neighbours#connections}. */
  final Map<String, Boolean> connections =
      new ConcurrentSkipListMap<>(String.CASE_INSENSITIVE_ORDER);

  /** The progress text for the command that waits, by the UUID of each guest of the request. */
  final Map<UUID, String> progress = new HashMap<>();

  /** When this host has taken the request, by the boot-time clock. */
  final long takenAt;

  long changedAt;
  boolean isCancelled;

  /** Whether the command has its last outcome. An overdue order continues after that. */
  boolean isFinal;

  Job(Request request, long now) {
    this.request = request;
    this.takenAt = now;
    this.changedAt = now;
  }

  /** Reads a job that an earlier daemon has saved. */
  static Job restore(byte[] saved, long now) throws DamagedRecordException {
    Fields fields = KIND.decode(saved);
    Job job =
        new Job(
            Request.of(fields.items("request").getFirst()), fields.get("taken", Long::parseLong));
    job.changedAt = now;
    Reply reply = Reply.of(fields.items("reply").getFirst());
    job.outcomes.addAll(reply.outcomes());
    job.isFinal = reply.isFinal();
    job.isCancelled = fields.get("cancelled", Boolean::parseBoolean);
    job.withdrawn.addAll(fields.all("withdrawn", UUID::fromString));
    for (Fields item : fields.items("order")) {
      job.orders.add(Order.resume(job.request, item, now));
    }
    return job;
  }

  byte[] encode() {
    return KIND.encode(
        new Fields()
            .putItems("request", List.of(request.fields()))
            .putItems("reply", List.of(reply().fields()))
            .put("taken", takenAt)
            .put("cancelled", isCancelled)
            .putAll("withdrawn", List.copyOf(withdrawn))
            .putItems("order", orders.stream().map(Order::fields).toList()));
  }

  Stream<Order> openOrders() {
    return orders.stream().filter(it -> it.stage() != Stage.ENDED);
  }

  boolean hasCancelled(Order order) {
    return order.isOverdue() ? withdrawn.contains(order.guest()) : isCancelled;
  }

  Reply reply() {
    String latest =
        orders.stream()
            .filter(it -> !it.isAnswered())
            .map(it -> progress.getOrDefault(it.guest(), ""))
            .filter(it -> !it.isEmpty())
            .reduce((_, later) -> later)
            .orElse(isFinal ? "" : progress.getOrDefault(Request.ALL_GUESTS, ""));
    return new Reply(request.id(), outcomes, latest, isFinal);
  }
}
