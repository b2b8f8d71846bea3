// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.shutdown;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.WatchdogChoice;
import dev.leasehold.daemon.config.DaemonOptions;
import dev.leasehold.daemon.config.Environment;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.events.ProblemRegistry;
import dev.leasehold.daemon.files.JournalFile;
import dev.leasehold.daemon.guard.DeviceState;
import dev.leasehold.daemon.guard.Orders;
import dev.leasehold.daemon.journal.DaemonRecovery;
import dev.leasehold.daemon.journal.TestRecovery;
import dev.leasehold.daemon.log.DaemonLog;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.startup.RunDirectory;
import dev.leasehold.daemon.systemd.KeptSockets;
import dev.leasehold.daemon.systemd.ServiceJob;
import dev.leasehold.daemon.watchdog.WatchdogSettings;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceFormat;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.holder.Restrictions;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.linux.ServiceManager;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.Name;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.ZoneOffset;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * Tells a daemon with one guest to end. The engine is real; the guard and systemd's jobs are fakes.
 */
@Execution(ExecutionMode.CONCURRENT) // Each test has its own files, and mostly waits.
@Slow
class EndWithGuestTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);
  private static final String SPACE = "LS";
  private static final String DEVICE = "/watchdog";
  private static final int IO_TIMEOUT = 3;

  @TempDir Path dir;
  private final List<String> faults = new CopyOnWriteArrayList<>();
  private final LinuxPorts ports = new LinuxPorts((task, failure) -> faults.add(task + failure));
  private final FakeGuard guard = new FakeGuard();
  private final AtomicInteger questions = new AtomicInteger();
  private volatile boolean hasExited;
  private DaemonContext context;
  private RunDirectory directory;
  private Process guest;

  private static final class FakeGuard extends TestRecovery.IdleGuard {
    volatile boolean answers = true;
    private volatile Orders last = Orders.NONE;

    @Override
    public DeviceState send(Orders orders) throws IOException {
      if (!answers) {
        throw new IOException("no answer");
      }
      last = orders;
      return new DeviceState(Optional.of(DEVICE), orders.fireTimeout(), List.of());
    }

    long deadline() {
      return Collections.min(last.deadlines().values());
    }
  }

  @BeforeEach
  void startDaemonAndGuest() throws Exception {
    Path run = dir.resolve("run");
    directory = RunDirectory.lock(run);
    Files.createFile(Path.of(run + DEVICE));
    EventLog events = new EventLog(ports.clock(), (_, _) -> {});
    DaemonRecovery recovery =
        TestRecovery.start(
            run.resolve(JournalFile.HOLDERS),
            ports,
            guard,
            new WatchdogSettings(WatchdogChoice.DEVICE, DEVICE, 60, 60),
            events,
            (_, watchdog, journal) ->
                ports.engine(
                    EngineConfig.of(Name.of("kvm1")).withIoTimeout(IO_TIMEOUT), watchdog, journal));
    context =
        new DaemonContext(
            DaemonOptions.DEFAULT,
            Environment.of(Map.of()),
            null,
            Set.of(),
            ports,
            new KeptSockets(new ServiceManager(Map.of(), faults::add), null, null, faults::add),
            recovery,
            new DaemonLog(ports.clock(), ZoneOffset.UTC, List.of()),
            events,
            null,
            () -> hasExited = true);
    startGuest(recovery.manager());
  }

  private void startGuest(LeaseManager manager) throws Exception {
    String area = dir.resolve(SPACE).toString();
    manager
        .lockspaces()
        .createLockspace(
            new LockspaceFormat(Name.of(SPACE), area, 0, Geometry.SECTOR_512, IO_TIMEOUT));
    manager.lockspaces().addLockspace(LockspaceSpec.of(SPACE, 1, area), JoinOptions.DEFAULT);
    guest = new ProcessBuilder("sleep", "600").start();
    HolderId holder =
        manager
            .leases()
            .register((int) guest.pid(), Lifetime.PROCESS, HolderLabel.command("guest"));
    ResourceLocation disk =
        ResourceLocation.of(
            ResourceId.of(SPACE, "disk"), DiskLocation.of(dir.resolve("disk").toString()));
    LeaseRequest lease = LeaseRequest.of(disk, HoldMode.EXCLUSIVE).creating(CreatePolicy.DEFAULT);
    assertThat(
            manager
                .leases()
                .acquire(holder, new AcquireRequest(List.of(lease), AcquireOptions.DEFAULT)))
        .isInstanceOf(AcquireResult.Granted.class);
  }

  @AfterEach
  void leaveNothing() throws Exception {
    guest.destroyForcibly().waitFor();
    context.manager().close();
    directory.close();
    assertThat(faults).isEmpty();
  }

  /**
   * Sends the daemon SIGTERM. A shutdown is overdue at once, and its signals do not reach the
   * guest.
   *
   * @param first systemd's job when the daemon first asks
   * @param later systemd's job from then on
   */
  private void signal(ServiceJob first, ServiceJob later) {
    Processes unkillable =
        (Processes)
            Proxy.newProxyInstance(
                Processes.class.getClassLoader(),
                new Class<?>[] {Processes.class},
                (_, _, _) -> true);
    new GracefulShutdown(
            context,
            directory,
            new ProblemRegistry(context.events()),
            () -> {},
            () ->
                new ServiceJob.Listing(
                    questions.getAndIncrement() == 0 ? first : later, Optional.empty()),
            new HostShutdown(unkillable, Duration.ZERO, Duration.ZERO, _ -> {}))
        .signalled(Restrictions.SIGTERM);
  }

  private void assertStaysFor(String what, Waiting.Condition condition) {
    Waiting.until(what, TIMEOUT, () -> hasExited || condition.holds());
    assertThat(hasExited).as("the daemon has exited").isFalse();
  }

  @Test
  void aRestartWaitsWhileNoGuardFeedsTheDevice() {
    guard.answers = false;
    signal(ServiceJob.RESTART, ServiceJob.RESTART);
    assertStaysFor("some polls", () -> questions.get() > 3);

    guard.answers = true;
    Waiting.until("the exit", TIMEOUT, () -> hasExited);
    assertThat(guest.isAlive()).isTrue();
  }

  @Test
  void aRestartThatBecomesAShutdownWaitsForTheGuest() {
    signal(ServiceJob.RESTART, ServiceJob.SHUTDOWN);
    assertStaysFor("some polls", () -> questions.get() > 3);

    guest.destroyForcibly();
    Waiting.until("the exit", TIMEOUT, () -> hasExited);
  }

  @Test
  void anOverdueShutdownLetsTheWatchdogFireAndNoRenewalCallsThatOff() {
    signal(ServiceJob.LAST_OF_SHUTDOWN, ServiceJob.LAST_OF_SHUTDOWN);
    assertStaysFor(
        "an expired deadline", () -> guard.deadline() <= ports.clock().monotonicSeconds());
    long deadline = guard.deadline();

    // The first of these renewals has reached the watchdog when the second one has succeeded.
    assertStaysFor(
        "two renewals",
        () ->
            context.manager().lockspaces().all().getFirst().lastSuccess()
                > deadline + 2 * IO_TIMEOUT);
    context.watchdog().flush();
    assertThat(guard.deadline()).isEqualTo(deadline);
  }
}
