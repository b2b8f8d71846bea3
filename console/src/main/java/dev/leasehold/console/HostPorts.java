// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.port.Tasks;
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

/** The Linux implementations of the ports, shared by all commands of this process. */
public final class HostPorts {
  private HostPorts() {}

  private static final LinuxPorts PORTS = new LinuxPorts(HostPorts::report);

  /** Returns the access to files and devices. */
  public static Storage storage() {
    return PORTS.storage();
  }

  /** Returns this host as the cluster sees it, with this user's state directory. */
  public static HostSystem system() {
    return system(StateDirectory.path());
  }

  /** Like {@link #system()}, with another state directory. */
  public static HostSystem system(Path state) {
    return new LinuxHost(PORTS.storage(), PORTS.clock(), state);
  }

  /** Returns the clocks of this host. */
  public static LinuxClock clock() {
    return PORTS.clock();
  }

  /** Returns the access to the processes of this host. */
  public static LinuxProcesses processes() {
    return PORTS.processes();
  }

  /** Returns the port that starts background tasks. */
  public static Tasks tasks() {
    return PORTS.tasks();
  }

  /** Returns a {@link Pause} that is never cancelled. */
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

  /** Starts an engine on another storage, without a watchdog. */
  public static LeaseManager engineOn(Storage storage, EngineConfig config) {
    return new LinuxPorts(storage, PORTS.counts(), PORTS.clock(), PORTS.tasks(), PORTS.processes())
        .engine(config, new NoWatchdog());
  }

  /** Reports a task that ended with an exception. That is a bug, and must not go unnoticed. */
  private static void report(String task, Throwable failure) {
    Terminal.ofProcess().printError("the task " + task + " failed: " + Reason.of(failure));
    Program.debug(failure);
  }
}
