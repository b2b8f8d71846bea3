// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.sanlock.wire.WirePart;
import java.util.List;

/** The outcome of a command: what is sent, and what becomes of the connection. */
sealed interface Answer {

  /** A reply whose pieces are sent in order. */
  record Reply(List<? extends WirePart> pieces) implements Answer {
    /** No reply is sent. */
    static final Reply NO_REPLY = new Reply(List.of());

    Reply(WirePart piece) {
      this(List.of(piece));
    }
  }

  /**
   * The reply is sent, then the action is run, and the connection is closed unless it is
   * registered.
   */
  record Last(Reply reply, Runnable then) implements Answer {}

  /** The reply is sent, and from then on the connection receives events. */
  record Subscribed(Reply reply, EventConnections.Subscriber subscriber) implements Answer {}
}
