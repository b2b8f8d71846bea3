// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.engine.Engine;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EnginePorts;
import dev.leasehold.engine.LeaseJournal;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.lease.DeviceStorage;
import dev.leasehold.linux.io.IoCounts;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.linux.process.LinuxProcesses;
import dev.leasehold.storage.Storage;
import java.util.Random;
import java.util.function.BiConsumer;

/**
 * The real implementations of the ports on this host. A port costs next to nothing before its first
 * use. Thread-safe.
 *
 * @param storage files and devices
 * @param counts what was read and written there
 * @param tasks virtual threads
 */
public record LinuxPorts(
    Storage storage,
    IoCounts counts,
    LinuxClock clock,
    VirtualTasks tasks,
    LinuxProcesses processes) {

  /**
   * @param failures receives the name and the exception of each task that ends with an exception
   */
  public LinuxPorts(BiConsumer<String, Throwable> failures) {
    this(new LinuxStorage(), new VirtualTasks(new LinuxClock(), failures));
  }

  private LinuxPorts(LinuxStorage files, VirtualTasks tasks) {
    this(
        new DeviceStorage(files),
        files.counts(),
        new LinuxClock(),
        tasks,
        new LinuxProcesses(tasks));
  }

  /** Starts an engine on these ports. */
  public LeaseManager engine(EngineConfig config, Watchdog watchdog) {
    return engine(config, watchdog, LeaseJournal.NONE);
  }

  /** Starts an engine on these ports that tells a journal of its holders. */
  public LeaseManager engine(EngineConfig config, Watchdog watchdog, LeaseJournal journal) {
    return Engine.start(
        new EnginePorts(clock, tasks.ofRequests(), storage, processes, watchdog, new Random()),
        config,
        journal);
  }
}
