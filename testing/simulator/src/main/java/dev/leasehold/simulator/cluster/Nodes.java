// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EnginePorts;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseJournal;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.Name;
import dev.leasehold.simulator.chost.CHost;
import dev.leasehold.simulator.chost.CSettings;
import dev.leasehold.simulator.disk.SimStorage;
import dev.leasehold.simulator.host.SimContext;
import dev.leasehold.simulator.host.SimProcesses;
import dev.leasehold.simulator.host.SimTasks;
import dev.leasehold.simulator.node.EngineNode;
import dev.leasehold.simulator.node.Node;
import dev.leasehold.simulator.node.SimJournal;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.SplittableRandom;
import java.util.function.Supplier;

/** Starts daemons: the real engine with simulated ports, or the model of sanlock's C daemon. */
final class Nodes {

  /** Starts the engine. */
  @FunctionalInterface
  interface EngineFactory {
    LeaseManager start(EnginePorts ports, EngineConfig config, LeaseJournal journal);
  }

  private final EngineFactory factory;

  private final Witnesses witnesses;

  Nodes(EngineFactory factory, Witnesses witnesses) {
    this.witnesses = witnesses;
    this.factory = factory;
  }

  Node start(
      ClusterPlan cluster,
      HostPlan host,
      String name,
      SimContext context,
      SimStorage storage,
      SimProcesses processes,
      Watchdog watchdog,
      Optional<Resumption> before,
      Supplier<JoinOptions> options) {
    if (host.original()) {
      CSettings settings =
          new CSettings(
              host.hostId(), name, host.ioTimeout(), cluster.watchdogFire(), host.grace());
      return new CHost(settings, context, storage, watchdog);
    }
    EnginePorts ports =
        new EnginePorts(
            context.clock(),
            new SimTasks(context),
            storage,
            processes,
            watchdog,
            new SplittableRandom(context.dice().any()));
    EngineConfig config =
        EngineConfig.of(Name.of(name))
            .withIoTimeout(host.ioTimeout())
            .withWatchdog(cluster.watchdogFire(), host.grace())
            .withFormat(cluster.format());
    Geometry geometry = cluster.unit() == 512 ? Geometry.SECTOR_512 : Geometry.SECTOR_4K_1M;
    CreatePolicy create =
        new CreatePolicy(
            Optional.of(geometry),
            Math.min(geometry.maxHosts(), 8),
            geometry.maxHosts(),
            0600,
            OptionalInt.empty(),
            OptionalInt.empty());
    Lifetime lifetime = host.connections() ? Lifetime.CONNECTION : Lifetime.PROCESS;
    SimJournal journal = new SimJournal(processes.self(), before);
    LeaseManager manager = factory.start(ports, config, journal);
    witnesses.attach(context, manager);
    return new EngineNode(
        manager,
        cluster.autoIds() ? 0 : host.hostId(),
        cluster.numHosts(),
        options,
        new EngineNode.ClientBehavior(lifetime, host.killPath(), create),
        storage,
        journal);
  }
}
