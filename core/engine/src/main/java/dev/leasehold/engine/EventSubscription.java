// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import java.time.Duration;
import java.util.Optional;

/** A bounded queue of events of one lockspace. Thread-safe. */
public interface EventSubscription extends AutoCloseable {

  /**
   * Takes the next event.
   *
   * @return empty if none came within {@code timeout}, or the subscription has ended
   */
  Optional<ReceivedEvent> next(Duration timeout);

  /**
   * Whether the subscription has ended: it was closed, the lockspace is gone, or the reader was too
   * slow. Events that are already queued can still be read.
   */
  boolean ended();

  @Override
  void close();
}
