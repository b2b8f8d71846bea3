// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.ha.recorder.GuestLedger;
import dev.leasehold.ha.rules.GuestView;
import dev.leasehold.ha.rules.Order;
import dev.leasehold.ha.rules.OrderView;
import dev.leasehold.ha.rules.StageResult;
import dev.leasehold.ha.rules.Step;
import dev.leasehold.ha.worker.Errand;
import dev.leasehold.ha.worker.MovePlanner;
import dev.leasehold.ha.worker.StageWorkers;
import dev.leasehold.ha.worker.Work;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * The part of a {@link GuestController} that applies the machine's {@link Step}s to the guest's
 * orders, and keeps the one worker that those orders may have. Only the scheduler's round uses it.
 */
final class OrderDriver {

  private final UUID uuid;
  private final Shared shared;
  private final OrderBook book;
  private final GuestLedger ledger;
  private final StageWorkers workers;

  /** The worker of the first order's stage, until that order leaves the stage. */
  private Optional<Work> work = Optional.empty();

  private Optional<StageResult> result = Optional.empty();

  OrderDriver(UUID uuid, Shared shared, GuestLedger ledger, StageWorkers workers) {
    this.uuid = uuid;
    this.shared = shared;
    this.book = shared.book();
    this.ledger = ledger;
    this.workers = workers;
  }

  Optional<Order> first() {
    return book.ordersOf(uuid).stream().findFirst();
  }

  /** Returns the guest's orders for its view; empty if it has none. */
  Optional<OrderView> view(String name) {
    List<Order> orders = book.ordersOf(uuid);
    if (orders.isEmpty()) {
      return Optional.empty();
    }
    Order first = orders.getFirst();
    work.ifPresent(it -> book.tell(first, it.takeTold()));
    return Optional.of(
        new OrderView(
            name,
            first,
            orders.subList(1, orders.size()),
            orders.stream().filter(book::isCancelled).toList(),
            book.hasTurn(first),
            ledger.wasRead(),
            result.isPresent() ? Optional.empty() : work.map(Work::view),
            result));
  }

  /** Applies a step, and returns whether the machine is to decide again at once. */
  boolean apply(Step step, GuestView view) {
    Order order = view.orders().orElseThrow().order();
    switch (step) {
      case Step.Wait wait -> show(order, wait.progress());
      case Step.WaitForRecord wait -> {
        show(order, wait.progress());
        if (work.isEmpty()) {
          Errand errand = newErrand(view);
          errand.work().begin(subject(errand), () -> workers.followRecord(errand), _ -> {});
        }
      }
      case Step.Work _ -> beginWork(view);
      case Step.CallOff _ -> {
        if (work.orElseThrow().callOff()) {
          result = Optional.of(new StageResult.Abandoned());
          return true;
        }
      }
      case Step.Enter enter -> {
        if (enter.next().isSame(order)) {
          work.ifPresent(Work::abandon);
          work = Optional.empty();
          result = Optional.empty();
        }
        book.enter(enter);
        return true;
      }
    }
    return false;
  }

  /** Tells the recorders what the first order needs in the guest's record. */
  void publishDeparture() {
    ledger.setDeparture(first().flatMap(Order::departure));
  }

  private void show(Order order, String progress) {
    book.show(order, progress, work.map(Work::progressedAt).orElse(order.since()));
  }

  private Errand newErrand(GuestView view) {
    OrderView orders = view.orders().orElseThrow();
    String name = orders.order().process().map(Order.Subject::name).orElse(orders.name());
    work = Optional.of(new Work(shared.ports(), shared.cluster(), shared.isRetired()));
    return new Errand(orders.order(), name, work.get(), shared.ports(), ledger);
  }

  private static String subject(Errand errand) {
    return "the request for guest " + errand.name();
  }

  private void beginWork(GuestView view) {
    Errand errand = newErrand(view);
    if (errand.order().hasChangedGuest()) {
      errand.work().commit();
    }
    MovePlanner.Neighbours neighbours = book.neighboursOf(errand.order());
    errand
        .work()
        .begin(
            subject(errand),
            () -> workers.work(errand, view, neighbours),
            returned -> {
              shared.inNextRound().accept(() -> take(errand.work(), returned));
              shared.wake().run();
            });
  }

  /** Takes the result of a worker, unless that worker was abandoned. */
  private void take(Work returned, StageResult value) {
    if (work.equals(Optional.of(returned)) && result.isEmpty()) {
      result = Optional.of(value);
    }
  }
}
