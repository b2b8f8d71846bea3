// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ondisk.ShellWord;
import java.time.Instant;
import java.util.Optional;

/**
 * The rules that forbid the failover of a guest, whatever the other hosts have. A guest's
 * controller applies them to a guest that is lost, and {@link FailoverForecast} to a guest that
 * still runs.
 */
public enum Veto {
  /** An administrator has paused failover. */
  PAUSED,
  /** No host can know which images have the guest's data. */
  UNFIT,
  /** The leases do not match the disks of the definition. */
  DISKS_CHANGING,
  /** The guest has something that only its own host has. */
  BOUND,
  /** The guest writes to storage that has no lease, so nothing proves that it is free. */
  UNPROTECTED,
  /** Nothing proves that the guest has ended on its old host. */
  NOT_FENCED,
  /** The guest has been restarted {@link GuestRecord#MAX_RESTARTS} times within the last hour. */
  TOO_OFTEN;

  /**
   * The circumstances in which a guest is lost, or would be.
   *
   * @param isSameHost whether the guest is to be started on the host on which it ran
   * @param hasAllLeases whether no other guest has had one of its leases since
   * @param isHostOff whether the guest is known to have ended, even without a watchdog
   */
  public record Loss(
      boolean isPaused, boolean isSameHost, boolean hasAllLeases, boolean isHostOff) {}

  /** Returns the first rule that forbids the failover of a guest. */
  public static Optional<Veto> of(GuestRecord record, Loss loss, Instant now) {
    // An administrator has asked for a cold move, so neither a pause nor the limit holds it back.
    boolean isAskedFor = record.run().end() == GuestRecord.End.DRAINED;
    if (loss.isPaused() && !isAskedFor) {
      return Optional.of(PAUSED);
    }
    if (!record.guest().unfitReason().isEmpty()) {
      return Optional.of(UNFIT);
    }
    if (!record.isConsistent() || !loss.hasAllLeases()) {
      return Optional.of(DISKS_CHANGING);
    }
    if (!loss.isSameHost() && !record.guest().hostBinding().isEmpty()) {
      return Optional.of(BOUND);
    }
    if (!loss.isSameHost() && !isAskedFor && !record.isProtected()) {
      return Optional.of(UNPROTECTED);
    }
    if (!record.run().watchdog() && !loss.isHostOff()) {
      return Optional.of(NOT_FENCED);
    }
    return isAskedFor || record.recentRestarts(now).size() < GuestRecord.MAX_RESTARTS
        ? Optional.empty()
        : Optional.of(TOO_OFTEN);
  }

  /** Describes this veto for a guest that still runs. */
  public FailoverObstacle beforeLoss(GuestRecord record) {
    return switch (this) {
      case PAUSED ->
          new FailoverObstacle("its failover is paused", "\"leasehold guests\" says until when");
      case UNFIT -> new FailoverObstacle(record.guest().unfitReason().orElseThrow().message(), "");
      case DISKS_CHANGING ->
          new FailoverObstacle("a snapshot or block job is changing its disks", "");
      case BOUND ->
          new FailoverObstacle(
              "it has " + record.guest().hostBinding(),
              "move that to the shared storage if you can, or remove it from the guest; to accept that the guest does not fail over: leasehold ha %s off"
                  .formatted(ShellWord.of(record.guest().name())));
      case UNPROTECTED ->
          new FailoverObstacle(
              "no lease protects the disk behind " + record.guest().unleasedDisks().getFirst(),
              "define that storage as a <disk> with a path, or give the guest a <lease> element; to accept that the guest does not fail over: leasehold ha %s off"
                  .formatted(ShellWord.of(record.guest().name())));
      case NOT_FENCED ->
          new FailoverObstacle(
              "it would need manual fencing, because %s has no watchdog"
                  .formatted(record.run().host()),
              "give that host a watchdog (\"leasehold check\" there says how), or set"
                  + " fence_command in leasehold.conf.private");
      case TOO_OFTEN ->
          new FailoverObstacle(
              "it was restarted %d times within an hour".formatted(GuestRecord.MAX_RESTARTS), "");
    };
  }
}
