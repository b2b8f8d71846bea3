// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ha.record.UnfitReason;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * What {@code leasehold guests} shows of a guest beyond its row in the report.
 *
 * @param since when the guest was started on the host that has it or had it last
 * @param restarts when high availability has restarted the guest lately
 * @param pausedUntil when the pause of failover ends that is set for the guest or for its host
 * @param unfit why the guest's record does not allow a restart, in words for people
 */
public record GuestHistory(
    UUID uuid,
    Instant since,
    List<Instant> restarts,
    Optional<Instant> pausedUntil,
    Optional<String> unfit) {

  /**
   * Builds the history of a guest from its record.
   *
   * @param policies gives the policy of a guest by its UUID, and of a host by its machine id
   */
  public static GuestHistory of(
      GuestRecord record, Function<String, Policy> policies, Instant now) {
    return new GuestHistory(
        record.uuid(),
        record.run().since(),
        record.restartTimes(),
        Stream.of(record.uuid().toString(), record.run().machine())
            .flatMap(what -> policies.apply(what).pauseAt(now).stream())
            .max(Comparator.naturalOrder()),
        record.guest().unfitReason().map(UnfitReason::message));
  }
}
