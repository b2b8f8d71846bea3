// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.libvirt.domain.LibvirtProcesses;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.ProcFile;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;

/**
 * Releases the leases that an ended QEMU process has retained, once libvirt has stopped working on
 * its images.
 *
 * <p>To revert a running guest, libvirt ends its QEMU, may run {@code qemu-img} on each image, and
 * may start a new QEMU. It asks for no lease in between, and the guest has no status file. But
 * libvirt answers no question about the guest until it is done (docs/spec/libvirt-lockd.md 7.10). A
 * new QEMU takes the leases over in {@link GuestHolders}. Thread-safe.
 */
public final class RevertWatch {
  /** The time between two checks. libvirt does answer for a moment right after QEMU's exit. */
  private static final Duration INTERVAL = Duration.ofSeconds(1);

  /** How many checks in a row must find libvirt idle. */
  private static final int IDLE_CHECKS = 2;

  /** How long libvirt may be busy before the log says why the leases are kept. */
  private static final Duration PATIENCE = Duration.ofMinutes(1);

  private static final int SIGKILL = 9;

  private final LeaseManager manager;
  private final DiskLeases.World world;
  private final Predicate<UUID> isBusyWith;
  private final Log log;
  private final Map<HolderId, List<LeaseSnapshot>> watched = new ConcurrentHashMap<>();

  /**
   * Creates the watch, which does nothing before {@link #poll}.
   *
   * @param isBusyWith whether libvirt runs, but leaves a question about a guest unanswered; it may
   *     block
   */
  public RevertWatch(
      LeaseManager manager, DiskLeases.World world, Predicate<UUID> isBusyWith, Log log) {
    this.manager = manager;
    this.world = world;
    this.isBusyWith = isBusyWith;
    this.log = log;
  }

  /**
   * Has a new engine retain the leases of the previous daemon's guests that have ended, because a
   * revert may have ended them. Call this before the engine resumes, and only if a watch follows.
   */
  public static void prepare(LeaseManager manager) {
    manager
        .leases()
        .retainResumed(
            it -> it.lifetime() == Lifetime.PROCESS && it.label().guestUuid().isPresent());
  }

  /** Finds newly retained leases, and stops work on lost ones. Call this about once a second. */
  public void poll() {
    for (HolderSnapshot holder : manager.leases().retained()) {
      if (watched.putIfAbsent(holder.id(), leasesOf(holder.id())) == null) {
        world.tasks().start("revert of " + holder.label().name(), () -> watch(holder));
      }
    }
    watched.values().stream().filter(this::areLost).forEach(this::stopWork);
  }

  private List<LeaseSnapshot> leasesOf(HolderId holder) {
    return manager.leases().snapshot().leases().stream()
        .filter(lease -> lease.holders().stream().anyMatch(it -> it.holder().equals(holder)))
        .toList();
  }

  private void watch(HolderSnapshot holder) {
    try {
      List<LeaseSnapshot> leases = watched.getOrDefault(holder.id(), List.of());
      UUID guest = holder.label().guestUuid().orElseThrow();
      long warnAt = world.clock().bootNanos() + PATIENCE.toNanos();
      int idle = 0;
      while (isRetained(holder.id()) || areLost(leases)) {
        // qemu-img goes on if libvirt's daemon crashes or is stopped.
        idle = !qemuImgsOn(leases).isEmpty() || isBusyWith.test(guest) ? 0 : idle + 1;
        if (idle == IDLE_CHECKS) {
          manager.leases().unregister(holder.id());
          return;
        }
        if (idle == 0 && world.clock().bootNanos() > warnAt) {
          warnAt = Long.MAX_VALUE;
          log.warn(
              ("guest %s has ended, but keeps its leases while libvirt may be reverting its disks."
                      + " If no revert is under way, restart libvirt")
                  .formatted(holder.label().name()));
        }
        world.tasks().sleep(INTERVAL);
      }
    } finally {
      watched.remove(holder.id());
    }
  }

  private boolean isRetained(HolderId holder) {
    return manager.leases().retained().stream().anyMatch(it -> it.id().equals(holder));
  }

  private boolean areLost(List<LeaseSnapshot> leases) {
    return leases.stream()
        .map(lease -> manager.lockspaces().find(lease.where().id().lockspace()))
        .anyMatch(lockspace -> lockspace.isEmpty() || lockspace.get().dead());
  }

  /** Kills libvirt's tools, because another host may soon get their images. */
  private void stopWork(List<LeaseSnapshot> leases) {
    for (int pid : qemuImgsOn(leases)) {
      world.processes().find(pid).ifPresent(this::kill);
    }
  }

  private void kill(Processes.Handle qemuImg) {
    try (qemuImg) {
      if (qemuImg.signal(SIGKILL)) {
        log.warn(
            ("qemu-img (pid %s) was killed, because the lease of its image was lost during a"
                    + " revert; repeat the revert before you start that guest")
                .formatted(qemuImg.id().pid()));
      }
    }
  }

  /** Other users' processes do not count, or any user could keep leases from being released. */
  private static List<Integer> qemuImgsOn(List<LeaseSnapshot> leases) {
    List<String> images = leases.stream().flatMap(it -> it.diskPath().stream()).toList();
    OptionalInt own = OptionalInt.of(Account.current().uid());
    return LibvirtProcesses.named("qemu-img").stream()
        .filter(pid -> ProcFile.id(ProcFile.of(pid), "Uid:", ProcFile.REAL).equals(own))
        .filter(pid -> isSnapshotCommand(LibvirtProcesses.arguments(pid), images))
        .toList();
  }

  private static boolean isSnapshotCommand(List<String> arguments, List<String> images) {
    return arguments.contains("snapshot") && images.stream().anyMatch(arguments::contains);
  }
}
