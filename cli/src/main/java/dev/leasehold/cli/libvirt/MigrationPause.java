// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.engine.RenewalRecord;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** Foretells from this host's last renewals for how long a migration will pause its guest. */
final class MigrationPause {
  /** How many writes in a row the hosts make while a migrating guest is paused. */
  private static final int WRITES_IN_PAUSE = 2;

  private static final int RECENT_RENEWALS = 3;
  private static final Duration LONG_PAUSE = Duration.ofSeconds(2);

  private MigrationPause() {}

  /** Returns a warning, unless the pause is short. The history has the oldest renewal first. */
  static Optional<String> warning(List<RenewalRecord> history) {
    List<Duration> writes =
        history.reversed().stream()
            .limit(RECENT_RENEWALS)
            .map(RenewalRecord::writeTime)
            .sorted()
            .toList();
    Duration write = writes.isEmpty() ? Duration.ZERO : writes.get(writes.size() / 2);
    Duration pause = write.multipliedBy(WRITES_IN_PAUSE);
    return pause.compareTo(LONG_PAUSE) <= 0
        ? Optional.empty()
        : Optional.of(
            "The storage is slow: a write takes %d ms, so a migration pauses its guest for about %d s."
                .formatted(write.toMillis(), pause.plusMillis(500).toSeconds()));
  }
}
