// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import dev.leasehold.daemon.files.ResetKind;
import dev.leasehold.daemon.guard.GuardState;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * How a new daemon continues the watchdog of its predecessor. {@link #of} is a pure function.
 * Timeouts are in seconds, and times in seconds of CLOCK_MONOTONIC.
 *
 * @param fireTimeout the timeout that the daemon obeys. While lockspaces are joined it stays,
 *     whatever is configured by now, because other hosts count on it
 * @param filesFireTimeout the timeout to which the host returns if the cluster sets none
 * @param runningDevice the device whose timer runs
 * @param deadlines the deadline of each resumed test; 0 for a test that is not armed
 * @param wasProtected whether a watchdog had all these deadlines in time
 * @param resetAt the latest time of a reset that nobody can call off
 */
record RecoveryPlan(
    int fireTimeout,
    int filesFireTimeout,
    Optional<String> runningDevice,
    SortedMap<String, Long> deadlines,
    boolean wasProtected,
    OptionalLong resetAt) {

  /**
   * What a new daemon finds on its host.
   *
   * @param runningTimeouts the timeout of each device whose timer runs, as far as sysfs tells
   * @param wdmdTimeout see {@link WdmdLink#fireTimeout}
   * @param deadTestExpiry see {@link WdmdLink#deadTestExpiry}
   */
  record Findings(
      List<JournaledLockspace> journal,
      Optional<WatchdogNote> note,
      GuardState guard,
      Map<String, Integer> runningTimeouts,
      OptionalInt wdmdTimeout,
      OptionalLong deadTestExpiry) {}

  static RecoveryPlan of(Findings found, WatchdogSettings settings, long now) {
    SortedMap<String, Long> deadlines = new TreeMap<>();
    found
        .journal()
        .forEach(space -> deadlines.put(space.test(), deadline(space, found.guard(), now)));
    Optional<String> device = runningDevice(found);
    boolean resumes = !deadlines.isEmpty();
    int timeout = resumes ? formerTimeout(found, device, settings) : settings.fireTimeout();
    return new RecoveryPlan(
        timeout,
        found
            .note()
            .filter(_ -> resumes)
            .map(WatchdogNote::filesFireTimeout)
            .orElse(settings.filesFireTimeout()),
        device,
        deadlines,
        found.journal().stream()
            .noneMatch(space -> space.isUsed() && space.guardedBy() == ResetKind.NONE),
        found.deadTestExpiry().stream()
            .map(expiry -> expiry + found.wdmdTimeout().orElse(timeout))
            .findAny());
  }

  private static long deadline(JournaledLockspace space, GuardState guard, long now) {
    Optional<Long> ofGuard = Optional.ofNullable(guard.orders().deadlines().get(space.test()));
    long deadline =
        space.isLost()
            ? ofGuard.orElse(Math.min(space.expiry(), now))
            : Math.max(space.expiry(), ofGuard.orElse(0L));
    // Without leases, an expired test could only reset the host for nothing.
    return space.isUsed() || deadline > now ? deadline : 0;
  }

  /**
   * Returns the running device that the guard names, or else the note. If neither names a device,
   * the guard later tries the running candidates first.
   */
  private static Optional<String> runningDevice(Findings found) {
    return found.guard().device().path().or(() -> found.note().flatMap(WatchdogNote::device));
  }

  /**
   * Returns the timeout of the previous daemon. The device itself counts before the note, because a
   * daemon changes the device first.
   */
  private static int formerTimeout(
      Findings found, Optional<String> device, WatchdogSettings settings) {
    // A device that was not claimed may run with a timeout that no other host knows.
    boolean wasClaimed =
        found.journal().stream().anyMatch(it -> it.guardedBy() == ResetKind.DEVICE);
    return Optional.of(found.guard().device().fireTimeout())
        .filter(it -> it > 0)
        .or(() -> device.filter(_ -> wasClaimed).map(found.runningTimeouts()::get))
        .or(() -> found.note().map(WatchdogNote::fireTimeout))
        .or(() -> Optional.of(found.guard().orders().fireTimeout()).filter(it -> it > 0))
        .or(() -> found.wdmdTimeout().stream().boxed().findAny())
        .orElse(
            found.runningTimeouts().values().stream()
                .max(Integer::compare)
                .orElse(settings.fireTimeout()));
  }
}
