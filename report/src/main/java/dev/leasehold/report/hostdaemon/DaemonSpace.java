// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.hostdaemon;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HostPorts;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.ErrorCode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Objects;
import java.util.Optional;

/**
 * A lockspace of the daemon. It is usually lost after eight io timeouts without a renewal
 * (docs/spec/algorithms.md 2.4).
 *
 * @param path the path of its file or device
 * @param hostId the daemon's host id
 * @param generation the generation of that host id
 * @param ioTimeout the io timeout (N) in seconds
 * @param hangs whether the storage gave no answer to the last attempt to renew it
 * @param unrenewed how long ago the last renewal was that reached the disk
 * @param remaining for how long its leases are still valid; empty unless the daemon has published
 *     waiting times for a storage outage
 */
public record DaemonSpace(
    String name,
    String path,
    long hostId,
    long generation,
    int ioTimeout,
    Health health,
    boolean hangs,
    Duration unrenewed,
    Optional<Duration> remaining) {

  /** The state of a lockspace. */
  public enum Health {
    /** The daemon is joining the lockspace. */
    JOINING,
    /** The host lease is renewed in time. */
    WELL,
    /** The host lease is renewed, but the lockspace file is gone, so no new lease is granted. */
    MISSING,
    /** The last renewal failed, but there is time for more attempts. */
    FAILING,
    /** The host lease cannot be renewed, but stays valid by the promises of the other hosts. */
    OUTAGE,
    /** The last renewal is older than four io timeouts, or than the time that is left. */
    AT_RISK,
    /** The host lease has expired or its record was destroyed, and holders are being stopped. */
    LOST,
    /** The daemon is leaving the lockspace. */
    LEAVING
  }

  /**
   * Converts the engine's view of a lockspace, for use within the daemon.
   *
   * @param monotonicSeconds the present time by CLOCK_MONOTONIC, which the records on the disk use
   */
  public static DaemonSpace of(LockspaceView view, long monotonicSeconds) {
    long last = view.lastSuccess();
    Duration unrenewed = Duration.ofSeconds(last == 0 ? 0 : Math.max(0, monotonicSeconds - last));
    boolean failed = view.lastResult().isPresent();
    Optional<Duration> remaining =
        view.validUntil().stream()
            .mapToObj(end -> Duration.ofSeconds(Math.max(0, end - monotonicSeconds)))
            .findAny();
    Duration lostIn = lostIn(unrenewed, view.ioTimeout(), remaining);
    return new DaemonSpace(
        view.spec().name().toString(),
        view.spec().path(),
        view.spec().hostId(),
        view.generation(),
        view.ioTimeout(),
        switch (view.state()) {
          case ADDING -> Health.JOINING;
          case REMOVING -> Health.LEAVING;
          case JOINED ->
              health(
                  unrenewed,
                  lostIn,
                  view.ioTimeout(),
                  view.survivesOutage(),
                  view.missing(),
                  failed,
                  view.dead());
        },
        view.lastResult().filter(code -> code == ErrorCode.AIO_TIMEOUT).isPresent(),
        unrenewed,
        remaining);
  }

  /**
   * Whether this lockspace is the file {@code ours}. If its storage hangs, only paths are compared.
   */
  public boolean isAt(String ours) {
    try {
      return path.equals(ours) || (!hangs && isSameFile(Path.of(path), Path.of(ours)));
    } catch (IOException e) {
      return false;
    }
  }

  private static boolean isSameFile(Path theirs, Path ours) throws IOException {
    StoreAddress store = new StoreAddress(String.valueOf(ours.getParent()));
    // On a lease device the lockspace is no file, so the stores are compared instead.
    return Files.exists(ours)
        ? Files.isSameFile(theirs, ours)
        : Objects.equals(theirs.getFileName(), ours.getFileName())
            && LeaseStore.at(HostPorts.system(), store)
                .isAlsoAt(String.valueOf(theirs.getParent()));
  }

  /** Returns this host's id and generation in the lockspace. */
  public Member member() {
    return new Member(hostId, generation);
  }

  /**
   * Whether the watchdog must be armed for this lockspace. A lost lockspace does not count, because
   * its watchdog is disarmed once all holders are dead.
   */
  public boolean needsWatchdog() {
    return switch (health) {
      case WELL, MISSING, FAILING, OUTAGE, AT_RISK -> true;
      case JOINING, LEAVING, LOST -> false;
    };
  }

  /**
   * Whether a renewal has been due for some seconds. Storage that hangs shows this way well before
   * the renewal times out.
   */
  public boolean isRenewalOverdue() {
    return unrenewed.toSeconds() > 2L * ioTimeout + 3;
  }

  /** Returns the time left until the leases are lost, unless a renewal succeeds. */
  public Duration lostIn() {
    return lostIn(unrenewed, ioTimeout, remaining);
  }

  static Duration lostIn(Duration unrenewed, int ioTimeout, Optional<Duration> remaining) {
    Duration left = remaining.orElse(limit(ioTimeout).minus(unrenewed));
    return left.isNegative() ? Duration.ZERO : left;
  }

  /** Returns the time of day at which {@link #lostIn()} runs out. */
  public String lostAt(Instant now) {
    return ClockTime.of(now.plus(lostIn()), now);
  }

  static Duration limit(int ioTimeout) {
    return Duration.ofSeconds(8L * Math.max(1, ioTimeout));
  }

  /**
   * The state of a lockspace that is neither being joined nor left.
   *
   * @param survivesOutage whether promises keep its leases valid
   * @param missing whether its file is gone
   * @param failed whether the last renewal failed
   * @param dead whether the daemon has given it up
   */
  static Health health(
      Duration unrenewed,
      Duration lostIn,
      int ioTimeout,
      boolean survivesOutage,
      boolean missing,
      boolean failed,
      boolean dead) {
    if (dead || lostIn.isZero()) {
      return Health.LOST;
    }
    if (survivesOutage) {
      return Health.OUTAGE;
    }
    if (unrenewed.compareTo(lostIn) > 0 || unrenewed.compareTo(limit(ioTimeout).dividedBy(2)) > 0) {
      return Health.AT_RISK;
    }
    if (missing) {
      return Health.MISSING;
    }
    return failed ? Health.FAILING : Health.WELL;
  }
}
