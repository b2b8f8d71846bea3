// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import java.time.Duration;
import java.util.function.Supplier;

/**
 * Bytes that all who ask at nearly the same time share: many readers cost the memory and the work
 * of a few. Thread-safe.
 */
final class Recent {
  private static final long GOOD_FOR = Duration.ofMillis(250).toNanos();

  /**
   * Long answers are good for a second for each megabyte. A slow reader keeps its answer for ten
   * seconds, so all readers together keep about ten megabytes.
   */
  private static final long NANOS_PER_BYTE = 1000;

  private final Supplier<byte[]> maker;
  private byte[] bytes = {};
  private long made;

  Recent(Supplier<byte[]> maker) {
    this.maker = maker;
  }

  /** Not to be changed by who gets them. */
  synchronized byte[] get() {
    long goodFor = Math.max(GOOD_FOR, bytes.length * NANOS_PER_BYTE);
    if (bytes.length == 0 || System.nanoTime() - made > goodFor) {
      bytes = maker.get();
      made = System.nanoTime();
    }
    return bytes;
  }
}
