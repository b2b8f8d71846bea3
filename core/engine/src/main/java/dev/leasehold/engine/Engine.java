// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.lockspace.LockspaceManager;
import dev.leasehold.engine.lockspace.LockspaceTable;
import dev.leasehold.engine.outage.Outages;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.HolderCommands;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.engine.rindex.IndexManager;
import dev.leasehold.engine.rindex.ResourceIndexes;
import dev.leasehold.engine.spi.MemberLockspace;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.util.Optional;

/** The implementation of {@link LeaseManager}: wires its parts together, and shuts them down. */
public final class Engine implements LeaseManager {
  private final EnginePorts ports;
  private final EngineConfig config;
  private final ListenerHub listeners;
  private final LockspaceTable table;
  private final LockspaceManager lockspaces;
  private final HolderCommands leases;
  private final IndexManager indexes;

  private Engine(EnginePorts ports, EngineConfig config, LeaseJournal journal) {
    this.ports = ports;
    this.config = config;
    this.listeners = new ListenerHub(ports.tasks());
    this.table = new LockspaceTable(ports.tasks(), config.hostName());
    this.indexes = new IndexManager(ports, config, table, this::record);
    this.leases = new HolderCommands(ports, config, table, listeners, journal, indexes);
    this.lockspaces =
        new LockspaceManager(
            ports,
            config,
            listeners,
            table,
            leases.supervision(indexes::inUse, indexes::writesInFlight));
  }

  private Runnable record(ResourceLocation where, MemberLockspace member) throws LeaseException {
    return leases.record(where, member);
  }

  /**
   * Starts an engine without a journal. It has joined no lockspace yet.
   *
   * @param ports the outside world
   * @param config the settings
   */
  public static LeaseManager start(EnginePorts ports, EngineConfig config) {
    return start(ports, config, LeaseJournal.NONE);
  }

  /**
   * Starts an engine. It has joined no lockspace yet.
   *
   * @param ports the outside world
   * @param config the settings
   * @param journal records holders before they may have leases
   */
  public static LeaseManager start(EnginePorts ports, EngineConfig config, LeaseJournal journal) {
    return new Engine(ports, config, journal);
  }

  @Override
  public Lockspaces lockspaces() {
    return lockspaces;
  }

  @Override
  public Outages outages() {
    return lockspaces.outages();
  }

  @Override
  public Leases leases() {
    return leases;
  }

  @Override
  public ResourceIndexes resourceIndexes() {
    return indexes;
  }

  @Override
  public void addListener(LeaseListener listener) {
    listeners.add(listener);
  }

  @Override
  public void removeListener(LeaseListener listener) {
    listeners.remove(listener);
  }

  @Override
  public EngineConfig config() {
    return config;
  }

  @Override
  public EngineSnapshot state() {
    return new EngineSnapshot(
        config.hostName(),
        ports.processes().bootId(),
        ports.watchdog().protects(),
        ports.watchdog().armed(),
        lockspaces.all(),
        leases.snapshot());
  }

  @Override
  public void resume(Resumption before, Successor successor) {
    table.expect(before.lockspaces().stream().map(space -> space.spec().name()).toList());
    leases.resume(
        before,
        space -> {
          Optional<LeaseException> failure = Optional.empty();
          try {
            resume(space, before.program());
          } catch (LeaseException e) {
            failure = Optional.of(e);
          }
          successor.decided(space, failure);
        },
        successor::with);
  }

  private void resume(Resumption.Joined space, ProcessId program) throws LeaseException {
    Name name = space.spec().name();
    JoinOptions.Former former = new JoinOptions.Former(program, space);
    if (lockspaces.addLockspace(space.spec(), space.options().resumingFrom(former)).dead()) {
      throw ErrorCode.ENOSPC.fault(
          "lockspace " + name + " is lost; whoever has leases in it is stopped");
    }
  }

  @Override
  public LeaseSession session(HolderLabel label) throws LeaseException {
    int pid = ports.processes().self().pid();
    return new LeaseSession(leases, table, leases.register(pid, Lifetime.CONNECTION, label));
  }

  @Override
  public void shutdown(boolean force) throws LeaseException {
    if (force) {
      lockspaces.leaveAll(LossReason.SHUTDOWN);
    } else if (!lockspaces.closeIfEmpty()) {
      throw ErrorCode.EBUSY.fault("the engine is not stopped: lockspaces are joined");
    }
    leases.stop();
  }

  @Override
  public void close() {
    try {
      leases.releaseEverything();
    } finally {
      lockspaces.leaveAll(LossReason.REMOVED);
    }
  }
}
