// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.engine.resource.GrantedLease;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.LeaseOwners;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainStatus.Operation;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ShellWord;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Finds out whether libvirt has left a guest paused that was meant to run, and whether the daemon
 * may resume that guest. libvirt pauses a guest for a migration, a snapshot, a save or a dump, and
 * tries only once to resume it.
 *
 * <p>The guest may be resumed only if this daemon has refused that one attempt, and nobody else can
 * have written to the guest's disks since it last ran. The versions of the leases prove the latter:
 * every acquisition by another process uses up a version, except that a destination which takes an
 * offered share only leaves a later version in its dblock. A failed ballot may leave the same
 * traces, and a restart of the daemon loses the proof. A person must decide then.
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
  private final GuestLeases leases;

  /** For each lease, the version that the process held exclusively when the guest last ran. */
  private final Map<ResourceId, Long> proven = new HashMap<>();

  /** The leases that the process held exclusively when last observed, with no version missed. */
  private Set<ResourceId> intact = Set.of();

  /**
   * Whether the guest has run or was about to, and no person has paused it since. The status file
   * alone does not tell the source of a failed migration from a guest that was restored paused.
   */
  private volatile boolean isMeantToRun;

  private volatile boolean wasRefused;

  UnwantedPause(GuestServices services, HeldLeases held, GuestLeases leases, String memo) {
    this.services = services;
    this.held = held;
    this.leases = leases;
    this.isMeantToRun = memo.lines().anyMatch(MEMO::equals);
  }

  /** Returns the lines that the next daemon must find in the guest's memo. */
  String memo() {
    return isMeantToRun ? MEMO + "\n" : "";
  }

  /** Notes the guest's state and its leases. Call this before each command that changes leases. */
  void observe(GuestNeeds needs, List<GrantedLease> granted) {
    if (needs.runs() || needs.status().filter(UnwantedPause::isPausedByPerson).isPresent()) {
      isMeantToRun = needs.runs();
      wasRefused = false;
      // At a switch-over the file still says "running" when the leases have been given up.
      if (!needs.runs() || !needs.is(Operation.MIGRATION_OUT)) {
        proven.clear();
      }
    }
    if (needs.status().filter(it -> it.reason().startsWith("post-copy")).isPresent()) {
      proven.clear(); // The guest has run on the destination, perhaps on copies of its disks.
    }
    // The overlay of a snapshot joins a paused guest, and has no earlier state.
    List<ResourceId> added =
        needs.exclusive().stream()
            .filter(it -> needs.is(Operation.SNAPSHOT) && !needs.listed().containsKey(it.key()))
            .flatMap(it -> leases.heldFor(it).stream().map(Need::id))
            .filter(id -> !proven.containsKey(id))
            .toList();
    Set<ResourceId> now = new HashSet<>();
    for (GrantedLease lease : granted) {
      ResourceId id = lease.where().id();
      boolean isExclusive = lease.mode() == HoldMode.EXCLUSIVE;
      if (isExclusive && (needs.runs() || added.contains(id))) {
        proven.put(id, lease.lver());
        now.add(id);
      } else if (isExclusive && followsProven(id, lease.lver())) {
        now.add(id);
      }
    }
    intact = now;
  }

  /** Whether a lease was kept in its proven version, or was acquired again in the very next one. */
  private boolean followsProven(ResourceId lease, long version) {
    Long last = proven.get(lease);
    return last != null && (version == last + 1 || (version == last && intact.contains(lease)));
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
    if (status.reason().startsWith("post-copy")) {
      throw LeaseFailure.unavailable(
          "its post-copy migration has failed, so do not resume it. Repeat virsh migrate with"
              + " --postcopy-resume, or discard its memory: end it on both hosts with kill -9, and"
              + " start it again");
    }
    for (Need lease : own) {
      if (!held.holds(lease.id(), HoldMode.EXCLUSIVE)) {
        throw LeaseFailure.unavailable("it does not hold " + lease.described() + " exclusively");
      }
      held.requireValid(lease);
    }
    Optional<String> doubt = doubt(needs, status, own);
    if (!wasRefused) {
      // Only a migration lets another process have the leases while this one lives.
      boolean isCurrent =
          doubt.isEmpty()
              || (LEASES_KEPT.contains(status.reason()) && hasOnlyLeased(needs, status));
      throw isCurrent
          ? LeaseFailure.unavailable(
              "the daemon does not know why. Nobody else has had its disks, so run on its host:"
                  + " virsh resume "
                  + ShellWord.of(held.guest().name()))
          : mayBeStale("the daemon does not know why");
    }
    if (doubt.isPresent()) {
      throw mayBeStale(doubt.get());
    }
  }

  /** Says why another process may have written to the guest's disks since the guest last ran. */
  private Optional<String> doubt(GuestNeeds needs, DomainStatus status, List<Need> own)
      throws LeaseFailure {
    if (!hasOnlyLeased(needs, status) || own.isEmpty()) {
      return Optional.of("one of its disks may have no lease");
    }
    for (Need lease : own) {
      Long version = proven.get(lease.id());
      if (version == null || !intact.contains(lease.id()) || hasLaterBallot(lease, version)) {
        proven.remove(lease.id());
        return Optional.of("another process may have had " + lease.described() + " meanwhile");
      }
    }
    return Optional.empty();
  }

  private boolean hasOnlyLeased(GuestNeeds needs, DomainStatus status) {
    return needs.isComplete()
        && GuestDisks.unprotected(status.domain(), services.config().localDisks()::declares)
            .isEmpty();
  }

  /** Whether another host has written a dblock for a later version of a lease that we own. */
  private boolean hasLaterBallot(Need lease, long version) throws LeaseFailure {
    try {
      LeaseOwners found = services.manager().leases().readOwners(lease.where());
      Map<Long, Long> others = new HashMap<>(found.newestBallots());
      services
          .manager()
          .lockspaces()
          .find(lease.id().lockspace())
          .ifPresent(joined -> others.keySet().removeIf(id -> id == joined.spec().hostId()));
      return others.values().stream().anyMatch(it -> Long.compareUnsigned(it, version) > 0);
    } catch (LeaseException e) {
      throw LeaseFailure.unavailable(lease.described(), e);
    }
  }

  /**
   * Returns the failure for a paused guest whose memory may be stale. It advises no resume, because
   * a person cannot know better than the leases whether the guest has run elsewhere.
   */
  private LeaseFailure mayBeStale(String cause) {
    return LeaseFailure.unavailable(
        ("%s. Do not resume it: its memory state may be stale, and would then damage its disks. To"
                + " discard that memory, as a power cut would, run on its host: kill -9 %s. Then"
                + " start the guest again, unless it runs elsewhere")
            .formatted(cause, held.guest().pid()));
  }
}
