// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.io;

import dev.leasehold.storage.Outcome;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.ObjLongConsumer;

/**
 * Counts transfers since the start by their outcome at the deadline. A late transfer that landed
 * after all stays counted as unknown (safety rule 2 of docs/internals/design.md). Thread-safe.
 */
public final class IoCounts {

  private final Map<Key, LongAdder> counts = new ConcurrentHashMap<>();

  /**
   * The labels of one counter.
   *
   * @param kind "file" or "device"
   * @param operation "read" or "write"
   * @param outcome "done", "failed", or "unknown": it missed its deadline and may still land
   */
  public record Key(String kind, String operation, String outcome) {}

  IoCounts() {}

  void add(boolean device, boolean write, Outcome outcome) {
    // Not a switch: the JVM would make a class for it at the first transfer of every short command.
    String result =
        outcome instanceof Outcome.Done
            ? "done"
            : outcome instanceof Outcome.Failed ? "failed" : "unknown";
    Key key = new Key(device ? "device" : "file", write ? "write" : "read", result);
    counter(key).increment();
  }

  /** Passes every counter to {@code reader}, including those that are zero. */
  public void forEach(ObjLongConsumer<Key> reader) {
    for (String kind : List.of("file", "device")) {
      for (String operation : List.of("read", "write")) {
        for (String outcome : List.of("done", "failed", "unknown")) {
          Key key = new Key(kind, operation, outcome);
          reader.accept(key, counter(key).sum());
        }
      }
    }
  }

  private LongAdder counter(Key key) {
    return counts.computeIfAbsent(key, _ -> new LongAdder());
  }
}
