// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import static java.nio.file.StandardWatchEventKinds.ENTRY_CREATE;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.libvirt.leases.DiskLeases.LeaseProblem;
import dev.leasehold.linux.Threads;
import dev.leasehold.ondisk.LastWriter;
import java.io.IOException;
import java.nio.file.Path;
import java.nio.file.WatchEvent;
import java.nio.file.WatchKey;
import java.nio.file.WatchService;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Reconciles the leases of each guest whenever libvirt writes the guest's status file, and
 * repeatedly while a lease is missing. It ends a process that is provably stale, and reports what
 * cannot be repaired. Each guest has a task of its own, so storage that hangs holds up only the
 * guests that use it. Thread-safe.
 */
final class GuestFollower implements AutoCloseable {
  /** How often a status file is polled while the kernel does not notify of changes. */
  private static final Duration POLL = Duration.ofSeconds(2);

  /** How often a status file is polled although the kernel notifies of changes. */
  private static final Duration POLL_WHILE_WATCHING = Duration.ofSeconds(10);

  private static final Duration FIRST_RETRY_DELAY = Duration.ofMillis(20);

  /**
   * The pause in libvirt's calls after which a comparison begins; it begins anyway after {@link
   * #BURST} such waits. libvirt makes one call for each disk, a millisecond apart, and the guest
   * waits for the last of them.
   */
  private static final Duration QUIET = Duration.ofMillis(10);

  private static final int BURST = 100;

  /**
   * How long a lease may be missing before that is reported. It may be in use for a moment, such as
   * at the end of a migration.
   */
  private static final Duration ALARM = Duration.ofSeconds(3);

  /** How long to wait after an attempt to resume or end a guest, before the next attempt. */
  private static final Duration CALL_RETRY = Duration.ofSeconds(10);

  private final DiskLeases.World world;
  private final Log log;
  private final Map<GuestHolder, Follow> followed = new ConcurrentHashMap<>();
  private volatile Optional<DiskLeases.Resumer> resumer = Optional.empty();
  private volatile Optional<DiskLeases.CopyEnder> ender = Optional.empty();
  private volatile boolean isWatching;
  private volatile boolean closed;

  GuestFollower(DiskLeases.World world, Log log) {
    this.world = world;
    this.log = log;
  }

  void resumeBy(DiskLeases.Resumer libvirt) {
    resumer = Optional.of(libvirt);
  }

  void endCopiesBy(DiskLeases.CopyEnder libvirt) {
    ender = Optional.of(libvirt);
  }

  /** Begins to watch the directory of status files; returns at once. */
  void start() {
    Threads.start("leasehold-status-files", this::watch);
  }

  private void watch() {
    while (!closed) {
      try (WatchService watcher = world.guests().getFileSystem().newWatchService()) {
        // libvirt replaces a status file by a rename, which shows as a new entry.
        WatchKey key = world.guests().register(watcher, ENTRY_CREATE);
        isWatching = true;
        while (!closed && key.isValid()) {
          if (watcher.poll(POLL.toMillis(), TimeUnit.MILLISECONDS) != null) {
            key.pollEvents().forEach(this::notice);
            key.reset();
          }
        }
        isWatching = false;
      } catch (IOException e) {
        isWatching = false;
        world.tasks().sleep(POLL); // libvirt has not made the directory yet
      } catch (InterruptedException e) {
        return;
      }
    }
  }

  private void notice(WatchEvent<?> event) {
    if (event.context() instanceof Path file) {
      Optional<String> name = LibvirtFiles.nameOf(file);
      followed.keySet().stream()
          .filter(holder -> name.filter(holder.guest().name()::equals).isPresent())
          .forEach(this::wake);
    } else {
      followed.keySet().forEach(this::wake); // The kernel has dropped notifications.
    }
  }

  /** Follows a guest until its process ends. */
  void follow(GuestHolder holder) {
    Follow follow = new Follow(holder);
    followed.put(holder, follow);
    world.tasks().start("leases of " + holder.guest(), follow::run);
  }

  /** Wakes a guest's task, so that its leases are reconciled now. */
  void wake(GuestHolder holder) {
    Optional.ofNullable(followed.get(holder)).ifPresent(follow -> follow.changed.raise());
  }

  /** The current problems with the leases of live guests. */
  List<LeaseProblem> problems() {
    return followed.values().stream()
        .flatMap(follow -> follow.problems().filter(_ -> follow.holder.alive()))
        .toList();
  }

  /** The live guests that are in an {@link UnwantedPause}. */
  Set<Guest> leftPaused() {
    return followed.values().stream()
        .filter(follow -> follow.whyPaused.isPresent() && follow.holder.alive())
        .map(follow -> follow.holder.guest())
        .collect(Collectors.toSet());
  }

  @Override
  public void close() {
    closed = true;
    followed.keySet().forEach(this::wake);
  }

  /** The task of one guest. */
  private final class Follow {
    private final GuestHolder holder;
    private final Tasks.Signal changed = world.tasks().newSignal();
    private volatile Optional<LeaseProblem> problem = Optional.empty();
    private Optional<Long> failingSince = Optional.empty();
    private Optional<Long> calledAt = Optional.empty();

    /** Whether the first attempt to end a stale process is under way, which needs no alarm. */
    private volatile boolean isEnding;

    /** Whether libvirt has been asked to end the process. */
    private boolean isStale;

    /** Why the guest still does not run; empty unless libvirt has left it paused. */
    private volatile Optional<String> whyPaused = Optional.empty();

    Follow(GuestHolder holder) {
      this.holder = holder;
    }

    void run() {
      try {
        Duration retry = FIRST_RETRY_DELAY;
        // awaitQuiet() may consume the wake-up from close(), so "closed" is read after it.
        for (long seen = awaitQuiet(); !closed && holder.alive(); seen = awaitQuiet()) {
          Optional<Instant> written = holder.statusWritten();
          if (reconcile()) {
            retry = FIRST_RETRY_DELAY;
            awaitChange(seen, written);
          } else if (changed.await(seen, retry)) {
            retry = FIRST_RETRY_DELAY;
          } else if (retry.multipliedBy(2).compareTo(POLL) < 0) {
            retry = retry.multipliedBy(2);
          }
        }
      } finally {
        followed.remove(holder);
      }
    }

    /** Waits for a pause in libvirt's calls, and returns the version of the signal at that time. */
    private long awaitQuiet() {
      for (int i = 0; i < BURST; i++) {
        if (!changed.await(changed.version(), QUIET) && !holder.isBusy()) {
          break;
        }
      }
      return changed.version();
    }

    private void awaitChange(long seen, Optional<Instant> written) {
      while (!changed.await(seen, untilNextPoll())
          && holder.alive()
          && holder.statusWritten().equals(written)) {
        // The status file is unchanged, so keep waiting.
      }
    }

    /** The tasks of all guests poll at the same moment, so that the daemon wakes only once. */
    private Duration untilNextPoll() {
      Duration poll = isWatching ? POLL_WHILE_WATCHING : POLL;
      return poll.minusNanos(Math.floorMod(world.clock().bootNanos(), poll.toNanos()));
    }

    /**
     * Reconciles the guest's leases, and returns whether there is nothing to do until the status
     * file changes.
     */
    private boolean reconcile() {
      try {
        // The pause is reported first, because the comparison may hang on storage.
        whyPaused =
            isStale || holder.isLeftPaused()
                ? whyPaused.or(() -> Optional.of("the daemon is checking its leases"))
                : Optional.empty();
        GuestHolder.Outcome outcome = holder.reconcile();
        if (holder.alive() && endIfStale()) {
          return false;
        }
        if (holder.alive()) {
          report(outcome);
        }
        if (whyPaused.isPresent() && holder.alive()) {
          resumeIfSafe(outcome);
        }
        return outcome.isSettled() && whyPaused.isEmpty();
      } catch (RuntimeException e) {
        log.log(System.Logger.Level.ERROR, holder.guest() + ": internal error, tried again: " + e);
        return false;
      }
    }

    /** Ends the process if its guest has run in another one, and returns whether that is so. */
    private boolean endIfStale() {
      Optional<LastWriter> successor;
      try {
        successor = holder.successor();
      } catch (LeaseFailure e) {
        return false; // The comparison reports this failure.
      }
      if (successor.isEmpty() || ender.isEmpty()) {
        return false;
      }
      if (!mayCallLibvirt()) {
        return true;
      }
      String proof = "it was continued by " + DiskHistory.describe(successor.get());
      isEnding = !isStale;
      isStale = true;
      try {
        ender.orElseThrow().end(holder.guest(), holder.process()::signal);
        log.warn("the stale copy of %s was ended, because %s".formatted(holder.guest(), proof));
      } catch (LeaseFailure e) {
        problem = Optional.empty();
        whyPaused =
            Optional.of(
                "this copy is stale, because %s. The daemon keeps trying to end it: %s. %s"
                    .formatted(proof, e.message(), OldCopy.lastResort(holder.guest())));
      } finally {
        isEnding = false;
      }
      return true;
    }

    /** Whether the last attempt to resume or end the guest is long enough ago; notes a new one. */
    private boolean mayCallLibvirt() {
      long now = world.clock().bootNanos();
      if (calledAt.filter(at -> now - at < CALL_RETRY.toNanos()).isPresent()) {
        return false;
      }
      calledAt = Optional.of(now);
      return true;
    }

    private void resumeIfSafe(GuestHolder.Outcome outcome) {
      if (!outcome.failures().isEmpty()) {
        whyPaused = Optional.of(outcome.failures().getFirst().message());
        return;
      }
      try {
        holder.requireResumable();
        if (resumer.isPresent() && mayCallLibvirt()) {
          resumer.orElseThrow().resume(holder.guest());
          log.warn(holder.guest() + " was paused for lack of its leases, and has been resumed");
        }
      } catch (LeaseFailure e) {
        whyPaused = Optional.of(e.message());
      }
    }

    private void report(GuestHolder.Outcome outcome) {
      Guest guest = holder.guest();
      if (outcome.failures().isEmpty()) {
        if (outcome.runs() && !outcome.late().isEmpty()) {
          String disks =
              outcome.late().stream().map(Wanted::described).collect(Collectors.joining(", "));
          log.acquiredLate(
              guest, guest + " ran without the lease of " + disks + ", and has it now");
        }
        failingSince = Optional.empty();
        problem = Optional.empty();
        return;
      }
      long now = world.clock().bootNanos();
      failingSince = failingSince.or(() -> Optional.of(now));
      if (now - failingSince.orElse(now) >= ALARM.toNanos()) {
        reportFailure(outcome);
      }
    }

    private void reportFailure(GuestHolder.Outcome outcome) {
      Guest guest = holder.guest();
      Optional<LeaseFailure> busy =
          outcome.failures().stream().filter(it -> it.kind() == LeaseFailure.Kind.BUSY).findFirst();
      boolean isSplitBrain = busy.isPresent() && outcome.runs();
      String why = busy.orElse(outcome.failures().getFirst()).message();
      LeaseProblem found =
          new LeaseProblem(
              isSplitBrain ? LeaseProblem.Kind.SPLIT_BRAIN : LeaseProblem.Kind.LACKS_LEASE,
              guest,
              why,
              busy.isPresent() || outcome.runs());
      boolean isNews =
          problem
              .filter(known -> known.kind() == found.kind() && known.cause().equals(why))
              .isEmpty();
      problem = Optional.of(found);
      if (isNews && isSplitBrain) {
        log.splitBrain(guest, why);
      } else if (isNews) {
        log.warn("guest %s lacks a lease: %s".formatted(guest.name(), why));
      }
    }

    Stream<LeaseProblem> problems() {
      if (isEnding) {
        return Stream.empty();
      }
      return Stream.of(
              problem, holder.limitation().map(this::limited), whyPaused.map(this::notResumed))
          .flatMap(Optional::stream);
    }

    private LeaseProblem notResumed(String why) {
      return new LeaseProblem(
          LeaseProblem.Kind.NOT_RESUMED,
          holder.guest(),
          "libvirt has not resumed it after a migration, snapshot, save or dump; " + why,
          true);
    }

    private LeaseProblem limited(String why) {
      // Without a status file, the guest may have network disks that got no lease.
      boolean isUrgent = why.equals(GuestNeeds.NO_STATUS);
      return new LeaseProblem(LeaseProblem.Kind.LIMITED, holder.guest(), why, isUrgent);
    }
  }
}
