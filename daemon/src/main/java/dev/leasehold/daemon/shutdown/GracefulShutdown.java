// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.shutdown;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.HolderNames;
import dev.leasehold.daemon.events.ProblemRegistry;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.startup.RunDirectory;
import dev.leasehold.daemon.systemd.ServiceJob;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.engine.outage.PromiseMessage.AnswerKind;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.linux.ServiceManager;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.report.ProblemText;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * The orderly end of a daemon that was told to end. It keeps running while any leases are held,
 * because nobody else would renew them, and other hosts would take disks that are in use. It ends
 * earlier only for a daemon that replaces it. In a shutdown of the host it ends the guests that
 * nobody else has ended ({@link HostShutdown}). Thread-safe.
 */
public final class GracefulShutdown {
  private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);

  /**
   * The extension that each poll asks of systemd, which kills a service that does not end in time.
   * The unit has the same timeout.
   */
  private static final Duration TIMEOUT_EXTENSION = Duration.ofSeconds(45);

  /** A renewal that has not ended after this many seconds may hang. */
  private static final long SLOW_SECONDS = 2;

  /**
   * How many io timeouts a lease must still be valid for a restart. A lease that is renewed in time
   * always has 6 left, except with fast failover.
   */
  private static final long IO_TIMEOUTS_FOR_A_RESTART = 5;

  /** How often a restart polls for the renewal that ends a fast failover. */
  private static final int RESTART_POLLS = 20;

  private static final int SIGINT = 2;

  private final DaemonContext context;
  private final RunDirectory directory;
  private final ServiceManager service;
  private final ProblemRegistry problems;
  private final Runnable retireServices;
  private final Supplier<ServiceJob.Listing> jobs;
  private final HostShutdown shutdown;
  private volatile boolean begun;
  private volatile boolean isRestarting;

  /**
   * @param directory the run directory, which another daemon may want
   * @param retireServices see {@code Service.retire}
   */
  public GracefulShutdown(
      DaemonContext context,
      RunDirectory directory,
      ProblemRegistry problems,
      Runnable retireServices) {
    this(
        context,
        directory,
        problems,
        retireServices,
        () -> ServiceJob.now(context.environment().variables()),
        new HostShutdown(
            context.ports().processes(),
            Duration.ofSeconds(context.grace()),
            HostShutdown.LIMIT,
            context.log()::warn));
  }

  /**
   * @param jobs asks systemd what it is doing with this service now
   */
  GracefulShutdown(
      DaemonContext context,
      RunDirectory directory,
      ProblemRegistry problems,
      Runnable retireServices,
      Supplier<ServiceJob.Listing> jobs,
      HostShutdown shutdown) {
    this.jobs = jobs;
    this.shutdown = shutdown;
    this.context = context;
    this.directory = directory;
    this.service = context.kept().service();
    this.problems = problems;
    this.retireServices = retireServices;
  }

  /** Handles a signal that asks the daemon to end. */
  public synchronized void signalled(int number) {
    String signal = "signal " + number + ": ";
    if (isReplaced(jobs.get().job())) {
      context.log().info(signal + "exiting for a restart; all leases are kept");
      context.end().run();
    } else if (!begun) {
      begin("was told to end (signal " + number + ")");
    } else if (number == SIGINT) {
      context.log().warn(signal + "exiting at once after a second signal; leases in use are kept");
      context.end().run();
    }
  }

  /**
   * Ends the daemon as soon as nobody has leases.
   *
   * @param why the reason, as the end of a sentence about the daemon
   */
  private void begin(String why) {
    begun = true;
    context.tasks().start("end", () -> finish(why));
  }

  /**
   * Whether the daemon was told to end, in which case systemd does not start a new daemon by
   * itself.
   */
  public boolean hasBegun() {
    return begun;
  }

  private void finish(String why) {
    Problem ending =
        ProblemKind.DAEMON_ENDING
            .problem()
            .because(why)
            .with(Field.SINCE, context.clock().wallTime());
    String told = "";
    directory.allowTakeover().ifPresent(context.log()::warn);
    while (true) {
      boolean knowsHolders = context.recovery().isDecided();
      ResourceSnapshot resources = context.resources();
      Optional<String> users = users();
      if (users.isEmpty()) {
        Tasks.Task leaving = context.tasks().start("leave", this::leaveUnused);
        // A storage may hang, and systemd must not kill this daemon while a deadline is armed or a
        // write can land.
        while (!leaving.join(POLL_INTERVAL)) {
          if (context.watchdog().armed() > 0 || context.manager().leases().mayStillWrite()) {
            service.extend(TIMEOUT_EXTENSION);
          }
        }
        users = users().or(this::used);
      }
      if (users.isEmpty()) {
        context.log().info("exiting: the daemon " + why + ", and nobody has leases");
        break;
      }
      ServiceJob.Listing listing = jobs.get();
      ServiceJob job = listing.job();
      boolean isShutdown = job == ServiceJob.SHUTDOWN || job == ServiceJob.LAST_OF_SHUTDOWN;
      Problem problem = ending.with(Field.HOLDER, waitsFor(users.get())).noticeIf(isShutdown);
      problems.note("end", List.of(problem));
      if (!users.get().equals(told)) {
        told = users.get();
        context.log().warn(ProblemText.sentence(problem));
        service.status("keeps running for " + waitsFor(told));
      }
      if (job == ServiceJob.DELAYED_RESTART) {
        listing
            .delay()
            .ifPresent(cause -> service.status("postpones its restart, because " + cause));
      }
      if (isShutdown) {
        context.manager().outages().depart();
      }
      // The snapshot was taken before leaveUnused, so leaveUnused has run after the last release.
      long now = context.clock().bootNanos();
      boolean givesUp =
          shutdown.poll(job, resources, now) && (knowsHolders || shutdown.isOverdue(now));
      if (shutdown.isOverdue(now)
          && (!knowsHolders || context.manager().leases().mayStillWrite())
          && context.watchdog().protects()) {
        awaitReset();
      }
      if (givesUp || isReplaced(job)) {
        context.log().info("exiting; all leases are kept");
        break;
      }
      service.extend(TIMEOUT_EXTENSION);
      context.tasks().sleep(POLL_INTERVAL);
    }
    context.end().run();
  }

  /**
   * Has the watchdog reset a host whose shutdown cannot end its holders. The shutdown must not go
   * on, because at its end the driver may stop the timer, or systemd may prolong it ({@code
   * RebootWatchdogSec}).
   */
  private void awaitReset() {
    Duration timeout = Duration.ofSeconds(context.watchdog().fireTimeout());
    context
        .log()
        .error(
            "the watchdog resets this host in about %d s, because the shutdown cannot end all holders of leases, or their writes"
                .formatted(timeout.toSeconds()));
    Duration wait = timeout.plus(TIMEOUT_EXTENSION);
    service.extend(wait.plus(TIMEOUT_EXTENSION));
    context.watchdog().letFire();
    context.tasks().sleep(wait);
  }

  /** Leaves the lockspaces that nobody uses. */
  private void leaveUnused() {
    retireServices.run();
    Stream<LockspaceView> idle = context.lockspaces().stream().filter(space -> !space.used());
    context.tasks().runAll("leave", idle.<Runnable>map(space -> () -> leave(space)).toList());
  }

  private void leave(LockspaceView space) {
    try {
      context.manager().lockspaces().removeLockspace(space.spec(), true);
    } catch (LeaseException e) {
      // The lockspace is in use, or was left already.
    }
  }

  /**
   * Whether a successor waits, and this daemon can make way for it. systemd is asked again at the
   * end, because a stop or a shutdown may replace the restart while {@link #prepareExit} waits.
   */
  private boolean isReplaced(ServiceJob job) {
    return hasSuccessor(job) && !isMissing() && prepareExit() && hasSuccessor(jobs.get().job());
  }

  /** Whether a successor waits. None starts while the host shuts down. */
  private boolean hasSuccessor(ServiceJob job) {
    return job == ServiceJob.RESTART || (job == ServiceJob.STOP && directory.isWanted());
  }

  /**
   * Waits for the time to restart, and returns whether this process would be gone at once, so that
   * a successor can start.
   */
  private boolean prepareExit() {
    awaitTimeToRestart();
    service.extend(TIMEOUT_EXTENSION.multipliedBy(2));
    if (context.watchdog().lacksGuard()) {
      service.status("postpones its restart until a new guard feeds the watchdog");
      return false;
    }
    if (HangingThreads.exist(context.tasks())) {
      service.status("postpones its restart, because a storage does not answer; bring it back");
      return false;
    }
    return !mustOutlastOutage();
  }

  /** Whether a successor waits for the end of this daemon. The fast failover is then suspended. */
  public boolean isRestarting() {
    return isRestarting;
  }

  /**
   * Whether the leases in a lockspace are valid for long enough, so that the next daemon has time
   * to start.
   */
  public static boolean hasTimeToRestart(LockspaceView space) {
    return space.remaining().toSeconds() >= IO_TIMEOUTS_FOR_A_RESTART * space.ioTimeout();
  }

  /**
   * Waits until the short leases of a fast failover have been renewed for the usual time, unless
   * their renewals fail.
   */
  private void awaitTimeToRestart() {
    isRestarting = true;
    service.extend(TIMEOUT_EXTENSION);
    Predicate<LockspaceView> isShort =
        space ->
            space.validUntil().isPresent()
                && !space.dead()
                && space.lastResult().isEmpty()
                && !hasTimeToRestart(space);
    for (int i = 0; i < RESTART_POLLS && context.lockspaces().stream().anyMatch(isShort); i++) {
      context.tasks().sleep(POLL_INTERVAL);
    }
  }

  /**
   * Whether a restart has to wait for the end of an outage. While a read or write hangs on a SAN or
   * a cluster file system, this process could not exit, and no other daemon could start. This
   * host's promises to the other hosts would expire meanwhile, and the guests of all hosts would be
   * stopped.
   */
  private boolean mustOutlastOutage() {
    long now = context.clock().monotonicSeconds();
    var outages = context.manager().outages();
    return context.lockspaces().stream()
        .filter(space -> space.validUntil().isPresent() && !space.dead())
        .anyMatch(space ->
            hangs(space.lastResult(), space.lastSuccess(), space.lastAttempt(), now)
                || outages
                    .view(space.spec().name())
                    .filter(it -> reliesOnFarewell(it))
                    .isPresent());
  }

  /**
   * Whether the leases are being kept by a farewell, the last promise of a host that has shut down
   * (docs/internals/outage-design.md). The next daemon would not know of that promise.
   */
  static boolean reliesOnFarewell(OutageView view) {
    return view.isOverdue()
        && view.witnesses().stream()
            .anyMatch(it -> it.answer().equals(Optional.of(AnswerKind.FAREWELL)));
  }

  /**
   * Whether a renewal hangs. The renewal need not have missed its deadline yet, which is minutes
   * for a write. EAGAIN means that so many reads and writes hang that no further one is begun.
   *
   * @param now in seconds of CLOCK_MONOTONIC, like the other times
   */
  public static boolean hangs(
      Optional<ErrorCode> lastResult, long lastSuccess, long lastAttempt, long now) {
    boolean isSlow = lastAttempt > lastSuccess && now - lastAttempt >= SLOW_SECONDS;
    return isSlow
        || lastResult.filter(Set.of(ErrorCode.AIO_TIMEOUT, ErrorCode.EAGAIN)::contains).isPresent();
  }

  /**
   * Whether a lockspace's file is missing. The next daemon could not open it, and would stop the
   * guests that have leases in it.
   */
  private boolean isMissing() {
    return context.lockspaces().stream().anyMatch(LockspaceView::missing);
  }

  private String waitsFor(String users) {
    return users
        + ", whose leases nobody else would renew; it exits when they are released. "
        + (service.exists()
            ? "To keep it running: systemctl restart leasehold"
            : "To keep it running, start another daemon, which takes over")
        + "; else shut these guests down, or move them to another host";
  }

  /** Names the holders that have leases, or that have lost theirs and have not ended. */
  private Optional<String> users() {
    HolderNames holders = HolderNames.of(context.resources().holdersOf(_ -> true));
    if (!holders.isEmpty()) {
      return Optional.of(holders.describe());
    }
    return context.recovery().isDecided()
        ? Optional.empty()
        : Optional.of("guests of the previous daemon");
  }

  /**
   * Names the lockspaces that could not be left, because they are marked as used or have leases.
   */
  private Optional<String> used() {
    return context.lockspaces().stream()
        .filter(space -> space.state() == LockspaceState.JOINED)
        .map(space -> "lockspace " + space.spec().name())
        .reduce((some, next) -> some + ", " + next);
  }
}
