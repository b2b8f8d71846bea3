// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.sanlock.wire.WirePart;
import java.util.List;

/** What a command leads to. */
sealed interface Answer {

  /** These are sent, one after the other. */
  record Reply(List<? extends WirePart> pieces) implements Answer {
    /** Nothing is sent. */
    static final Reply SILENCE = new Reply(List.of());

    Reply(WirePart piece) {
      this(List.of(piece));
    }
  }

  /** The reply is sent, then this is done, and the connection is closed. */
  record Last(Reply reply, Runnable then) implements Answer {}

  /** The reply is sent, and from then on events. */
  record Subscribed(Reply reply, EventConnections.Subscriber place) implements Answer {}
}
