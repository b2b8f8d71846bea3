// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.EventSubscription;
import dev.leasehold.engine.ReceivedEvent;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;

/** The subscribers to the events of one lockspace (docs/spec/algorithms.md 4.5). Thread-safe. */
final class EventHub {

  /** The most subscriptions of one lockspace, as in sanlock. */
  static final int MAX_SUBSCRIPTIONS = 32;

  /** The most events that are queued for a subscriber before it counts as too slow. */
  static final int QUEUE = 1024;

  private final Tasks tasks;
  private final List<Subscription> subscriptions = new CopyOnWriteArrayList<>();
  private boolean closed;

  EventHub(Tasks tasks) {
    this.tasks = tasks;
  }

  /**
   * Adds a subscription.
   *
   * @throws LeaseException ENOCSI if there are too many; ENOENT if the lockspace is gone
   */
  EventSubscription subscribe() throws LeaseException {
    Subscription subscription = new Subscription(tasks.newSignal());
    synchronized (this) {
      if (closed) {
        throw ErrorCode.ENOENT.fault("the lockspace is gone");
      }
      subscriptions.removeIf(Subscription::ended);
      if (subscriptions.size() == MAX_SUBSCRIPTIONS) {
        throw ErrorCode.ENOCSI.fault(
            "all " + MAX_SUBSCRIPTIONS + " slots for event subscribers are taken");
      }
      subscriptions.add(subscription);
    }
    return subscription;
  }

  /**
   * Gives an event to every subscriber.
   *
   * @return how many subscribers were dropped because they do not read
   */
  int deliver(ReceivedEvent event) {

    return (int) subscriptions.stream().filter(subscription -> !subscription.tryAdd(event)).count();
  }

  /** Ends all subscriptions: the lockspace is gone. */
  void close() {
    synchronized (this) {
      closed = true;
    }
    subscriptions.forEach(Subscription::close);
  }

  private static final class Subscription implements EventSubscription {
    private final Tasks.Signal changed;
    private final Deque<ReceivedEvent> queue = new ArrayDeque<>();
    private boolean ended;

    Subscription(Tasks.Signal changed) {
      this.changed = changed;
    }

    /** Queues an event. Returns false if the queue was full, which ends the subscription. */
    boolean tryAdd(ReceivedEvent event) {
      boolean tooSlow;
      synchronized (this) {
        if (ended) {
          return true;
        }
        tooSlow = queue.size() == QUEUE;
        if (tooSlow) {
          ended = true;
        } else {
          queue.addLast(event);
        }
      }
      changed.raise();
      return !tooSlow;
    }

    @Override
    public Optional<ReceivedEvent> next(Duration timeout) {
      long seen = changed.version();
      Optional<ReceivedEvent> first = poll();
      if (first.isPresent() || ended() || !changed.await(seen, timeout)) {
        return first;
      }
      return poll();
    }

    private synchronized Optional<ReceivedEvent> poll() {
      return Optional.ofNullable(queue.pollFirst());
    }

    @Override
    public synchronized boolean ended() {
      return ended;
    }

    @Override
    public void close() {
      synchronized (this) {
        ended = true;
      }
      changed.raise();
    }
  }
}
