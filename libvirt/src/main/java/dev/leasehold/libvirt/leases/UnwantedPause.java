// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.ondisk.ShellWord;
import java.util.List;
import java.util.Set;

/**
 * Finds out whether libvirt has left a guest paused that was meant to run, and whether the daemon
 * may resume that guest. libvirt pauses a guest for a migration, a snapshot, a save or a dump, and
 * tries only once to resume it.
 *
 * <p>The daemon resumes the guest only if it has itself refused that one attempt, and {@link
 * StaleMemory} has no doubt. Since no person is asked, it also wants each disk to have had a lease
 * throughout the pause.
 *
 * <p>Only {@link #isLeftPaused} is thread-safe.
 */
final class UnwantedPause {
  /** The line in a guest's memo that stands for {@link #isMeantToRun}. */
  private static final String MEMO = "meant-to-run";

  /** The reasons in a status file with which a job of libvirt pauses a guest. */
  private static final Set<String> JOB_REASONS =
      Set.of("migration", "snapshot", "save", "dump", "post-copy");

  /** The reasons of those jobs during which the guest's process keeps its leases. */
  private static final Set<String> LEASES_KEPT = Set.of("snapshot", "save", "dump");

  /** The reason that newer versions of libvirt give when they have failed to resume a guest. */
  private static final String API_ERROR = "api error";

  private static final String POST_COPY_FAILED = "post-copy failed";

  private final GuestServices services;
  private final HeldLeases held;
  private final StaleMemory memory;

  /** Whether the paused process has lacked a lease for another cause than a migration. */
  private boolean lackedLease;

  /**
   * Whether the guest has run or was about to, and no person has paused it since. The status file
   * alone does not tell the source of a failed migration from a guest that was restored paused.
   */
  private volatile boolean isMeantToRun;

  private volatile boolean wasRefused;

  /** Whether an administrator has overridden a doubt in this pause, and resumes the guest. */
  private boolean isOverridden;

  UnwantedPause(GuestServices services, HeldLeases held, StaleMemory memory, String memo) {
    this.services = services;
    this.held = held;
    this.memory = memory;
    this.isMeantToRun = memo.lines().anyMatch(MEMO::equals);
  }

  /** Returns the lines that the next daemon must find in the guest's memo. */
  String memo() {
    return isMeantToRun ? MEMO + "\n" : "";
  }

  /** Notes the guest's state. Call this before each command that changes leases. */
  void observe(GuestNeeds needs) {
    if (needs.runs() || needs.status().filter(UnwantedPause::isPausedByPerson).isPresent()) {
      isMeantToRun = needs.runs();
      wasRefused = false;
      isOverridden = false;
    }
    lackedLease &= !needs.runs();
  }

  /** Notes that the paused process lacks a lease that it has not handed over in a migration. */
  void lacksLease() {
    lackedLease = true;
  }

  private static boolean isPausedByPerson(DomainStatus status) {
    return status.isPausedByUser() && !JOB_REASONS.contains(status.reason());
  }

  /**
   * Notes that libvirt was not allowed to start the guest's CPUs. Outside a job that request is a
   * person's {@code virsh resume}, who sees the error and decides what follows.
   */
  void refused(DomainStatus status) {
    if (status.hasJob() && !status.isRunning() && !isPausedByPerson(status)) {
      isMeantToRun = true;
      wasRefused = true;
    }
  }

  /** Notes that an administrator resumes the guest by an override, so that the daemon does not. */
  void overridden() {
    isOverridden = true;
  }

  /** Whether the guest is paused although no person wants that, and libvirt will not resume it. */
  boolean isLeftPaused(DomainStatus status) {
    boolean isUnwanted =
        switch (status.reason()) {
          case API_ERROR, POST_COPY_FAILED -> true;
          case "unknown" -> wasRefused;
          default -> isMeantToRun && JOB_REASONS.contains(status.reason());
        };
    return status.state().equals("paused")
        && isUnwanted
        && (!status.hasJob() || status.reason().equals(POST_COPY_FAILED));
  }

  /**
   * Fails unless the daemon may resume the guest now. Call {@link #observe} first. Blocks on
   * storage.
   *
   * @param own all leases that the guest needs exclusively
   * @throws LeaseFailure with the doubt, and what the administrator can do
   */
  void requireResumable(GuestNeeds needs, List<Need> own) throws LeaseFailure {
    DomainStatus status =
        needs
            .status()
            .filter(this::isLeftPaused)
            .orElseThrow(() -> LeaseFailure.unavailable("its state has changed"));
    if (status.isPostCopy()) {
      throw LeaseFailure.unavailable(
          "its post-copy migration has failed, so do not resume it. Repeat virsh migrate with"
              + " --postcopy-resume, or discard its memory: end it with kill -9, first on the"
              + " source and then on the destination, and start it again");
    }
    for (Need lease : own) {
      if (!held.holds(lease.id(), HoldMode.EXCLUSIVE)) {
        throw LeaseFailure.unavailable("it does not hold " + lease.described() + " exclusively");
      }
      held.requireValid(lease);
    }
    memory.requireCurrent(own, /* isOverridden= */ false);
    if (isOverridden) {
      throw LeaseFailure.unavailable(
          "--force-resume has accepted its memory state. If it stays paused, run on its host: virsh"
              + " resume "
              + ShellWord.of(held.guest().name()));
    }
    boolean needsNoLease = !wasRefused && LEASES_KEPT.contains(status.reason());
    if (lackedLease || !hasOnlyLeased(needs, status) || (own.isEmpty() && !needsNoLease)) {
      throw memory.mayBeStale("one of its disks may have had no lease");
    }
    if (!wasRefused) {
      throw LeaseFailure.unavailable(
          "the daemon does not know why. Nobody else has had its disks, so run on its host:"
              + " virsh resume "
              + ShellWord.of(held.guest().name()));
    }
  }

  private boolean hasOnlyLeased(GuestNeeds needs, DomainStatus status) {
    return needs.isComplete()
        && GuestDisks.unprotected(status.domain(), services.config().localDisks()::declares)
            .isEmpty();
  }
}
