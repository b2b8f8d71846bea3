// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.recorder;

import dev.leasehold.engine.port.Tasks;
import dev.leasehold.ha.ports.Ports;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Limits how many archives a host packs at once, because each takes some MiB of the heap, and many
 * guests may start together. A packing that hangs on its guest's storage loses its slot after a few
 * seconds, so it holds up no other guest. Thread-safe.
 */
public final class PackingSlots {
  private static final int SLOTS = 2;
  private static final Duration MAX_DURATION = Duration.ofSeconds(3);

  private final Ports ports;
  private final Tasks.Signal freed;

  /** When each packing that is under way has begun. Guarded by this object's monitor. */
  private final List<Long> begun = new ArrayList<>();

  /** Creates the slots that all guests of a host share. */
  public PackingSlots(Ports ports) {
    this.ports = ports;
    this.freed = ports.tasks().newSignal();
  }

  /** Waits for a slot, and runs the work in it. */
  <T> T run(GuestLedger.Work<T> work) throws IOException {
    long seen = freed.version();
    long now = ports.nanos();
    while (!take(now)) {
      boolean _ = freed.await(seen, Duration.ofSeconds(1));
      seen = freed.version();
      now = ports.nanos();
    }
    try {
      return work.run();
    } finally {
      synchronized (this) {
        begun.remove(Long.valueOf(now));
      }
      freed.raise();
    }
  }

  private synchronized boolean take(long now) {
    return begun.stream().filter(at -> now - at < MAX_DURATION.toNanos()).count() < SLOTS
        && begun.add(now);
  }
}
