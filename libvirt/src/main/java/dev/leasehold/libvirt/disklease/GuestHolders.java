// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.KillPath;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.ondisk.LeaseException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/**
 * The guests of this host that have registered, by the pid of their process. A process is pinned
 * when it is first heard of, so a later one with the same pid is not taken for it. Thread-safe.
 */
final class GuestHolders {
  private final LeaseManager manager;
  private final DiskLeases.World world;
  private final LossProgram lossProgram;
  private final GuestHolder.Gate gate;
  private final Log log;
  private final Map<Integer, GuestHolder> byPid = new HashMap<>();

  GuestHolders(
      LeaseManager manager,
      DiskLeases.World world,
      LossProgram lossProgram,
      GuestHolder.Gate gate,
      Log log) {
    this.gate = gate;
    this.manager = manager;
    this.world = world;
    this.lossProgram = lossProgram;
    this.log = log;
  }

  /** The holder of a guest's process, if it is known and lives. */
  synchronized Optional<GuestHolder> find(Guest guest) {
    return Optional.ofNullable(byPid.get(guest.pid())).filter(GuestHolder::alive);
  }

  /** All that are known. */
  synchronized List<GuestHolder> all() {
    return List.copyOf(byPid.values());
  }

  /** The holder of a guest's process, registered if it is not known. */
  GuestHolder of(Guest guest) throws LeaseFailure {
    synchronized (this) {
      Optional<GuestHolder> known = find(guest);
      if (known.isPresent()) {
        return known.get();
      }
      GuestHolder made = register(guest);
      byPid.put(guest.pid(), made);
      made.process().onExit(() -> ended(made));
      return made;
    }
  }

  /**
   * Goes on with the guests of the daemon before this one.
   *
   * @param create how lease files of disks are made
   */
  void goOn(CreatePolicy create) {
    for (HolderSnapshot holder : manager.leases().snapshot().holders()) {
      Optional<UUID> uuid = holder.label().guestUuid();
      if (holder.lifetime() == Lifetime.PROCESS && uuid.isPresent()) {
        Guest guest = new Guest(uuid.get(), holder.label().name(), holder.process().pid());
        world
            .processes()
            .find(holder.process())
            .ifPresent(process -> goOn(guest, process, holder, create));
      }
    }
  }

  private void goOn(
      Guest guest, Processes.Handle process, HolderSnapshot holder, CreatePolicy create) {
    GuestHolder made = new GuestHolder(manager, world, guest, holder.id(), process, gate, log);
    GuestMemo memo = GuestMemo.decode(holder.memo(), create);
    if (!memo.unread().isEmpty()) {
      log.warn(
          ("%s has leases of which a former daemon noted what they are for, in words that this"
                  + " one does not know: they are kept until it ends or gives them up: %s")
              .formatted(guest, memo.unread()));
    }
    made.goOn(memo);
    synchronized (this) {
      byPid.put(guest.pid(), made);
    }
    process.onExit(() -> ended(made));
  }

  private GuestHolder register(Guest guest) throws LeaseFailure {
    Processes.Handle process =
        world.processes().find(guest.pid()).orElseThrow(() -> noProcess(guest));
    try {
      HolderId id =
          manager
              .leases()
              .register(
                  guest.pid(),
                  Lifetime.PROCESS,
                  HolderLabel.guest(guest.name(), Optional.of(guest.uuid())));
      if (!process.alive()) {
        manager.leases().unregister(id);
        process.close();
        throw noProcess(guest);
      }
      Optional<KillPath> program = lossProgram.of(guest.uuid());
      if (program.isPresent()) {
        manager.leases().setKillPath(id, program.get());
      }
      return new GuestHolder(manager, world, guest, id, process, gate, log);
    } catch (LeaseException e) {
      process.close();
      throw Refusals.of("process " + guest.pid() + " of guest " + guest.name(), e);
    }
  }

  private static LeaseFailure noProcess(Guest guest) {
    return LeaseFailure.unavailable(
        ("guest %s is said to run as process %s, and there is no such process on this host; a lease"
                + " needs a process whose end can be seen")
            .formatted(guest.name(), guest.pid()));
  }

  private void ended(GuestHolder holder) {
    synchronized (this) {
      byPid.remove(holder.guest().pid(), holder);
    }
    holder.process().close();
    log.debug(holder.guest() + " has ended");
  }
}
