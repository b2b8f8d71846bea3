// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.files.JournalFile;
import dev.leasehold.daemon.guard.DeviceState;
import dev.leasehold.daemon.guard.GuardLink;
import dev.leasehold.daemon.guard.GuardState;
import dev.leasehold.daemon.guard.GuardedHolder;
import dev.leasehold.daemon.guard.Orders;
import dev.leasehold.daemon.watchdog.WatchdogPorts;
import dev.leasehold.daemon.watchdog.WatchdogSettings;
import dev.leasehold.daemon.watchdog.WdmdLink;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.linux.watchdog.KernelWatchdogs;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;

/** Starts engines for tests that need no guard process and no real watchdog. */
public final class TestRecovery {
  private TestRecovery() {}

  /**
   * Starts an engine from a journal, with a wdmd that accepts everything unless the settings switch
   * it off.
   */
  public static DaemonRecovery start(
      Path journal,
      LinuxPorts ports,
      WatchdogSettings settings,
      EventLog events,
      DaemonRecovery.EngineFactory engines)
      throws IOException {
    return start(journal, ports, new IdleGuard(), settings, events, engines);
  }

  /** Starts an engine whose deadlines go to a guard of the test. */
  public static DaemonRecovery start(
      Path journal,
      LinuxPorts ports,
      GuardLink guard,
      WatchdogSettings settings,
      EventLog events,
      DaemonRecovery.EngineFactory engines)
      throws IOException {
    Path run = journal.getParent();
    return new DaemonRecovery(
        new JournalFile(journal),
        new WatchdogPorts(
            guard,
            new IdleWdmd(),
            new KernelWatchdogs(run),
            _ -> false,
            JournalFile.recordsIn(run),
            ports.clock(),
            ports.tasks(),
            _ -> {}),
        ports.processes(),
        settings,
        events,
        engines);
  }

  /** A guard that answers, and has no device. */
  public static class IdleGuard implements GuardLink {
    @Override
    public GuardState found() {
      return GuardState.NONE;
    }

    @Override
    public DeviceState send(Orders orders) throws IOException {
      return DeviceState.NONE;
    }

    @Override
    public void replace(boolean mayKill) {}

    @Override
    public void setHolders(List<GuardedHolder> holders) {}

    @Override
    public void addHolders(List<GuardedHolder> holders) {}
  }

  private static final class IdleWdmd implements WdmdLink {
    @Override
    public boolean runs() {
      return true;
    }

    @Override
    public OptionalInt fireTimeout() {
      return OptionalInt.empty();
    }

    @Override
    public OptionalLong deadTestExpiry() {
      return OptionalLong.empty();
    }

    @Override
    public Optional<String> lateDevice(int fireTimeout) {
      return Optional.empty();
    }

    @Override
    public Optional<Watchdog.Test> inherit(String test, int fireTimeout) {
      return Optional.empty();
    }

    @Override
    public Watchdog.Test open(String test, int fireTimeout) {
      return Watchdog.Unarmed.INSTANCE;
    }
  }
}
