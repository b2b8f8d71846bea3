// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.engine.EventSubscription;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.ReceivedEvent;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.EventMessage;
import dev.leasehold.sanlock.wire.WireHostEvent;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Connections that receive host events (docs/spec/wire.md 4.19). Thread-safe. */
final class EventConnections {
  /** How soon a client that has gone without unsubscribing is noticed. */
  private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);

  private static final int NOTICE = 4;

  private final LeaseManager manager;
  private final Set<Subscriber> subscribers = ConcurrentHashMap.newKeySet();

  EventConnections(LeaseManager manager) {
    this.manager = manager;
  }

  /** One connection that receives the events of one lockspace. */
  static final class Subscriber {
    private final Client client;
    private final Name lockspace;
    private final EventSubscription subscription;
    private final byte[] notice = new byte[NOTICE];
    private int received;

    Subscriber(Client client, Name lockspace, EventSubscription subscription) {
      this.client = client;
      this.lockspace = lockspace;
      this.subscription = subscription;
    }

    /** Ends the subscription if the client wants no more events. Does not wait. */
    synchronized void poll() {
      if (!client.registered() && readUnsubscription()) {
        subscription.close();
      }
    }

    private boolean readUnsubscription() {
      try {
        int got = client.connection().readNow(notice, received, NOTICE - received);
        received += Math.max(0, got);
        if (received < NOTICE) {
          return got == StreamConnection.END;
        }
        received = 0;
        return notice[0] == 1 && notice[1] == 0 && notice[2] == 0 && notice[3] == 0;
      } catch (IOException e) {
        return true;
      }
    }
  }

  /** REG_EVENT: subscribes the connection to the events of a lockspace. */
  Answer register(Call call) throws LeaseException {
    Name lockspace = call.lockspace().name();
    Subscriber subscriber = new Subscriber(call.client(), lockspace, subscribe(lockspace));
    subscribers.add(subscriber);
    return new Answer.Subscribed(call.done(), subscriber);
  }

  private EventSubscription subscribe(Name lockspace) throws LeaseException {
    try {
      return manager.lockspaces().subscribeEvents(lockspace);
    } catch (LeaseException e) {
      if (e.code() != ErrorCode.ENOCSI) {
        throw e;
      }
      pollSubscribers(lockspace);
      return manager.lockspaces().subscribeEvents(lockspace);
    }
  }

  private void pollSubscribers(Name lockspace) {
    subscribers.stream()
        .filter(subscriber -> subscriber.lockspace.sameName(lockspace))
        .forEach(Subscriber::poll);
  }

  /** END_EVENT: ends the subscriptions of clients that have said that they want no more events. */
  Answer end(Call call) throws LeaseException {
    Name lockspace = call.lockspace().name();
    if (lockspace.isEmpty()) {
      throw ErrorCode.EINVAL.fault("events belong to a lockspace: give its name");
    }
    if (manager.lockspaces().find(lockspace).isEmpty()) {
      throw ErrorCode.ENOENT.fault("lockspace " + lockspace + " is not joined");
    }
    pollSubscribers(lockspace);
    return call.done();
  }

  /**
   * Sends events to a connection that has got its reply. Blocks until the subscription ends; for a
   * registered connection the events are sent in the background instead.
   *
   * @return whether further requests are to be read from the connection
   */
  boolean serve(Client client, Subscriber subscriber) {
    if (client.registered()) {
      Thread.ofVirtual().name("events " + client.slot()).start(() -> send(subscriber));
      return true;
    }
    client.becomesEventConnection();
    send(subscriber);
    return false;
  }

  private void send(Subscriber subscriber) {
    try {
      while (!subscriber.subscription.ended()) {
        Optional<ReceivedEvent> event = subscriber.subscription.next(POLL_INTERVAL);
        if (event.isPresent() && !subscriber.client.push(message(event.get()))) {
          break;
        }
        subscriber.poll();
      }
    } catch (IOException e) {
      // The client is gone, so its subscription ends.
    } finally {
      abandon(subscriber);
    }
  }

  /** Ends a subscription and forgets its subscriber. */
  void abandon(Subscriber subscriber) {
    subscriber.subscription.close();
    subscribers.remove(subscriber);
  }

  private static byte[] message(ReceivedEvent event) {
    WireHostEvent told =
        new WireHostEvent(event.hostId(), event.generation(), event.event(), event.data());
    return EventMessage.of(told, event.fromHostId(), event.fromGeneration()).encode();
  }
}
