// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.libvirt.client.GuestWatch;
import java.time.Duration;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Says whether this host can start guests at all. That needs a libvirt that answers, and that asks
 * for leases. One task calls {@link #update}, which does not touch the storage.
 */
public final class HostFitness {
  private static final Duration CONFIGURATION_CHECK = Duration.ofSeconds(3);

  /** A libvirt that is stopped for less than this time is probably being restarted. */
  private static final Duration LIBVIRT_RESTART = Duration.ofSeconds(10);

  private final Supplier<Optional<Problem>> unasked;
  private final GuestWatch watch;
  private final LongSupplier nanos;

  /** Why libvirt's configuration gives guests no leases, when it was read last. */
  private Optional<FailoverObstacle> withoutLeases = Optional.empty();

  private Optional<Long> configurationReadAt = Optional.empty();
  private volatile Optional<FailoverObstacle> obstacle = Optional.empty();

  /**
   * Finds no obstacle before the first {@link #update}.
   *
   * @param unasked says why libvirt starts guests without leases, if it does
   * @param nanos a clock that never jumps
   */
  public HostFitness(Supplier<Optional<Problem>> unasked, GuestWatch watch, LongSupplier nanos) {
    this.unasked = unasked;
    this.watch = watch;
    this.nanos = nanos;
  }

  /** Says why this host can start no guest. Any task may call this. */
  public Optional<FailoverObstacle> obstacle() {
    return obstacle;
  }

  /**
   * Judges this host anew.
   *
   * @param mayBeAutostarting whether libvirt may be silent only because of its autostart
   * @param isShuttingDown whether this host is being shut down, which stops libvirt on purpose
   */
  public void update(BooleanSupplier mayBeAutostarting, BooleanSupplier isShuttingDown) {
    long now = nanos.getAsLong();
    if (configurationReadAt.filter(at -> now - at < CONFIGURATION_CHECK.toNanos()).isEmpty()) {
      configurationReadAt = Optional.of(now);
      withoutLeases = unasked.get().map(it -> new FailoverObstacle(it.cause(), it.remedy()));
    }
    Optional<FailoverObstacle> found = withoutLeases.or(() -> ofLibvirt(mayBeAutostarting));
    if (!found.equals(obstacle) && !isShuttingDown.getAsBoolean()) {
      obstacle = found;
    }
  }

  private Optional<FailoverObstacle> ofLibvirt(BooleanSupplier mayBeAutostarting) {
    boolean isLasting =
        obstacle.isPresent() || watch.availabilityAge().compareTo(LIBVIRT_RESTART) >= 0;
    return switch (watch.availability()) {
      case DORMANT, CONNECTED -> Optional.empty();
      case CONNECTING -> obstacle;
      case STOPPED -> Optional.of(FailoverObstacle.LIBVIRT_STOPPED).filter(_ -> isLasting);
      case UNRESPONSIVE ->
          Optional.of(FailoverObstacle.LIBVIRT_UNRESPONSIVE)
              .filter(_ -> !mayBeAutostarting.getAsBoolean());
    };
  }
}
