// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.lease.Clock;
import dev.leasehold.libvirt.client.Availability;
import dev.leasehold.libvirt.client.GuestWatch;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.client.Virsh;
import dev.leasehold.libvirt.domain.Checkpoint;
import dev.leasehold.libvirt.domain.DirectoryScan;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.linux.HostName;
import dev.leasehold.linux.Threads;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.Report;
import dev.leasehold.storage.Reason;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BiPredicate;

/**
 * The daemon's connection to libvirt. It runs the {@link GuestWatch}, reports the guests that are
 * halted or cannot use a disk, and repairs their checkpoints. Thread-safe.
 */
public final class GuestWatchService extends Service implements LeaseListener {
  /** The least pause between two rounds, because a hostile QEMU can send events at any rate. */
  private static final Duration MIN_PAUSE = Duration.ofMillis(500);

  private static final Duration BUSY_INTERVAL = Duration.ofMillis(500);
  private static final Duration IDLE_INTERVAL = Duration.ofHours(1);
  private static final Duration IMAGE_CHECK_INTERVAL = Duration.ofSeconds(5);
  private static final Duration PROBE_WAIT = Duration.ofMillis(50);

  /** Short, because a backup may begin right after a guest has arrived. */
  private static final Duration CHECKPOINT_INTERVAL = Duration.ofMillis(500);

  /**
   * For how long paused guests are resumed after an outage. A file server may refuse locks for its
   * grace period, usually 90 s.
   */
  private static final Duration AFTER_OUTAGE = Duration.ofMinutes(3);

  private final String hostName;
  private final BiPredicate<UUID, String> failsOver;
  private final Libvirt libvirt;
  private final GuestWatch watch;
  private final DiskRemedy withoutFailover;
  private final ImageAlarms images;
  private final CheckpointRepair checkpoints;

  /** The running guests, for the thread that repairs checkpoints. */
  private final DirectoryScan<List<DomainStatus>> statuses =
      ImageAlarms.scanOf(ConfigFiles.RUNNING_GUESTS);

  /** The stacks are small, because the daemon's memory is locked. */
  private final ExecutorService probeThreads =
      Executors.newCachedThreadPool(
          Thread.ofPlatform().daemon().name("leasehold-probe").stackSize(512 << 10).factory());

  private final Tasks.Signal woken;
  private volatile Optional<Libvirt.Subscription> subscription = Optional.empty();
  private volatile Optional<Long> outageEndedAt = Optional.empty();

  /**
   * Creates the service of a daemon that serves libvirt.
   *
   * @param failsOver whether failover takes care of the guest with a UUID and a name
   * @param withoutFailover the remedy for any other guest
   */
  GuestWatchService(
      DaemonContext context,
      LeaseholdConfig config,
      BiPredicate<UUID, String> failsOver,
      DiskRemedy withoutFailover) {
    super(context, "events of libvirt");
    this.hostName = config.hostName().orElseGet(HostName::current);
    this.failsOver = failsOver;
    this.woken = context.tasks().newSignal();
    this.libvirt =
        Virsh.ofThisHost(
            config.libvirtUri(), context.environment().runDirectory().resolve("leasehold.libvirt"));
    this.watch = new GuestWatch(libvirt, new ThisHost());
    this.withoutFailover = withoutFailover;
    this.images = new ImageAlarms(ConfigFiles.RUNNING_GUESTS, new ImageHost(), this::startProbe);
    this.checkpoints = new CheckpointRepair(libvirt, Checkpoint::directoryOf, context.log()::info);
  }

  /** Waits a moment for the probe, so that one thread serves all images on healthy storage. */
  private void startProbe(Runnable probe) {
    try {
      probeThreads.submit(probe).get(PROBE_WAIT.toNanos(), TimeUnit.NANOSECONDS);
    } catch (ExecutionException e) {
      context.log().warn("the image of a guest cannot be checked: " + Reason.of(e));
    } catch (TimeoutException e) {
      // The probe goes on, and a later poll finds its result, or that it hangs.
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Returns this host's libvirt. */
  public Libvirt libvirt() {
    return libvirt;
  }

  GuestWatch watch() {
    return watch;
  }

  @Override
  public void start() {
    context.manager().addListener(this);
    subscription = Optional.of(libvirt.subscribe(watch));
    Threads.start("leasehold-guest-watch", this::keepWorking);
    repeat("leasehold-images", IMAGE_CHECK_INTERVAL, this::checkImages);
    repeat("leasehold-checkpoints", CHECKPOINT_INTERVAL, this::repairCheckpoints);
  }

  private void repairCheckpoints() {
    try {
      if (watch.availability() == Availability.CONNECTED) {
        checkpoints.poll(statuses.current(), this::hasValidLeases, context.clock().wallTime());
      }
    } catch (RuntimeException e) {
      context.log().warn("the checkpoints of guests cannot be checked: " + Reason.of(e));
      context.tasks().sleep(IMAGE_CHECK_INTERVAL);
    }
  }

  private boolean hasValidLeases(UUID guest) {
    return context.resources().holdersOf(LeaseSnapshot::granted).stream()
        .anyMatch(holder ->
            holder.label().guestUuid().equals(Optional.of(guest)) && holder.killAttempts() == 0);
  }

  private void checkImages() {
    try {
      images.poll();
    } catch (RuntimeException e) {
      context.log().warn("the images of guests cannot be checked: " + Reason.of(e));
    }
  }

  private void keepWorking() {
    while (!isClosed()) {
      long seen = woken.version();
      boolean isBusy = true;
      try {
        isBusy = watch.work();
      } catch (RuntimeException e) {
        context.log().warn("the states of guests cannot be read: " + Reason.of(e));
      }
      context.tasks().sleep(MIN_PAUSE);
      boolean _ = woken.await(seen, isBusy ? BUSY_INTERVAL : IDLE_INTERVAL);
    }
  }

  @Override
  public void outOfRisk(Name lockspace) {
    if (FailoverService.hasLeaseholdFormat(context.manager(), lockspace)) {
      outageEndedAt = Optional.of(context.clock().bootNanos());
    }
  }

  @Override
  public void report(Report.Builder report) {
    images.problems().forEach(report::addProblem);
    watch.halts().entrySet().stream()
        .sorted(Comparator.comparing(halt -> halt.getKey().name()))
        .forEach(halt -> report.addProblem(problemOf(halt.getKey(), halt.getValue())));
  }

  @Override
  public boolean mayPersist(Problem problem, Report report) {
    return problem.kind() == ProblemKind.GUEST_HALTED
        && watch.availability() != Availability.CONNECTED
        && LibvirtFiles.names(ConfigFiles.RUNNING_GUESTS).contains(problem.subject());
  }

  private Problem problemOf(Guest guest, Halt cause) {
    Problem halted = ProblemKind.GUEST_HALTED.problem();
    // Such a guest cannot use its disks, even if a probe finds nothing because only writes fail.
    return (cause.isStorageFault() ? halted.withSeverity(Problem.Severity.CRITICAL) : halted)
        .with(Field.GUEST, guest.name())
        .with(Field.HALT, cause.text())
        .because(cause.message(guest.name(), hostName, failsOver.test(guest.uuid(), guest.name())));
  }

  @Override
  public void close() {
    super.close();
    woken.raise();
    subscription.ifPresent(Libvirt.Subscription::close);
  }

  /** Connects the alarms of images to this host's lease store and its problems. */
  private final class ImageHost implements ImageAlarms.Host {
    @Override
    public String name() {
      return hostName;
    }

    @Override
    public Clock clock() {
      return context.clock();
    }

    @Override
    public boolean isOpen(Problem problem) {
      return context.problems().isOpen(problem);
    }

    @Override
    public Optional<Long> storeRenewedAt() {
      return context
          .store()
          .filter(it -> !it.dead() && it.lastResult().isEmpty() && it.renewedBootNanos() != 0)
          .map(LockspaceView::renewedBootNanos);
    }

    @Override
    public DiskRemedy remedyFor(Domain guest) {
      return failsOver.test(guest.uuid(), guest.name()) ? DiskRemedy.FAILOVER : withoutFailover;
    }
  }

  /** Connects the watch to this host's guests, its leases and its events. */
  private final class ThisHost implements GuestWatch.WatchPort {
    @Override
    public long nanos() {
      return context.clock().bootNanos();
    }

    @Override
    public List<String> names() {
      return LibvirtFiles.names(ConfigFiles.RUNNING_GUESTS);
    }

    @Override
    public Optional<Guest> find(String name) {
      return GuestFiles.of(name)
          .filter(files -> !files.status().isStarting())
          .map(files -> new Guest(files.uuid(), name, files.pid()));
    }

    @Override
    public boolean hasHa(Guest guest) {
      return failsOver.test(guest.uuid(), guest.name());
    }

    @Override
    public boolean hasValidLeases(Guest guest) {
      return GuestWatchService.this.hasValidLeases(guest.uuid());
    }

    /** The previous daemon may have been the one that saw the outage end. */
    @Override
    public boolean isAfterOutage() {
      return outageEndedAt.filter(at -> nanos() - at < AFTER_OUTAGE.toNanos()).isPresent()
          || context.lockspaces().stream()
              .map(space -> space.spec().name())
              .filter(name -> FailoverService.hasLeaseholdFormat(context.manager(), name))
              .flatMap(name -> context.manager().outages().view(name).stream())
              .anyMatch(OutageView::isRecovering);
    }

    @Override
    public void wake() {
      woken.raise();
    }

    @Override
    public void halted(Guest guest, Halt cause) {
      context.problems().beginOrRestate(problemOf(guest, cause));
    }

    @Override
    public void warn(String message) {
      context.log().warn(message);
    }
  }
}
