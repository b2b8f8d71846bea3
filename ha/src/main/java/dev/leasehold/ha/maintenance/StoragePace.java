// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.maintenance;

import dev.leasehold.engine.RenewalRecord;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * How slow the lease store has been in this host's last renewals, and what follows from that for
 * the move of a guest. No safety depends on it.
 *
 * @param usualWrite the median time of a write
 * @param slowestWrite the longest time of a write; after a stall, the io timeout
 * @param hasStalled whether one of those renewals has failed, or the next one is overdue
 */
public record StoragePace(Duration usualWrite, Duration slowestWrite, boolean hasStalled) {
  /** The pace that is assumed if nothing is known. */
  public static final StoragePace FAST = new StoragePace(Duration.ZERO, Duration.ZERO, false);

  /** How many writes in a row the hosts make while a migrating guest is paused. */
  static final int WRITES_IN_PAUSE = 2;

  /**
   * How many writes in a row a daemon may need for one step of a move. On NFS, a single record
   * takes about five.
   */
  private static final int WRITES_IN_STEP = 40;

  private static final int RECENT_RENEWALS = 3;
  private static final Duration LONG_PAUSE = Duration.ofSeconds(2);

  /** Judges by a history of renewals, which has the oldest first. */
  public static StoragePace of(List<RenewalRecord> history, Duration ioTimeout, boolean isOverdue) {
    List<RenewalRecord> recent =
        history.subList(Math.max(0, history.size() - RECENT_RENEWALS), history.size());
    if (recent.isEmpty()) {
      return FAST;
    }
    List<Duration> writes = recent.stream().map(RenewalRecord::writeTime).sorted().toList();
    boolean hasStalled =
        isOverdue || recent.stream().anyMatch(it -> it.nextTimeouts() + it.nextErrors() > 0);
    return new StoragePace(
        writes.get(writes.size() / 2), hasStalled ? ioTimeout : writes.getLast(), hasStalled);
  }

  /** Returns how much longer than on fast storage a move waits for each step of a daemon. */
  Duration allowance() {
    return slowestWrite.multipliedBy(WRITES_IN_STEP);
  }

  /** Says for how long a migration will pause its guest; empty if that pause is short. */
  public Optional<String> pauseWarning() {
    Duration pause = usualWrite.multipliedBy(WRITES_IN_PAUSE);
    return pause.compareTo(LONG_PAUSE) <= 0
        ? Optional.empty()
        : Optional.of(
            "The storage is slow: a write takes %d ms, so a migration pauses its guest for about %d s."
                .formatted(usualWrite.toMillis(), pause.plusMillis(500).toSeconds()));
  }
}
