// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainStatus.Operation;
import java.time.Instant;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * The role of one QEMU process in a migration, which decides what happens to the guest's exclusive
 * leases (docs/decisions/0081-leases-belong-to-the-process.md).
 *
 * <p>The role follows from libvirt's status file. libvirt's calls come a moment before it writes
 * that file, so they count as news about the CPUs. No state of this class has to survive a restart
 * of the daemon.
 *
 * <p>Not thread-safe.
 */
final class Handover {
  /** The role of a process in a migration. */
  enum Role {
    /** This process has the guest's current state, and needs its leases. */
    OWNER,
    /** The guest is migrating to this process, whose images are inactive. It takes no lease. */
    ARRIVING,
    /** The CPUs are stopped for a destination with Leasehold. The leases are shared with it. */
    SHARING,
    /**
     * The CPUs are stopped for a destination with libvirt's sanlock plugin, which needs the leases
     * to be free.
     */
    YIELDING,
    /**
     * The CPUs are stopped, but the store does not say which kind of destination there is. The
     * leases stay as they are.
     */
    UNDECIDED
  }

  private final Supplier<Optional<Boolean>> hasDestination;

  /** The migration that the following fields are about. */
  private Optional<DomainStatus.Job> migration = Optional.empty();

  /**
   * Whether the migration has had a destination with Leasehold. This stays true after the
   * destination has ended, because the leases must not be freed for that reason.
   */
  private boolean hadDestination;

  private boolean wasShared;
  private boolean cpusStart;

  /** The status file that still says "running" although the CPUs have stopped. */
  private Optional<Outdated> outdated = Optional.empty();

  /** A status file with its time. A guest that resumes by itself may get the same text again. */
  private record Outdated(DomainStatus status, Optional<Instant> written) {}

  /**
   * @param hasDestination checks whether another host holds the guest's migration lease; its answer
   *     is empty if that is not known
   */
  Handover(Supplier<Optional<Boolean>> hasDestination) {
    this.hasDestination = hasDestination;
  }

  /**
   * Records that libvirt has asked for a disk that the guest already has, which means that it is
   * about to start the CPUs.
   */
  void cpusStart(DomainStatus status) {
    follow(status);
    cpusStart = true;
    outdated = Optional.empty();
  }

  /**
   * Records that libvirt has released a disk that the guest has, which means that the CPUs have
   * stopped.
   */
  void cpusStopped(DomainStatus status, Optional<Instant> written) {
    follow(status);
    cpusStart = false;
    outdated = Optional.of(new Outdated(status, written));
  }

  /** Records when the status file was written. Call this before that file is read. */
  void statusWritten(Optional<Instant> written) {
    outdated = outdated.filter(it -> it.written().equals(written));
  }

  private void follow(DomainStatus status) {
    if (migration.filter(status.job()::isSame).isEmpty()) {
      migration = Optional.of(status.job());
      hadDestination = false;
      wasShared = false;
      cpusStart = false;
      outdated = Optional.empty();
    }
  }

  /**
   * The role of the process now. May block on storage.
   *
   * @param sharesOwnDisk whether the process holds a lease shared that the guest needs exclusively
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
    Optional<Boolean> answer =
        hadDestination || !hasBegun ? Optional.of(hadDestination) : hasDestination.get();
    hadDestination = answer.orElse(false);
    boolean justStopped = outdated.filter(it -> it.status().equals(status)).isPresent();
    if (cpusStart || !hasBegun || (status.isRunning() && !justStopped)) {
      return Role.OWNER;
    }
    wasShared |= hadDestination || sharesOwnDisk;
    if (wasShared) {
      return Role.SHARING;
    }
    if (answer.isEmpty()) {
      return Role.UNDECIDED;
    }
    return status.isPausedForSwitchOver() || (justStopped && transfers)
        ? Role.YIELDING
        : Role.OWNER;
  }
}
