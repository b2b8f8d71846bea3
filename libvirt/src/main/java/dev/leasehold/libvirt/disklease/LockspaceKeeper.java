// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.engine.AutoHostId;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceOnDisk;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Predecessor;
import dev.leasehold.lease.Timing;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.libvirt.naming.DiskFacts;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Storage;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * Keeps the lockspace of a place joined: makes it if it is the first, joins it, and joins it again
 * whenever it was lost, for as long as it takes (docs/spec/libvirt-sanlock.md 8, rows 1, 5, 6). Who
 * needs it waits for it here. Thread-safe.
 */
final class LockspaceKeeper implements AutoCloseable {

  /** While joined, how often it is looked whether it still is; losses are told at once. */
  private static final Duration LOOK = Duration.ofSeconds(5);

  private static final Duration LONGEST_PAUSE = Duration.ofSeconds(5);

  /** Making the file is three steps of a minute at the most. */
  private static final Duration PROVIDE = Duration.ofMinutes(4);

  /** Storage that does not answer a look at a file for so long hangs. */
  private static final Duration LOOK_AT_FILE = Duration.ofSeconds(10);

  private static final Duration FIRST_PAUSE = Duration.ofMillis(250);
  private static final int RETIRE_TRIES = 20;

  private final LeaseManager manager;
  private final LeaseholdConfig config;
  private final Place place;
  private final Name name;
  private final LockspaceFile file;
  private final TimedCalls looks = new TimedCalls(LOOK_AT_FILE);
  private final TimedCalls files = new TimedCalls(PROVIDE);
  private final KnownDirectory directory;
  private final DirectoryChange change;
  private final Storage storage;
  private final Tasks tasks;
  private final Clock clock;
  private final Tasks.Signal changed;
  private final Tasks.Signal wanted;
  private final Log log;
  private final LeaseListener listener = new Listener();

  /** Used by the keeper's task alone. */
  private Optional<Cluster> remembered = Optional.empty();

  /** Why it could not be remembered last, likewise. */
  private Optional<String> unwritten = Optional.empty();

  /** How many attempts have failed, and why the last one did. */
  private long failures;

  private Optional<Obstacle> obstacle = Optional.empty();
  private Instant begun;
  private boolean refused;
  private volatile boolean closed;
  private volatile boolean retired;
  private volatile boolean wasMember;
  private volatile boolean beingRemoved;

  /** Of a further place, as {@link DiskFacts#storage} has it, once its lockspace was found. */
  private volatile Optional<String> lyingOn = Optional.empty();

  /** What is remembered of the lockspace. */
  private record Cluster(LockspaceIdentity identity, List<String> hosts) {}

  LockspaceKeeper(
      LeaseManager manager, DiskLeases.World world, LeaseholdConfig config, Place place, Log log) {
    this.manager = manager;
    this.config = config;
    this.place = place;
    this.name = Name.of(place.lockspace());
    this.file = new LockspaceFile(config, place, world.storage());
    this.directory =
        new KnownDirectory(PlaceList.stateOf(place, world.stateDirectory()), place.path());
    this.storage = world.storage();
    this.tasks = world.tasks();
    this.clock = world.clock();
    this.change =
        new DirectoryChange(
            world.storage(),
            timing(),
            clock,
            duration -> {
              tasks.sleep(duration);
              return !closed;
            });
    this.changed = tasks.newSignal();
    this.wanted = tasks.newSignal();
    this.begun = clock.wallTime();
    this.log = log;
  }

  /**
   * Begins to join; returns at once.
   *
   * @param admission the last condition of each join
   */
  void start(TimedCalls.Work admission) {
    manager.addListener(listener);
    tasks.start("libvirt lockspace", () -> run(admission));
  }

  private void run(TimedCalls.Work admission) {
    Duration pause = FIRST_PAUSE;
    wasMember = !place.isFirst() && directory.hostId().isPresent();
    while (!closed) {
      long seen = wanted.version();
      Optional<LockspaceView> joined = joined();
      if (retired || joined.isPresent()) {
        joined.ifPresent(this::tend);
        pause = FIRST_PAUSE;
        wanted.await(seen, LOOK);
        continue;
      }
      try {
        if (join(admission)) {
          succeeded();
        } else {
          tasks.sleep(FIRST_PAUSE);
        }
        continue;
      } catch (LeaseFailure e) {
        failed(new Obstacle(e.words(), e.kind() == LeaseFailure.Kind.HANGS));
      } catch (RuntimeException e) {
        // A fault of ours must not keep this host out until somebody restarts the daemon.
        String words = " cannot be joined: internal error " + e;
        failed(new Obstacle("the lockspace " + place.lockspacePath() + words, false));
      }
      wanted.await(seen, pause);
      pause = Duration.ofMillis(Math.min(2 * pause.toMillis(), LONGEST_PAUSE.toMillis()));
    }
  }

  /**
   * One attempt.
   *
   * @return false if somebody else's join or leave, through another door, is not over yet
   */
  private boolean join(TimedCalls.Work admission) throws LeaseFailure {
    Optional<LockspaceView> known = known();
    if (known.isPresent() && !known.get().spec().path().equals(place.lockspacePath())) {
      if (known.get().state() == LockspaceState.REMOVING) {
        throw LeaseFailure.unavailable(
            ("this host is still leaving %s: what it wrote there may still arrive; if that storage"
                    + " is gone for good, unmount it (umount -f), or restart this host")
                .formatted(known.get().spec().path()));
      }
      if (leave().isEmpty()) {
        return false; // the next round joins the other one
      }
      throw LeaseFailure.unavailable(
          ("lockspace %s is joined at %s, the configuration has it at %s: this host changes over"
                  + " when all guests that have leases there have ended; start them on no host"
                  + " that has changed over before, since it does not see these leases")
              .formatted(name, known.get().spec().path(), place.lockspacePath()));
    }
    if (known.isPresent()) {
      return awaitOther(known.get());
    }
    if (place.isFirst()) {
      provide();
    } else {
      find();
    }
    admission.run();
    overcome();
    Optional<KnownDirectory> former = directory.former();
    try {
      LockspaceView view = add();
      unwritten = rememberMember(view);
      former.ifPresent(last -> changedOver(last, view.identity()));
      if (place.isFirst() && view.identity().isEmpty()) {
        identify();
      }
      return true;
    } catch (LeaseException e) {
      return switch (e.code()) {
        // Somebody was faster, through another door: the next round sees it.
        case EEXIST, EINPROGRESS, EAGAIN -> false;
        default -> throw refused(e);
      };
    }
  }

  private void changedOver(KnownDirectory former, Optional<LockspaceIdentity> now) {
    try {
      looks.run(former.path(), () -> former.leaveFor(directory, now, storage));
    } catch (LeaseFailure e) {
      log.warn("hosts that come back to " + former.path() + " are not told: " + e.words());
    }
  }

  /** Whether the storage answers is known soon; making the file may rightly take long. */
  private void provide() throws LeaseFailure {
    file.requireAnswer();
    boolean isThere =
        looks.get(
            "the lockspace " + place.lockspacePath(),
            () -> {
              directory.requireShared();
              boolean ready = file.isReady();
              if (ready) {
                directory.requireSame(identity());
              } else {
                directory.requireNew();
              }
              return ready;
            });
    if (!isThere) {
      files.run(place.lockspacePath(), file::make);
    }
    change.require(directory); // last: what is wrong with the new one is said first
    looks.run(place.path(), () -> directory.requireNotLeft(storage));
  }

  /** A further place is made by who adds it, and is known by its name. */
  private void find() throws LeaseFailure {
    file.requireAnswer();
    requireOpen();
    looks.run(
        "the lockspace " + place.lockspacePath(),
        () -> {
          boolean _ = file.isReady();
          directory.requireSame(identity());
          lyingOn = new DiskFacts().storage(place.path());
        });
  }

  /**
   * Checks that a further place is there, and is not being removed. Who removes it changes its
   * identity first, and then waits for all members: so a member that finds it open is waited for.
   */
  private void requireOpen() throws LeaseFailure {
    Optional<LockspaceIdentity> found;
    try {
      found = read().identity();
    } catch (LeaseException e) {
      if (e.code() == ErrorCode.AIO_TIMEOUT) {
        throw refused(e);
      }
      throw LeaseFailure.unavailable(
          ("the cluster's lockspace is not found in %s: %s. Mount the right storage there; if it is"
                  + " gone for good: leasehold places remove --gone %s")
              .formatted(place.path(), e.detail(), ShellWord.of(place.path())));
    }
    beingRemoved = found.filter(this::isOpen).isEmpty();
    if (beingRemoved) {
      throw LeaseFailure.unavailable(
          "%s is being removed or moved; to finish that: leasehold places remove %s; to keep it: leasehold places add %<s"
              .formatted(place.path(), ShellWord.of(place.path())));
    }
  }

  private boolean isOpen(LockspaceIdentity identity) {
    return place.isFirst() || place.equals(Place.further(place.path(), identity.id()));
  }

  /**
   * Checks that its path still leads to the lockspace that is joined.
   *
   * @return its sizes
   */
  Geometry requireInPlace() throws LeaseFailure {
    Optional<LockspaceIdentity> there = identity();
    return joined()
        .filter(view -> !view.missing())
        .filter(view -> view.identity().isEmpty() || view.identity().equals(there))
        .flatMap(LockspaceView::geometry)
        .orElseThrow(
            () ->
                LeaseFailure.unavailable(
                    "the lockspace that this host has joined is not in %s any more; mount the right storage"
                        .formatted(place.path())));
  }

  private LockspaceOnDisk read() throws LeaseException {
    return manager.lockspaces().readLockspace(place.lockspacePath(), 0, 0, Optional.of(name));
  }

  /** That of the lockspace that is there. */
  Optional<LockspaceIdentity> identity() throws LeaseFailure {
    try {
      return read().identity();
    } catch (LeaseException e) {
      throw refused(e);
    }
  }

  /** One that sanlock made has none. The next renewal shows which it has now. */
  private void identify() {
    try {
      manager.lockspaces().identify(name);
    } catch (LeaseException e) {
      log.info(place.lockspacePath() + " has no identity yet: " + e.getMessage());
    }
  }

  /**
   * While it is joined: which lockspace it is, is remembered, as a member reads it at its renewals:
   * its own record is in the same file. One whose file is gone is left when nobody uses it any
   * more: then it is looked for anew, its storage can be unmounted, and what is wrong can be said.
   */
  private void tend(LockspaceView view) {
    beingRemoved = !view.identity().map(this::isOpen).orElse(true);
    if (view.missing() || beingRemoved) {
      Optional<LeaseException> _ = leave();
      return;
    }
    wasMember = true;
    try {
      if (!place.isFirst() && lyingOn.isEmpty()) { // it went on from the daemon before this one
        lyingOn = looks.get(place.path(), () -> new DiskFacts().storage(place.path()));
      }
      List<String> hosts =
          HostNames.ofHosts(
              manager.lockspaces().hostStatus(name).stream().map(HostView::ownerName));
      Optional<Cluster> found = view.identity().map(identity -> new Cluster(identity, hosts));
      if (found.isPresent() && (!found.equals(remembered) || unwritten.isPresent())) {
        Optional<String> fault =
            looks.get(
                place.path(),
                () ->
                    rememberMember(view)
                        .or(() -> directory.rememberIdentity(found.get().identity(), hosts)));
        fault
            .filter(_ -> !fault.equals(unwritten))
            .ifPresent(
                why ->
                    log.warn(
                        ("%s; without it this host does not notice if another directory is at %s"
                                + " after its next boot")
                            .formatted(why, place.path())));
        unwritten = fault;
        if (remembered.isEmpty()) {
          looks
              .get(place.path(), directory::withoutSharingBit)
              .ifPresent(words -> log.info(words + "; " + KnownDirectory.SET_SHARING_BIT));
        }
        remembered = found;
      }
    } catch (LeaseException | LeaseFailure e) {
      // It is being left, or its storage hangs: later.
    }
  }

  private Optional<String> rememberMember(LockspaceView view) {
    return directory.rememberMember(
        view.spec().hostId(),
        view.generation(),
        manager.config().hostName(),
        manager.state().bootId());
  }

  /**
   * The lockspace is there: what kept this host out before is over, and joining takes its time. But
   * who was refused by the lockspace itself will be so again.
   */
  private synchronized void overcome() {
    if (obstacle.isPresent() && !refused) {
      obstacle = Optional.empty();
      begun = clock.wallTime();
    }
  }

  private LockspaceView add() throws LeaseException {
    JoinOptions usual = JoinOptions.DEFAULT.withIoTimeout(config.ioTimeout());
    JoinOptions options = predecessor().map(usual::withPredecessor).orElse(usual);
    if (config.hostId().isPresent()) {
      LockspaceSpec spec =
          LockspaceSpec.of(place.lockspace(), config.hostId().getAsInt(), place.lockspacePath());
      return manager.lockspaces().addLockspace(spec, options);
    }
    AutoHostId choice = AutoHostId.ANY.preferring(directory.hostId());
    return manager.lockspaces().addLockspace(name, place.lockspacePath(), 0, choice, options);
  }

  /**
   * What this machine was before its last boot. Not known of a virtual machine: one that was
   * started again elsewhere may still run where it was, silent but alive.
   */
  private Optional<Predecessor> predecessor() {
    return clock.mayStandStill()
        ? Optional.empty()
        : directory.predecessor(manager.state().bootId());
  }

  private synchronized LeaseFailure refused(LeaseException e) {
    refused = true;
    return Refusals.unavailable("the lockspace " + place.lockspacePath() + " cannot be joined", e);
  }

  /** Joined, or being joined or left, by a client of the sanlock socket. */
  private boolean awaitOther(LockspaceView view) throws LeaseFailure {
    try {
      manager.lockspaces().awaitLockspace(view.spec().withHostId(0), Duration.ofSeconds(1));
    } catch (LeaseException e) {
      return false;
    }
    if (isJoined()) {
      return true;
    }
    boolean hangs = view.lastResult().filter(ErrorCode.AIO_TIMEOUT::equals).isPresent();
    throw new LeaseFailure(
        hangs ? LeaseFailure.Kind.HANGS : LeaseFailure.Kind.UNAVAILABLE,
        "this host has lost its lease in "
            + place.lockspacePath()
            + "; it is joined again as soon as every guest that held leases there is gone");
  }

  private Optional<LockspaceView> known() {
    return manager.lockspaces().all().stream()
        .filter(view -> view.spec().name().sameName(name))
        .findFirst();
  }

  /** Joined at the right place, and good. */
  private Optional<LockspaceView> joined() {
    return manager
        .lockspaces()
        .find(name)
        .filter(view -> !view.dead() && view.spec().path().equals(place.lockspacePath()));
  }

  boolean isJoined() {
    return joined().isPresent();
  }

  Place place() {
    return place;
  }

  Optional<String> storage() {
    return lyingOn;
  }

  /** Whether this host has joined this further place before, and nobody is removing it. */
  boolean isMissed() {
    return wasMember && !beingRemoved;
  }

  /** Whether it is joined, and its storage has answered the last renewal. */
  boolean isWell() {
    return joined().filter(view -> !view.missing() && view.lastResult().isEmpty()).isPresent();
  }

  /** Whether it is known that nothing can be had there now; not so while it is being joined. */
  boolean isAway() {
    return isJoined() ? !isWell() : isLost() || obstacle().isPresent();
  }

  /** Whether this host is out of it by now. */
  boolean leaveIfUnused() {
    return leave().isEmpty();
  }

  /** Begins to leave, and to kill whoever has leases; false if that is under way already. */
  boolean abandon() {
    Optional<LockspaceView> view = joined().filter(_ -> hasHolders());
    try {
      if (view.isPresent()) {
        manager.lockspaces().startRemoveLockspace(view.get().spec(), false);
      }
      return view.isPresent();
    } catch (LeaseException e) {
      return false;
    }
  }

  boolean isLost() {
    return manager.lockspaces().find(name).filter(LockspaceView::dead).isPresent();
  }

  private void failed(Obstacle what) {
    boolean news;
    synchronized (this) {
      news = !obstacle.equals(Optional.of(what));
      obstacle = Optional.of(what);
      refused &= !what.hangs();
      failures++;
    }
    changed.raise();
    // That its leases are lost was told already; it joins when the guests that had them are gone.
    if (news && beingRemoved) {
      log.info(what.words()); // somebody wants it so: no alarm
    } else if (news && !closed && !isLost()) {
      log.cannotJoin(name, what.words());
    }
  }

  /** What keeps this host out, if it has not joined and an attempt has failed. */
  synchronized Optional<Obstacle> obstacle() {
    return isJoined() ? Optional.empty() : obstacle;
  }

  /** When it will have joined at the latest, if it is joining and nothing has failed. */
  synchronized Optional<Instant> joinedBy() {
    return isJoined() || retired || obstacle.isPresent()
        ? Optional.empty()
        : Optional.of(begun.plus(limit(known().map(LockspaceView::ioTimeout).orElse(0))));
  }

  /**
   * The longest that a join rightly takes: a host id whose last user is gone, and our own rounds.
   *
   * @param before the io timeout of that user; 0 for what is usual here
   */
  private Duration limit(int before) {
    Timing timing = timing();
    return timing
        .hostDead(before)
        .plus(timing.deltaShortDelay(before))
        .plus(timing.renewal())
        .plusSeconds(10);
  }

  private void succeeded() {
    synchronized (this) {
      obstacle = Optional.empty();
      refused = false;
    }
    changed.raise();
  }

  /**
   * Returns when the lockspace is joined. While it is being joined this waits for as long as that
   * may rightly take; if an attempt that began after the call fails, it says why.
   */
  void await() throws LeaseFailure {
    awaitJoin();
    if (!place.isFirst()) {
      requireOpen();
    }
  }

  private void awaitJoin() throws LeaseFailure {
    if (isJoined()) {
      return;
    }
    // Something else may keep a daemon running that was asked to end: then it serves on.
    retired = false;
    long failuresBefore = failures();
    // One attempt may be half way through already: its failure is news enough.
    wanted.raise();
    Duration limit = limit(0);
    long end = System.nanoTime() + limit.toNanos();
    while (true) {
      long seen = changed.version();
      if (isJoined()) {
        return;
      }
      if (closed) {
        throw LeaseFailure.unavailable("the lock daemon is ending; try again when it runs");
      }
      Optional<String> failure = failureSince(failuresBefore);
      if (failure.isPresent()) {
        throw LeaseFailure.unavailable(failure.get());
      }
      Duration left = Duration.ofNanos(end - System.nanoTime());
      if (left.isNegative() || left.isZero()) {
        throw LeaseFailure.unavailable(
            ("the lockspace %s is still being joined after %s s (a host id that was not given back"
                    + " is waited for); try again later")
                .formatted(place.lockspacePath(), limit.toSeconds()));
      }
      changed.await(seen, left.compareTo(LOOK) < 0 ? left : LOOK);
    }
  }

  private Timing timing() {
    return new Timing(config.ioTimeout(), config.watchdogFireTimeout());
  }

  private synchronized void beginAnew() {
    begun = clock.wallTime();
    refused = false;
  }

  private synchronized long failures() {
    return failures;
  }

  private synchronized Optional<String> failureSince(long before) {
    return failures > before ? obstacle.map(Obstacle::words) : Optional.empty();
  }

  /**
   * Leaves the lockspace if nobody uses it, because the daemon is asked to end.
   *
   * @return whether it is left, or was not joined
   */
  boolean retire() {
    retired = true;
    Optional<LeaseException> refusal = leave();
    for (int i = 0; i < RETIRE_TRIES && refusal.isPresent() && !hasHolders(); i++) {
      // A guest has just ended: its leases are on their way.
      tasks.sleep(FIRST_PAUSE);
      refusal = leave();
    }
    if (refusal.isEmpty()) {
      return true;
    }
    log.info("the lockspace " + place.lockspacePath() + " is kept: " + refusal.get().detail());
    retired = false;
    wanted.raise();
    return false;
  }

  private Optional<LeaseException> leave() {
    Optional<LockspaceView> view = known();
    if (view.isEmpty()) {
      return Optional.empty();
    }
    try {
      manager.lockspaces().removeLockspace(view.get().spec(), true);
      return Optional.empty();
    } catch (LeaseException e) {
      return e.code() == ErrorCode.ENOENT ? Optional.empty() : Optional.of(e);
    }
  }

  private boolean hasHolders() {
    return manager.state().resources().leases().stream()
        .anyMatch(
            lease -> lease.where().id().lockspace().sameName(name) && !lease.holders().isEmpty());
  }

  @Override
  public void close() {
    closed = true;
    manager.removeListener(listener);
    wanted.raise();
    changed.raise();
  }

  /** Reacts at once where the loop would only look later. */
  private final class Listener implements LeaseListener {
    /** Should the host end before it has joined, its record is known at the next boot, too. */
    @Override
    public void joining(LockspaceSpec lockspace, Member member) {
      if (lockspace.path().equals(place.lockspacePath())) {
        Optional<String> _ =
            directory.rememberMember(
                member.hostId(), member.generation(), manager.config().hostName(), "");
      }
    }

    /** Through whichever door: it is not about to join any more, and guests may have leases. */
    @Override
    public void joined(LockspaceView lockspace) {
      if (lockspace.spec().path().equals(place.lockspacePath())) {
        Optional<String> _ = rememberMember(lockspace);
      }
    }

    @Override
    public void lost(Name lockspace, LossReason reason, String words) {
      if (lockspace.sameName(name)) {
        beginAnew();
        wanted.raise();
      }
    }

    @Override
    public void gone(Name lockspace) {
      if (lockspace.sameName(name)) {
        wanted.raise();
      }
    }
  }
}
