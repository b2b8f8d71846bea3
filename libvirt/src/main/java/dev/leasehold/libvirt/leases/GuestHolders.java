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
import dev.leasehold.ondisk.LeaseException;
import java.time.Duration;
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
  /**
   * For how long the leases of a process that a revert has ended are kept for the next process.
   * Nothing tells whether one will come, and until then no other host can start the guest.
   */
  static final Duration SUCCESSOR = Duration.ofSeconds(5);

  private final GuestServices services;
  private final LeaseManager manager;
  private final DiskLeases.World world;
  private final Consumer<GuestHolder> follow;
  private final Map<Integer, GuestHolder> byPid = new HashMap<>();
  private final Map<UUID, Inheritance> inheritances = new ConcurrentHashMap<>();

  /** The leases that one process has left for its successor. */
  record Inheritance(int pid, List<GrantedLease> leases) {}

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
    manager.leases().keepForSuccessor(id, leases -> keepForSuccessor(holder, leases));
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

  private boolean keepForSuccessor(GuestHolder ended, List<GrantedLease> leases) {
    if (leases.isEmpty() || !ended.hasSuccessor()) {
      return false;
    }
    UUID guest = ended.guest().uuid();
    Inheritance kept = new Inheritance(ended.guest().pid(), leases);
    inheritances.put(guest, kept);
    world.tasks().start("leases for the successor of " + ended.guest(), () -> expire(guest, kept));
    return true;
  }

  private void expire(UUID guest, Inheritance kept) {
    world.tasks().sleep(SUCCESSOR);
    if (inheritances.remove(guest, kept)) {
      releaseUnclaimed(kept.leases());
    }
  }

  /**
   * The leases that are kept for the next process of a guest; none if there are none. The caller
   * must pass them to {@link #releaseUnclaimed} when it has adopted those that it needs.
   */
  List<GrantedLease> claimInheritance(Guest guest) {
    // On a busy host the engine may not have seen the end of the predecessor yet.
    long end = world.clock().bootNanos() + SUCCESSOR.toNanos();
    while (hasEndedProcess(guest) && world.clock().bootNanos() < end) {
      world.tasks().sleep(Duration.ofMillis(5));
    }
    return Optional.ofNullable(inheritances.remove(guest.uuid()))
        .map(Inheritance::leases)
        .orElse(List.of());
  }

  private boolean hasEndedProcess(Guest guest) {
    return manager.leases().snapshot().holders().stream()
        .filter(holder -> holder.label().guestUuid().equals(Optional.of(guest.uuid())))
        .anyMatch(holder -> !world.processes().isAlive(holder.process()));
  }

  /** Releases the inherited leases that no process has adopted. */
  void releaseUnclaimed(List<GrantedLease> inherited) {
    for (GrantedLease lease : inherited) {
      ResourceId id = lease.where().id();
      int _ = manager.leases().releaseOrphans(id.lockspace(), Optional.of(id.resource()));
    }
  }
}
