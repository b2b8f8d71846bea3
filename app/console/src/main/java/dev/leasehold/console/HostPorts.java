// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.engine.spi.StopSwitch;
import dev.leasehold.lease.Pause;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.linux.NoWatchdog;
import dev.leasehold.linux.process.LinuxProcesses;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.Storage;
import java.nio.file.Path;

/** The real world, as all commands of this process share it. */
public final class HostPorts {
  private HostPorts() {}

  private static final LinuxPorts PORTS = new LinuxPorts(HostPorts::report);

  /** Files and devices. */
  public static Storage storage() {
    return PORTS.storage();
  }

  /** This host as the cluster sees it, with this user's memory. */
  public static HostSystem system() {
    return system(StateDirectory.path());
  }

  /** Like {@link #system()}, with the memory in another directory. */
  public static HostSystem system(Path state) {
    return new LinuxHost(PORTS.storage(), PORTS.clock(), state);
  }

  /** The clocks. */
  public static LinuxClock clock() {
    return PORTS.clock();
  }

  /** Processes. */
  public static LinuxProcesses processes() {
    return PORTS.processes();
  }

  /** Waits in this process, which nobody calls off but by ending it. */
  public static Pause pause() {
    return new StopSwitch(PORTS.clock(), PORTS.tasks());
  }

  /** Starts an engine on these ports, without a watchdog. */
  public static LeaseManager engine(EngineConfig config) {
    return engine(config, new NoWatchdog());
  }

  /** Starts an engine on these ports. */
  public static LeaseManager engine(EngineConfig config, Watchdog watchdog) {
    return PORTS.engine(config, watchdog);
  }

  /** A task that ends by an exception is a fault of leasehold: nobody may miss it. */
  private static void report(String task, Throwable failure) {
    Terminal.ofProcess().say("the task " + task + " failed: " + Reason.of(failure));
    Program.debug(failure);
  }
}
