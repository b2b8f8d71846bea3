// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.engine.outage.PromiseMessage;
import java.time.Duration;
import java.util.List;
import java.util.UUID;

/**
 * The network over which this host asks its witnesses (docs/internals/outage-design.md).
 * Thread-safe.
 */
@FunctionalInterface
public interface PromiseNetwork {
  /** A network that sends nothing. */
  PromiseNetwork NONE = (_, _, _) -> {};

  /**
   * Sends a question to each address of its witness, and does not wait. A question that cannot be
   * sent is lost, as it may be on any network.
   *
   * @param store the identity of the store that the question is about
   * @param addresses as the witness has published them in its {@link HostFacts}. Whoever can write
   *     to the store may have falsified them
   */
  void send(UUID store, List<String> addresses, PromiseMessage question);

  /**
   * Returns whether a ping is answered at one of a witness's addresses. Blocks for at most the
   * timeout.
   */
  default boolean ping(List<String> addresses, Duration timeout) {
    return false;
  }
}
