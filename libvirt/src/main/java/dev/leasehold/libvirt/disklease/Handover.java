// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainStatus.Operation;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Which part one QEMU process plays in a migration, and so what becomes of the leases that the
 * guest needs for itself alone (docs/decisions/0081).
 *
 * <p>The role follows from libvirt's status file. libvirt's calls come a moment before it writes
 * that file, so they count as news about the CPUs. Nothing here has to outlive the daemon.
 *
 * <p>Not thread-safe.
 */
final class Handover {
  /** The part that a process plays. */
  enum Role {
    /** The guest lives in this process, which needs its leases. */
    OWNER,
    /** The guest is on its way to this process, whose images are inactive. It takes no lease. */
    ARRIVING,
    /** The CPUs are stopped for a destination with Leasehold. The leases are shared with it. */
    OFFERING,
    /** The CPUs are stopped for a destination with libvirt's sanlock plugin. It needs them free. */
    YIELDING
  }

  private final Supplier<Optional<LeaseHolder>> findDestination;

  /** The migration that the following fields are about. */
  private Optional<DomainStatus.Job> migration = Optional.empty();

  /** Stays known after the destination has ended: the leases must not be freed because of that. */
  private Optional<LeaseHolder> destination = Optional.empty();

  private boolean wasOffered;
  private boolean cpusStart;
  private Optional<DomainStatus> cpusStoppedAt = Optional.empty();

  /**
   * @param findDestination looks who holds the guest's migration lease
   */
  Handover(Supplier<Optional<LeaseHolder>> findDestination) {
    this.findDestination = findDestination;
  }

  /** libvirt asks for a disk that the guest has: it is about to start the CPUs. */
  void cpusStart(DomainStatus status) {
    follow(status);
    cpusStart = true;
    cpusStoppedAt = Optional.empty();
  }

  /** libvirt gives up a disk that the guest has: the CPUs have stopped. */
  void cpusStopped(DomainStatus status) {
    follow(status);
    cpusStart = false;
    cpusStoppedAt = Optional.of(status);
  }

  private void follow(DomainStatus status) {
    if (migration.filter(status.job()::isSame).isEmpty()) {
      migration = Optional.of(status.job());
      destination = Optional.empty();
      wasOffered = false;
      cpusStart = false;
      cpusStoppedAt = Optional.empty();
    }
  }

  /**
   * The role of the process now. May block on storage.
   *
   * @param sharesOwnDisk whether the process holds shared what the guest needs for itself
   */
  Role role(DomainStatus status, boolean sharesOwnDisk) {
    follow(status);
    if (status.is(Operation.MIGRATION_IN)) {
      return status.isStarting() && !cpusStart ? Role.ARRIVING : Role.OWNER;
    }
    if (!status.is(Operation.MIGRATION_OUT)) {
      return Role.OWNER;
    }
    // Before the phase "perform" the destination has no process, and may not have its lease.
    boolean transfers = status.job().phase().startsWith("perform");
    boolean hasBegun = !status.job().phase().isEmpty() && !status.job().phase().startsWith("begin");
    if (destination.isEmpty() && hasBegun) {
      destination = findDestination.get();
    }
    boolean justStopped = cpusStoppedAt.filter(status::equals).isPresent();
    if (cpusStart || !hasBegun || (status.isRunning() && !justStopped)) {
      return Role.OWNER;
    }
    wasOffered |= destination.isPresent() || sharesOwnDisk;
    if (wasOffered) {
      return Role.OFFERING;
    }
    return status.isPausedForSwitchOver() || (justStopped && transfers)
        ? Role.YIELDING
        : Role.OWNER;
  }

  /** Whether a holder of a disk's lease is on the host that the guest migrates to. */
  boolean isDestination(LeaseHolder holder) {
    return destination.filter(it -> it.hostId() == holder.hostId()).isPresent();
  }
}
