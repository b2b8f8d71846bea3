// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import java.time.Duration;
import java.util.function.Supplier;

/**
 * A short-lived cache of an answer, so that many clients cost the memory and the work of a few.
 * Thread-safe.
 */
final class Recent {
  private static final long TTL_NANOS = Duration.ofMillis(250).toNanos();

  /**
   * A long answer is cached for a second per megabyte. A slow client keeps its answer for ten
   * seconds, so all clients together keep about ten megabytes.
   */
  private static final long NANOS_PER_BYTE = 1000;

  private final Supplier<byte[]> maker;
  private byte[] bytes = {};
  private long made;

  Recent(Supplier<byte[]> maker) {
    this.maker = maker;
  }

  /** Returns the cached or a new answer, which the caller must not change. */
  synchronized byte[] get() {
    long validFor = Math.max(TTL_NANOS, bytes.length * NANOS_PER_BYTE);
    if (bytes.length == 0 || System.nanoTime() - made > validFor) {
      bytes = maker.get();
      made = System.nanoTime();
    }
    return bytes;
  }
}
