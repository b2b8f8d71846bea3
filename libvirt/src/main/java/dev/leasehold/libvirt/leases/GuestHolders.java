// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.KillPath;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.resource.GrantedLease;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainStatus.Operation;
import dev.leasehold.ondisk.LeaseException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;

/**
 * The guests of this host that have registered, by the pid of their process. A process is pinned
 * when it first registers, so that a later process with the same pid is not mistaken for it.
 * Thread-safe.
 */
final class GuestHolders {
  /** How long a new process waits for the engine to see the end of the guest's previous one. */
  private static final Duration PREDECESSOR = Duration.ofSeconds(5);

  private final GuestServices services;
  private final LeaseManager manager;
  private final DiskLeases.World world;
  private final Consumer<GuestHolder> follow;
  private final Map<Integer, GuestHolder> byPid = new HashMap<>();

  /** For each guest, the last job that may have ended its process for a revert. */
  private final Map<UUID, DomainStatus.Job> reverts = new ConcurrentHashMap<>();

  /**
   * @param follow is told of each new holder
   */
  GuestHolders(GuestServices services, Consumer<GuestHolder> follow) {
    this.services = services;
    this.manager = services.manager();
    this.world = services.world();
    this.follow = follow;
  }

  /** The holder of a guest's process, if the process is known and alive. */
  synchronized Optional<GuestHolder> find(Guest guest) {
    return Optional.ofNullable(byPid.get(guest.pid())).filter(GuestHolder::alive);
  }

  /** Returns all known holders. */
  synchronized List<GuestHolder> all() {
    return List.copyOf(byPid.values());
  }

  /** The holder of a guest's process, which is registered if it is not known. */
  synchronized GuestHolder of(Guest guest) throws LeaseFailure {
    Optional<GuestHolder> known = find(guest);
    return known.isPresent() ? known.get() : register(guest);
  }

  /** Takes over the guests of the previous daemon. */
  synchronized void recover() {
    for (HolderSnapshot holder : manager.leases().snapshot().holders()) {
      Optional<UUID> uuid = holder.label().guestUuid();
      if (holder.lifetime() == Lifetime.PROCESS && uuid.isPresent()) {
        Guest guest = new Guest(uuid.get(), holder.label().name(), holder.process().pid());
        world
            .processes()
            .find(holder.process())
            .ifPresent(process -> add(guest, holder.id(), process, holder.memo()));
      }
    }
  }

  private GuestHolder register(Guest guest) throws LeaseFailure {
    Processes.Handle process =
        world.processes().find(guest.pid()).orElseThrow(() -> noProcess(guest));
    try {
      HolderLabel label = HolderLabel.guest(guest.name(), Optional.of(guest.uuid()));
      HolderId id = manager.leases().register(guest.pid(), Lifetime.PROCESS, label);
      if (!process.alive()) {
        manager.leases().unregister(id);
        process.close();
        throw noProcess(guest);
      }
      Optional<KillPath> program = new LossProgram(services.config()).of(guest.uuid());
      if (program.isPresent()) {
        manager.leases().setKillPath(id, program.get());
      }
      return add(guest, id, process, "");
    } catch (LeaseException e) {
      process.close();
      throw Refusals.of("process " + guest.pid() + " of guest " + guest.name(), e);
    }
  }

  private GuestHolder add(Guest guest, HolderId id, Processes.Handle process, String memo) {
    GuestHolder holder = new GuestHolder(services, guest, id, process, memo);
    byPid.put(guest.pid(), holder);
    manager.leases().retainAfterExit(id, () -> mayBeReverted(holder));
    process.onExit(() -> ended(holder));
    follow.accept(holder);
    return holder;
  }

  private static LeaseFailure noProcess(Guest guest) {
    return LeaseFailure.unavailable(
        ("guest %s is reported to run as process %s, and there is no such process on this host; a"
                + " lease needs a process whose end can be seen")
            .formatted(guest.name(), guest.pid()));
  }

  private void ended(GuestHolder holder) {
    synchronized (this) {
      byPid.remove(holder.guest().pid(), holder);
    }
    holder.process().close();
    services.log().debug(holder.guest() + " has ended");
  }

  // ---- from one process of a guest to the next, in a revert ----

  /** If the answer is yes, the {@link RevertWatch} releases the leases that no process claims. */
  private boolean mayBeReverted(GuestHolder ended) {
    Optional<DomainStatus.Job> job = ended.revert();
    job.ifPresent(it -> reverts.put(ended.guest().uuid(), it));
    return job.isPresent();
  }

  /**
   * The leases that the previous process of a guest has retained, if the new process belongs to a
   * revert. For any other start they are released, so that it passes all checks of a start. The
   * caller must pass the result to {@link #releaseUnclaimed} when it has adopted what it needs.
   */
  List<GrantedLease> claimInheritance(Guest guest) {
    // On a busy host the engine may not have seen the end of the predecessor yet.
    long end = world.clock().bootNanos() + PREDECESSOR.toNanos();
    while (hasUnseenEnd(guest) && world.clock().bootNanos() < end) {
      world.tasks().sleep(Duration.ofMillis(5));
    }
    Optional<DomainStatus.Job> revert = Optional.ofNullable(reverts.remove(guest.uuid()));
    List<GrantedLease> inherited = new ArrayList<>();
    for (HolderId predecessor : retainedOf(guest)) {
      Optional<DomainStatus> status = find(guest).flatMap(GuestHolder::status);
      if (status.filter(it -> isRevert(it, revert)).isPresent()) {
        inherited.addAll(manager.leases().passOn(predecessor));
      } else {
        manager.leases().unregister(predecessor);
      }
    }
    return inherited;
  }

  /** libvirt 9 calls a revert a start, so only the job of the previous process identifies it. */
  private static boolean isRevert(DomainStatus status, Optional<DomainStatus.Job> previous) {
    return status.is(Operation.SNAPSHOT) || previous.filter(status.job()::isSame).isPresent();
  }

  private List<HolderId> retainedOf(Guest guest) {
    return manager.leases().retained().stream()
        .filter(holder -> isOf(guest, holder))
        .map(HolderSnapshot::id)
        .toList();
  }

  private boolean hasUnseenEnd(Guest guest) {
    List<HolderId> seen = retainedOf(guest);
    return manager.leases().snapshot().holders().stream()
        .filter(holder -> isOf(guest, holder) && !seen.contains(holder.id()))
        .anyMatch(holder -> !world.processes().isAlive(holder.process()));
  }

  private static boolean isOf(Guest guest, HolderSnapshot holder) {
    return holder.label().guestUuid().equals(Optional.of(guest.uuid()));
  }

  /** Releases the inherited leases that no process has adopted. */
  void releaseUnclaimed(List<GrantedLease> inherited) {
    for (GrantedLease lease : inherited) {
      ResourceId id = lease.where().id();
      int _ = manager.leases().releaseOrphans(id.lockspace(), Optional.of(id.resource()));
    }
  }
}
