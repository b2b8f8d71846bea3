// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.recorder;

import java.time.Duration;
import java.util.Optional;

/**
 * Limits the time that the daemon spends on the record of one guest. A guest can change its UEFI
 * variables all the time, and each change makes the daemon compress up to 128 MiB. So each packing
 * of the guest's files is followed by a pause that is much longer than the packing took. A guest
 * may accumulate 30 s of pauses before it has to wait, so the few changes with which it seals a
 * secret in its TPM are recorded at once. Times are nanoseconds of the boot-time clock. One thread
 * at a time may call {@link #packed}.
 */
final class PackingPause {
  private static final int PAUSE_PER_WORK = 30;
  private static final Duration MAX_PAUSE = Duration.ofMinutes(1);
  private static final Duration CREDIT = Duration.ofSeconds(30);

  /** When the accumulated pauses end. The guest waits only while that is more than 30 s away. */
  private volatile Optional<Long> end = Optional.empty();

  /** Begins the pause after a packing, whether that has succeeded or failed. */
  void packed(long begun, long ended) {
    long pause = Math.min((ended - begun) * PAUSE_PER_WORK, MAX_PAUSE.toNanos());
    long owed = Math.clamp(end.orElse(ended) - ended, 0, CREDIT.toNanos());
    end = Optional.of(ended + owed + pause);
  }

  /** Whether changes that the guest has made by itself must still wait. */
  boolean isPaused(long now) {
    return end.orElse(now) - now > CREDIT.toNanos();
  }
}
