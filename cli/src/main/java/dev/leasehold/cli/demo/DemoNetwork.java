// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.demo;

import dev.leasehold.daemon.witness.WitnessSocket;
import dev.leasehold.engine.outage.OutagePolicy;
import dev.leasehold.engine.outage.OutagePort;
import dev.leasehold.engine.outage.PromiseMessage;
import dev.leasehold.engine.outage.WitnessNotes;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * Connects the engine of a demo host to the other host, through the daemon's UDP socket for
 * promises. The notes are kept in memory, because a demo host never comes back. Thread-safe.
 */
final class DemoNetwork implements OutagePort {
  /** A tenth of the usual {@code outage_tolerance}. */
  private static final Duration TOLERANCE = Duration.ofSeconds(90);

  private final WitnessSocket socket;
  private volatile List<String> other = List.of();
  private volatile Optional<WitnessNotes> notes = Optional.empty();

  DemoNetwork(WitnessSocket socket) {
    this.socket = socket;
  }

  /** Sets the address of the other host. */
  void meet(String address) {
    other = List.of(address);
  }

  @Override
  public Optional<OutagePolicy> policy() {
    return Optional.of(new OutagePolicy(Optional.empty(), TOLERANCE, false, Duration.ZERO));
  }

  @Override
  public void send(PromiseMessage.Question question) {
    socket.send(DemoHost.CLUSTER, other, question);
  }

  @Override
  public Optional<WitnessNotes> loadNotes() {
    return notes;
  }

  @Override
  public void saveNotes(WitnessNotes saved) {
    notes = Optional.of(saved);
  }
}
