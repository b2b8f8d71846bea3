// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.outage;

import java.io.IOException;
import java.time.Duration;
import java.util.Optional;

/**
 * What the engine needs, beside the storage, to keep the leases of one lockspace through an outage.
 * Thread-safe. No method may wait for the shared storage.
 */
public interface OutagePort {
  /** The current policy of this host; empty while it is not known yet. Does no I/O. */
  Optional<OutagePolicy> policy();

  /**
   * Sends a question to its witness, and does not wait. The question may be lost, delayed or
   * repeated. Only messages that a host of the cluster has really sent may be given to the engine.
   */
  void send(PromiseMessage.Question question);

  /** Sends a question for a renewal in the same way. A port that drops it detects no split. */
  default void sendRenewalQuestion(PromiseMessage.RenewalQuestion question) {}

  /**
   * Whether this host would fence others at once, and so looks for {@linkplain Outages#isSilent
   * silence}.
   */
  default boolean fences() {
    return false;
  }

  /**
   * Returns whether the kernel of a host answers a ping at one of its addresses, which it does even
   * while its daemon is not running. Blocks for at most the timeout. Is called only if this host
   * {@link #fences}.
   */
  default boolean ping(long hostId, Duration timeout) {
    return false;
  }

  /**
   * Reads the notes that this machine has saved last.
   *
   * @return empty if there are none, if they are damaged, or if another machine has written them
   */
  Optional<WitnessNotes> loadNotes();

  /**
   * Replaces the notes, and returns when they are durable.
   *
   * @throws IOException with a message for an administrator; the notes may have been replaced
   *     anyway
   */
  void saveNotes(WitnessNotes notes) throws IOException;
}
