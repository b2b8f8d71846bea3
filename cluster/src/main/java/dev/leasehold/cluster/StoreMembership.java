// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.host.BoundedCalls;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.engine.AutoHostId;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.Lockspaces;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.OwnerWait;
import dev.leasehold.lease.Predecessor;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * This host's membership of the lease store. It joins the store's lockspace, and joins it again
 * whenever the delta lease was lost, for as long as that takes (docs/spec/libvirt-sanlock.md 8,
 * rows 1, 5 and 6). A caller that needs a lease in the store waits for the join here.
 *
 * <p>The state of a membership is a {@link Phase}, which {@link #advance} changes. Thread-safe.
 */
final class StoreMembership implements AutoCloseable {
  /** The most departed hosts that are checked for the mark of {@link RetiredHosts}. */
  private static final int MAX_RETIRED = 64;

  /** How often a member checks its membership. A loss is noticed at once. */
  private static final Duration MAINTENANCE = Duration.ofSeconds(5);

  /**
   * The pause between two polls of a store grows by its usual length for each further group of this
   * many members, because a poll reads every member's record.
   */
  private static final int MEMBERS_PER_PAUSE = 250;

  private static final Duration FIRST_PAUSE = Duration.ofMillis(250);
  private static final int RETIRE_TRIES = 20;

  private static final String LONG_WAIT =
      ". Its former owner may keep its guests through a storage outage; if that host is off, run"
          + " \"leasehold fenced\" with its host id";

  /** The phase of this host's membership. */
  enum Phase {
    /** The host is joining, and no attempt has failed yet. */
    JOINING,
    /**
     * The last attempt has failed before the lockspace was asked for a host id, or the storage has
     * not answered in time.
     */
    BLOCKED,
    /**
     * The last attempt has failed in the join itself, for example because the host id is in use.
     * The next attempt will probably fail too.
     */
    REFUSED,
    /** The host has joined. */
    MEMBER,
    /** The daemon is asked to end, and joins again only if a guest needs the store. */
    RETIRED,
    /** The daemon is ending. */
    ENDED
  }

  /**
   * The state of the membership.
   *
   * @param since when the present join began
   * @param obstacle why the last attempt has failed
   * @param failures how many attempts have failed since the daemon started
   */
  private record State(Phase phase, Instant since, Optional<Problem> obstacle, long failures) {}

  /** The conditions of a join. */
  @FunctionalInterface
  interface Admission {
    /**
     * Checks that the store may be joined, and creates its lockspace if that is due.
     *
     * @return what is to be done once the store is joined
     */
    Consumer<LockspaceView> admit() throws LeaseFailure;
  }

  private final ClusterServices services;
  private final Lockspaces lockspaces;
  private final LeaseStore store;
  private final Name name;
  private final KnownStore known;
  private final LastSeenKeeper lastSeen;
  private final HostRegistry registry;
  private final StoreOutagePort outages;
  private final BoundedCalls calls;
  private final AtomicReference<State> state;
  private final Tasks.Signal changed;
  private final Tasks.Signal wanted;
  private final LeaseListener listener = new Listener();

  /**
   * What was last written to this host's {@link KnownStore}. Only the membership's own task uses
   * it.
   */
  private Optional<Remembered> remembered = Optional.empty();

  /** The retired hosts, which are left out of the host names that {@link KnownStore} remembers. */
  private List<Member> retired = List.of();

  private long retiredDueAt = Long.MIN_VALUE;

  /**
   * When a join last wrote this host's delta lease. That write follows any wait for a former owner.
   */
  private volatile Instant claimedAt = Instant.EPOCH;

  /**
   * @param fault why the memory could not be written
   */
  private record Remembered(
      LockspaceIdentity identity, List<String> hosts, Optional<String> fault) {}

  StoreMembership(ClusterServices services, LeaseStore store, HostRegistry registry) {
    this.services = services;
    this.lockspaces = services.lockspaces();
    this.store = store;
    this.name = StoreAddress.LOCKSPACE;
    this.known = new KnownStore(services.host(), store);
    this.lastSeen = new LastSeenKeeper(services, store.path());
    this.registry = registry;
    this.outages = new StoreOutagePort(services, store);
    this.calls = services.host().calls(ClusterServices.CALL, ClusterServices.MAX_CALLS);
    this.state =
        new AtomicReference<>(
            new State(Phase.JOINING, services.clock().wallTime(), Optional.empty(), 0));
    this.changed = services.tasks().newSignal();
    this.wanted = services.tasks().newSignal();
  }

  /** Begins to join, and returns at once. */
  void start(Admission admission) {
    lockspaces.waitBy(name, lockspacePath(), registry);
    outages.start();
    services.manager().addListener(listener);
    services.tasks().start("membership of " + store.path(), () -> run(admission));
    services.tasks().start("host records in " + store.path(), this::keepRecords);
  }

  // ---- the life of a membership ----

  private void run(Admission admission) {
    Duration pause = FIRST_PAUSE;
    while (phase() != Phase.ENDED) {
      long seen = wanted.version();
      long failures = state().failures();
      advance(admission);
      if (state().failures() > failures) {
        wanted.await(seen, pause);
        pause = Collections.min(List.of(pause.multipliedBy(2), MAINTENANCE));
      } else {
        pause = FIRST_PAUSE;
        boolean isAtRest = isJoined() || phase() == Phase.RETIRED;
        wanted.await(seen, isAtRest ? forMembers(MAINTENANCE) : FIRST_PAUSE);
      }
    }
  }

  /**
   * Lengthens a pause in a store with hundreds of members. Otherwise whoever forges members could
   * keep this daemon too busy to answer.
   */
  private Duration forMembers(Duration pause) {
    return pause.multipliedBy(Math.max(1, registry.memberCount() / MEMBERS_PER_PAUSE));
  }

  /** Takes one step. The engine knows whether the lockspace is joined, and the phase follows it. */
  private void advance(Admission admission) {
    Optional<LockspaceView> joined = joined();
    switch (phase()) {
      case JOINING, BLOCKED, REFUSED, MEMBER -> {
        if (joined.isPresent()) {
          maintain(joined.get());
        } else {
          enterFrom(Phase.MEMBER, Phase.JOINING);
          attempt(admission);
        }
      }
      case RETIRED, ENDED -> {}
    }
  }

  private State state() {
    return Objects.requireNonNull(state.get());
  }

  Phase phase() {
    return state().phase();
  }

  /**
   * Moves to the phase {@code to} and clears the obstacle, but only if the present phase is {@code
   * from}.
   */
  private void enterFrom(Phase from, Phase to) {
    Instant now = services.clock().wallTime();
    state.updateAndGet(
        it -> it.phase() == from ? new State(to, now, Optional.empty(), it.failures()) : it);
    changed.raise();
  }

  /** Moves to a phase, unless the daemon is ending. Returns the previous state. */
  private State enter(Phase phase, Optional<Problem> obstacle) {
    State before =
        state.getAndUpdate(it ->
            it.phase() == Phase.RETIRED || it.phase() == Phase.ENDED
                ? it
                : new State(
                    phase, it.since(), obstacle, it.failures() + (obstacle.isEmpty() ? 0 : 1)));
    changed.raise();
    return before;
  }

  private void attempt(Admission admission) {
    try {
      join(admission);
    } catch (LeaseFailure e) {
      fail(Phase.BLOCKED, e);
    } catch (LeaseException e) {
      fail(e.code() == ErrorCode.AIO_TIMEOUT ? Phase.BLOCKED : Phase.REFUSED, unjoinable(e));
    } catch (RuntimeException e) {
      // A bug of ours must not keep this host out until the daemon is restarted.
      String message =
          "the lockspace " + lockspacePath() + " cannot be joined: internal error " + e;
      fail(Phase.BLOCKED, LeaseFailure.unavailable(message));
    }
  }

  private void fail(Phase phase, LeaseFailure why) {
    Problem obstacle = Problem.joinFailed(why.message(), why.kind() == LeaseFailure.Kind.HANGS);
    State before = enter(phase, Optional.of(obstacle));
    if (before.obstacle().equals(Optional.of(obstacle)) || phase() != phase) {
      return;
    }
    if (!isLost()) { // A loss has been reported already.
      services.log().cannotJoin(name, why.message());
    }
  }

  private LeaseFailure unjoinable(LeaseException e) {
    return LeaseFailure.unavailable("the lockspace " + lockspacePath() + " cannot be joined", e);
  }

  // ---- joining ----

  /**
   * Makes one attempt to join. Returns without having joined if a client of the sanlock socket is
   * joining or leaving.
   */
  private void join(Admission admission) throws LeaseFailure, LeaseException {
    Optional<LockspaceView> other = inEngine();
    if (other.isPresent()) {
      if (other.get().spec().path().equals(lockspacePath())) {
        awaitEngine(other.get());
      } else {
        leaveOtherPath(other.get());
      }
      return;
    }
    store.requireAnswer();
    Consumer<LockspaceView> whenJoined = admission.admit();
    // The admission has succeeded, so BLOCKED ends. REFUSED stays until a join succeeds.
    enterFrom(Phase.BLOCKED, Phase.JOINING);
    try {
      whenJoined.accept(addLockspace());
      wanted.raise();
    } catch (LeaseException e) {
      if (!Set.of(ErrorCode.EEXIST, ErrorCode.EINPROGRESS, ErrorCode.EAGAIN).contains(e.code())) {
        throw e;
      }
    }
  }

  private LockspaceView addLockspace() throws LeaseException {
    LeaseholdConfig config = services.config();
    JoinOptions usual = JoinOptions.DEFAULT.withIoTimeout(config.ioTimeout());
    JoinOptions options = predecessor().map(usual::withPredecessor).orElse(usual);
    if (config.hostId().isPresent()) {
      return lockspaces.addLockspace(
          new LockspaceSpec(name, config.hostId().getAsInt(), lockspacePath(), 0), options);
    }
    AutoHostId choice = AutoHostId.ANY.preferring(known.hostId());
    return lockspaces.addLockspace(name, lockspacePath(), 0, choice, options);
  }

  /**
   * This machine's previous membership. Only a reboot proves that its holders are gone. In a
   * virtual machine, not even a reboot proves that: the machine may have been started a second
   * time, while the first copy has lost the storage and prolongs its leases.
   */
  private Optional<Predecessor> predecessor() {
    String bootId = services.manager().state().bootId();
    Optional<Predecessor> proven =
        services.clock().mayStandStill() ? Optional.empty() : known.predecessor(bootId);
    return proven.or(() -> known.unprovenPredecessor(bootId));
  }

  /** Waits briefly while the engine is joining the lockspace, is leaving it, or has lost it. */
  private void awaitEngine(LockspaceView view) throws LeaseFailure {
    try {
      lockspaces.awaitLockspace(view.spec().withHostId(0), Duration.ofSeconds(1));
    } catch (LeaseException e) {
      return;
    }
    // A lost lockspace without leases is left within a moment, and the next attempt joins it. So no
    // failure is reported if the previous daemon merely exited during its join.
    if (!isJoined() && leases().findAny().isPresent()) {
      boolean hangs = view.lastResult().filter(ErrorCode.AIO_TIMEOUT::equals).isPresent();
      throw new LeaseFailure(
          hangs ? LeaseFailure.Kind.HANGS : LeaseFailure.Kind.UNAVAILABLE,
          ("this host has lost its lease in %s; it is joined again as soon as every guest that held"
                  + " leases there is gone")
              .formatted(lockspacePath()));
    }
  }

  /** Leaves the lockspace that the previous daemon joined under another {@code disk_lease_dir}. */
  private void leaveOtherPath(LockspaceView other) throws LeaseFailure {
    if (other.state() == LockspaceState.REMOVING) {
      throw LeaseFailure.unavailable(
          ("this host is still leaving %s: what it wrote there may still arrive; if that storage is"
                  + " gone for good, unmount it (umount -f), or restart this host")
              .formatted(other.spec().path()));
    }
    if (leave().isPresent()) {
      throw LeaseFailure.unavailable(
          ("lockspace %s is joined at %s, the configuration has it at %s: this host changes over"
                  + " when all guests that have leases there have ended; start them on no host"
                  + " that has changed over before, since it does not see these leases")
              .formatted(name, other.spec().path(), lockspacePath()));
    }
  }

  // ---- while the host is a member ----

  /**
   * Maintains the membership. The host leaves a store that has lost its lockspace, as soon as no
   * guest has a lease there. Then the storage can be unmounted, and the next attempt says what is
   * wrong.
   */
  private void maintain(LockspaceView view) {
    State _ = enter(Phase.MEMBER, Optional.empty());
    if (view.missing()) {
      Optional<LeaseException> _ = leave();
      return;
    }
    try {
      if (view.identity().isPresent()) {
        remember(view, view.identity().get());
      }
    } catch (LeaseException | LeaseFailure e) {
      // The lockspace is being left, or its storage hangs. The next round tries again.
    }
  }

  /** Finds out, once a minute, which of the first few hosts that have left are retired. */
  private void readRetired(List<HostView> hosts) throws LeaseFailure {
    long now = services.clock().bootNanos();
    List<Member> left =
        hosts.stream()
            .filter(host -> host.state() == HostState.FREE)
            .map(HostView::member)
            .limit(MAX_RETIRED)
            .toList();
    if (!left.isEmpty() && now >= retiredDueAt) {
      retiredDueAt = now + Duration.ofMinutes(1).toNanos();
      retired =
          calls.get(
              store.path(),
              () ->
                  left.stream().filter(it -> RetiredHosts.isMarked(store.records(), it)).toList());
    }
  }

  /**
   * Saves the store's identity on this host's own disk. The identity is certain to be that of the
   * joined lockspace, because it was read together with this host's delta lease.
   */
  private void remember(LockspaceView view, LockspaceIdentity identity)
      throws LeaseException, LeaseFailure {
    List<HostView> all = lockspaces.hostStatus(name);
    readRetired(all);
    List<String> hosts =
        HostNames.ofCluster(
            all.stream().filter(host -> !retired.contains(host.member())).map(HostView::ownerName));
    if (view.lastResult().isEmpty()) {
      lastSeen.observe(view, all, hosts);
    }
    if (remembered.equals(Optional.of(new Remembered(identity, hosts, Optional.empty())))) {
      return;
    }
    Optional<String> fault =
        calls.get(
            store.path(),
            () -> rememberMember(view).or(() -> known.rememberIdentity(identity, hosts)));
    if (fault.isPresent() && !fault.equals(remembered.flatMap(Remembered::fault))) {
      services
          .log()
          .warn(
              "%s; without it this host does not notice if another directory is at %s after its next boot"
                  .formatted(fault.get(), store.path()));
    }
    if (remembered.isEmpty()) {
      calls
          .get(store.path(), store::lockspaceFinding)
          .ifPresent(found -> services.log().info(found.cause() + "; " + found.remedy()));
    }
    remembered = Optional.of(new Remembered(identity, hosts, fault));
  }

  private Optional<String> rememberMember(LockspaceView view) {
    LeaseManager manager = services.manager();
    return known.rememberMember(
        view.spec().hostId(),
        view.generation(),
        manager.config().hostName(),
        manager.state().bootId());
  }

  /**
   * Keeps reading and publishing the host records. This is a separate task, because a join may need
   * a dead host's record to know how long to wait.
   */
  private void keepRecords() {
    while (phase() != Phase.ENDED) {
      long seen = changed.version();
      Optional<LockspaceView> member = viewIfHealthy().filter(_ -> phase() == Phase.MEMBER);
      if (inEngine().isPresent()) {
        registry.refresh(member);
        outages.refresh();
      }
      if (member.isPresent()) {
        services.tasks().sleep(forMembers(services.poll()));
      } else {
        // The signal ends this wait, so that the record is published right after the join.
        changed.await(seen, services.poll());
      }
    }
  }

  // ---- for callers that need a lease ----

  /**
   * Returns when leases may be granted in the store. While it is being joined, this waits for as
   * long as a join may legitimately take.
   *
   * @throws LeaseFailure if an attempt to join fails after this call began, or the join takes too
   *     long
   */
  void await() throws LeaseFailure {
    registry.requirePublished(awaitJoin());
  }

  private LockspaceView awaitJoin() throws LeaseFailure {
    Optional<LockspaceView> member = joined();
    if (member.isPresent()) {
      return member.get();
    }
    // A daemon that was asked to end may be kept running by other leases, and then joins again to
    // serve this request.
    enterFrom(Phase.RETIRED, Phase.JOINING);
    long failures = state().failures();
    wanted.raise();
    Duration limit = maxJoinTime(0);
    long end = services.clock().bootNanos() + limit.toNanos();
    while (true) {
      long seen = changed.version();
      member = joined();
      State now = state();
      Duration left = Duration.ofNanos(end - services.clock().bootNanos());
      if (member.isPresent()) {
        return member.get();
      } else if (now.phase() == Phase.ENDED) {
        throw LeaseFailure.unavailable("the lock daemon is ending; try again when it runs");
      } else if (now.failures() > failures && now.obstacle().isPresent()) {
        throw LeaseFailure.unavailable(now.obstacle().get().get(Field.CAUSE));
      } else if (!left.isPositive()) {
        throw LeaseFailure.unavailable(
            ("the lockspace %s is still being joined after %s s (it waits for a host id that was"
                    + " not released); try again later%s")
                .formatted(
                    lockspacePath(),
                    limit.toSeconds(),
                    respiteOfFormerOwner().isZero() ? "" : LONG_WAIT));
      }
      changed.await(seen, Collections.min(List.of(left, MAINTENANCE)));
    }
  }

  /**
   * The longest time that a join legitimately takes, including the wait until the last user of the
   * host id counts as dead. Outage terms are not included.
   *
   * @param before the io timeout of that user in seconds; 0 for this host's own
   */
  private Duration maxJoinTime(int before) {
    return services.timing().hostDead(before).plus(maxReadBack(before));
  }

  /** The longest time that a join takes after it has written this host's delta lease. */
  private Duration maxReadBack(int before) {
    Timing timing = services.timing();
    return timing.deltaShortDelay(before).plus(timing.renewal()).plusSeconds(10);
  }

  Duration latency() {
    return lockspaces.latency(name);
  }

  /** The identity of the lockspace that is at the store's path now. */
  Optional<LockspaceIdentity> identity() throws LeaseFailure {
    try {
      return lockspaces.readLockspace(lockspacePath(), 0, 0, Optional.of(name)).identity();
    } catch (LeaseException e) {
      throw unjoinable(e);
    }
  }

  /** Checks that the store's path still leads to the joined lockspace. */
  void requireMounted() throws LeaseFailure {
    Optional<LockspaceIdentity> there = identity();
    if (joined()
        .filter(view -> !view.missing())
        .filter(view -> view.identity().isEmpty() || view.identity().equals(there))
        .isEmpty()) {
      throw LeaseFailure.unavailable(
          "the lockspace that this host has joined is not in %s any more; mount the right storage"
              .formatted(store.path()));
    }
  }

  // ---- queries, which are answered from memory ----

  LeaseStore store() {
    return store;
  }

  KnownStore known() {
    return known;
  }

  HostRegistry registry() {
    return registry;
  }

  StoreOutagePort outages() {
    return outages;
  }

  /** The runner for calls that may hang in this store's storage. */
  BoundedCalls calls() {
    return calls;
  }

  private String lockspacePath() {
    return store.address().lockspacePath();
  }

  /** The lockspace of this name in the engine, in whatever state and at whatever path. */
  private Optional<LockspaceView> inEngine() {
    return lockspaces.all().stream().filter(view -> view.spec().name().sameName(name)).findFirst();
  }

  /** The lockspace, if it is joined at the store's path and is not lost. */
  Optional<LockspaceView> joined() {
    return lockspaces
        .find(name)
        .filter(view -> !view.dead() && view.spec().path().equals(lockspacePath()));
  }

  boolean isClosed() {
    return phase() == Phase.ENDED;
  }

  boolean isJoined() {
    return joined().isPresent();
  }

  private Optional<LockspaceView> viewIfHealthy() {
    return joined().filter(view -> !view.missing() && view.lastResult().isEmpty());
  }

  /** Whether the store is joined, and its storage has answered the last renewal. */
  boolean isHealthy() {
    return viewIfHealthy().isPresent();
  }

  /** Whether this host has lost its delta lease, and is still stopping the holders of leases. */
  boolean isLost() {
    return lockspaces.find(name).filter(LockspaceView::dead).isPresent();
  }

  /** The obstacle that keeps this host from joining, if an attempt has failed. */
  Optional<Problem> obstacle() {
    return isJoined() ? Optional.empty() : state().obstacle();
  }

  /** When the host will have joined at the latest, if it is joining and nothing has failed. */
  Optional<Instant> joinedBy() {
    State now = state();
    boolean isJoining = now.phase() == Phase.JOINING || now.phase() == Phase.MEMBER;
    if (!isJoining || isJoined()) {
      return Optional.empty();
    }
    Instant since = now.phase() == Phase.MEMBER ? services.clock().wallTime() : now.since();
    int before = inEngine().map(LockspaceView::ioTimeout).orElse(0);
    Instant claimed = claimedAt;
    return Optional.of(
        claimed.isAfter(since)
            ? claimed.plus(maxReadBack(before))
            : since.plus(maxJoinTime(before)).plus(respiteOfFormerOwner()));
  }

  /**
   * How much longer than usual the join waits, because the host id's last owner stated outage terms
   * or a longer fire timeout.
   */
  private Duration respiteOfFormerOwner() {
    OptionalLong hostId = inEngine().stream().mapToLong(view -> view.spec().hostId()).findAny();
    try {
      // Unlike hostsIfKnown, hostStatus also answers while the lockspace is being joined.
      return lockspaces.hostStatus(name).stream()
          .filter(host ->
              hostId.equals(OptionalLong.of(host.hostId())) && host.state() != HostState.FREE)
          .map(host ->
              host.respite().extra().plusSeconds(host.fireTimeout() - services.fireTimeout()))
          .filter(Duration::isPositive)
          .findAny()
          .orElse(Duration.ZERO);
    } catch (LeaseException e) {
      return Duration.ZERO; // The engine has not begun the join yet.
    }
  }

  // ---- leaving ----

  /**
   * Leaves the lockspace if nobody uses it, because the daemon is asked to end.
   *
   * @return whether the host is out of it
   */
  boolean retire() {
    State _ = enter(Phase.RETIRED, Optional.empty());
    Optional<LeaseException> refusal = leave();
    for (int i = 0; i < RETIRE_TRIES && refusal.isPresent() && !hasHolders(); i++) {
      services.tasks().sleep(FIRST_PAUSE); // A guest has just ended, and its leases are released.
      refusal = leave();
    }
    if (refusal.isPresent()) {
      services
          .log()
          .info("the lockspace " + lockspacePath() + " is kept: " + refusal.get().detail());
      enterFrom(Phase.RETIRED, Phase.JOINING);
      wanted.raise();
    }
    return refusal.isEmpty();
  }

  /**
   * Leaves the lockspace unless it is in use, and waits until it is left. Returns the error if that
   * is refused.
   */
  private Optional<LeaseException> leave() {
    Optional<LockspaceView> view = inEngine();
    try {
      if (view.isPresent()) {
        lockspaces.removeLockspace(view.get().spec(), true);
      }
      return Optional.empty();
    } catch (LeaseException e) {
      return Optional.of(e).filter(_ -> e.code() != ErrorCode.ENOENT);
    }
  }

  private boolean hasHolders() {
    return leases().anyMatch(lease -> !lease.holders().isEmpty());
  }

  /** The leases that this host has in the store. */
  private Stream<LeaseSnapshot> leases() {
    return services.manager().state().resources().leases().stream()
        .filter(lease -> lease.where().id().lockspace().sameName(name));
  }

  /** Stops joining. A lockspace that is joined stays joined, and guests keep their leases. */
  @Override
  public void close() {
    state.updateAndGet(it -> new State(Phase.ENDED, it.since(), it.obstacle(), it.failures()));
    services.manager().removeListener(listener);
    wanted.raise();
    changed.raise();
  }

  /** Reacts at once to what the membership's task would notice only in its next round. */
  private final class Listener implements LeaseListener {
    /**
     * Saves the member early, so that a host that crashes while joining recognizes its delta lease.
     */
    @Override
    public void joining(LockspaceSpec lockspace, Member member) {
      if (lockspace.path().equals(lockspacePath())) {
        claimedAt = services.clock().wallTime();
        Name signature = services.manager().config().hostName();
        Optional<String> _ =
            known.rememberMember(member.hostId(), member.generation(), signature, "");
      }
    }

    /**
     * Saves the member at once: a client of the sanlock socket may have joined, and guests may get
     * leases immediately.
     */
    @Override
    public void joined(LockspaceView lockspace) {
      if (lockspace.spec().path().equals(lockspacePath())) {
        Optional<String> _ = rememberMember(lockspace);
        wanted.raise();
      }
    }

    /** Notes that a lease of an unresponsive host is wanted, unless only a cleanup is waiting. */
    @Override
    public void ownerUnresponsive(ResourceId lease, OwnerWait owner, HolderLabel who) {
      if (lease.lockspace().sameName(name) && !who.name().equals(Claim.HOLDER)) {
        Member host = new Member(owner.leader().ownerId(), owner.leader().ownerGeneration());
        services.manager().outages().want(name, host);
      }
    }

    @Override
    public void lost(Name lockspace, LossReason reason, String message) {
      if (reason == LossReason.CORRUPT && lockspace.sameName(name)) {
        lastSeen.saveAfterOverwrite();
      }
      gone(lockspace);
    }

    @Override
    public void gone(Name lockspace) {
      if (lockspace.sameName(name)) {
        wanted.raise();
      }
    }
  }
}
