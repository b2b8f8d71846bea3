// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.WatchdogChoice;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.console.FailureMessages;
import dev.leasehold.daemon.files.ResetKind;
import dev.leasehold.daemon.guard.DeviceState;
import dev.leasehold.daemon.guard.Orders;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.linux.watchdog.WatchdogFacts;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Predicate;

/**
 * The watchdog of a daemon (docs/decisions/0103-the-guard-owns-the-watchdog.md). The engine sets
 * one deadline for each lockspace. One task runs <em>rounds</em>: it chooses the {@link Route},
 * gives all deadlines to the guard and to wdmd, and concludes from their answers whether the host
 * is protected. A new daemon and a new guard need no other step than such a round. Thread-safe.
 */
public final class HostWatchdog implements Watchdog {
  /** Says what follows if a host has no watchdog. */
  public static final String NO_RESET =
      "this host is not reset when it loses its leases and their holders cannot be killed; then two"
          + " hosts may write to one disk";

  /**
   * The longest time between two rounds, and so the time in which the death of the guard is
   * noticed.
   */
  private static final Duration INTERVAL = Duration.ofSeconds(2);

  /** If the host still runs this many seconds after its expected reset, the reset is not coming. */
  private static final int DOUBT_SECONDS = 30;

  private final WatchdogPorts ports;
  private final WatchdogSettings settings;
  private final RecoveryPlan recovered;
  private final Listener listener;
  private final ArmedMarker marker;
  private final List<LockspaceDeadline> deadlines = new CopyOnWriteArrayList<>();
  private final Tasks.Signal changed;
  private final Tasks.Signal roundEnded;

  /** The timeout in seconds that this daemon obeys. */
  private final int fireTimeout;

  /**
   * The timeout in seconds for the guard's orders. Only {@link #changeFireTimeout} lets it differ
   * from the obeyed one.
   */
  private volatile int orderedTimeout;

  private volatile Outcome outcome;
  private Optional<WatchdogNote> noted = Optional.empty();

  /**
   * Is told when the host gains or loses its watchdog, and when a lockspace opens its watchdog
   * test. Its methods must not block.
   */
  public interface Listener {
    /** Tells whether the host is protected, at the start and at each change. */
    void protectionChanged(boolean isProtected, String message);

    /** Tells that the engine opens a test. This is called on the task that joins the lockspace. */
    void opened(String test);
  }

  /** The port to this host's record in the lease store. */
  public interface Publication {
    /**
     * Returns when the store, if it is joined, has a record of this host with at least this
     * timeout. No later record of this daemon has a shorter one, unless {@link #retract} is called.
     */
    void publish(int seconds) throws LeaseFailure;

    /** Lets later records have the timeout that this daemon obeys again. */
    void retract();
  }

  /**
   * The result of a round.
   *
   * @param version the version of {@link #changed} at which the round began
   * @param runningDevice the device whose timer runs, even if no guard has it at present
   * @param device the guard's last answer
   * @param guardFault why no guard has the orders of this round
   * @param gap why the host is not protected
   */
  private record Outcome(
      long version,
      boolean usesWdmd,
      Optional<String> runningDevice,
      DeviceState device,
      Optional<String> guardFault,
      Optional<String> gap) {}

  /**
   * Continues the watchdog of the previous daemon, and returns when the guard or wdmd has its
   * deadlines. This needs no shared storage.
   *
   * @param journal the lockspaces that the engine is going to resume
   */
  public HostWatchdog(
      WatchdogPorts ports,
      WatchdogSettings settings,
      List<JournaledLockspace> journal,
      Listener listener) {
    this.ports = ports;
    this.settings = settings;
    this.listener = listener;
    this.marker = new ArmedMarker(ports);
    this.changed = ports.tasks().newSignal();
    this.roundEnded = ports.tasks().newSignal();
    this.recovered =
        RecoveryPlan.of(find(ports, settings, journal), settings, ports.clock().monotonicSeconds());
    this.orderedTimeout = recovered.fireTimeout();
    for (Map.Entry<String, Long> resumed : recovered.deadlines().entrySet()) {
      Optional<Test> connection = ports.wdmd().inherit(resumed.getKey(), orderedTimeout);
      deadlines.add(new LockspaceDeadline(resumed.getKey(), resumed.getValue(), connection));
    }
    this.outcome =
        new Outcome(
            -1,
            false,
            recovered.runningDevice(),
            ports.guard().found().device(),
            Optional.empty(),
            Optional.of("the previous daemon had none").filter(_ -> !recovered.wasProtected()));
    round();
    // A host whose watchdog refuses the cluster's shorter timeout keeps that of its own files.
    if (journal.isEmpty() && orderedTimeout < settings.filesFireTimeout() && isTimeoutRefused()) {
      orderedTimeout = settings.filesFireTimeout();
      round();
    }
    this.fireTimeout = orderedTimeout;
    if (settings.choice() != WatchdogChoice.NONE) {
      announce();
    }
    ports.tasks().startVital("watchdog", this::run);
  }

  private static RecoveryPlan.Findings find(
      WatchdogPorts ports, WatchdogSettings settings, List<JournaledLockspace> journal) {
    Map<String, Integer> running = new HashMap<>();
    for (String path : ports.devices().candidates(settings.device())) {
      WatchdogFacts facts = ports.devices().facts(path);
      if (facts.timer() == WatchdogFacts.Timer.RUNNING) {
        facts.timeout().ifPresent(seconds -> running.put(path, seconds));
      }
    }
    return new RecoveryPlan.Findings(
        journal,
        WatchdogNote.read(ports),
        ports.guard().found(),
        running,
        ports.wdmd().fireTimeout(),
        ports.wdmd().deadTestExpiry());
  }

  private boolean isTimeoutRefused() {
    if (!outcome.usesWdmd()) {
      return !outcome.device().equals(DeviceState.NONE)
          && outcome.device().fireTimeout() != orderedTimeout;
    }
    try {
      ports.wdmd().open("sanlock_:0", orderedTimeout).close();
      return false;
    } catch (WatchdogException e) {
      return true;
    }
  }

  // ---- rounds ----

  private void run() {
    while (true) {
      boolean _ = changed.await(outcome.version(), INTERVAL);
      boolean wasProtected = protects();
      try {
        round();
      } catch (RuntimeException e) {
        // The rounds must go on after any bug of ours, or the host is reset.
        ports.warn("internal error in the task of the watchdog: " + e);
        ports.tasks().sleep(INTERVAL);
      }
      if (protects() != wasProtected) {
        announce();
      }
    }
  }

  private void round() {
    long version = changed.version();
    List<LockspaceDeadline> all = List.copyOf(deadlines);
    Outcome before = outcome;
    Optional<String> inUse = before.runningDevice().filter(_ -> !all.isEmpty());
    Route route = route(all, inUse, before.device());
    Orders orders = orders(route.devices());
    DeviceState device = before.device();
    Optional<String> guardFault = Optional.empty();
    Optional<String> running = before.runningDevice();
    try {
      device = sendToGuard(orders, running);
      running = device.path().or(() -> inUse);
    } catch (IOException e) {
      guardFault = Optional.of(FailureMessages.describe(e));
      if (before.guardFault().isEmpty()) {
        String risk =
            running
                .map(it -> ". Until then nobody feeds " + it + ", which MAY RESET THIS HOST")
                .orElse("");
        ports.warn(
            "the daemon has no guard, and keeps trying to start one: " + guardFault.get() + risk);
      }
    }

    boolean usesWdmd =
        device.equals(before.device())
            ? route.usesWdmd()
            : route(all, running.filter(_ -> !all.isEmpty()), device).usesWdmd();
    if (usesWdmd && device.path().isEmpty() && !device.faults().isEmpty()) {
      running = Optional.empty(); // wdmd has taken the device.
    }
    note(device, running, orders.fireTimeout());
    marker.update(running.isPresent() && !orders.deadlines().isEmpty());
    if (usesWdmd) {
      all.forEach(it -> it.repairAt(ports.wdmd(), orders.fireTimeout()));
    }
    Optional<String> gap = usesWdmd ? gapOfWdmd(all, orders) : gapOf(device, orders);
    // A watchdog that gets a deadline only after its expiry fires later than other hosts expect.
    if (gap.isEmpty()
        && before.gap().isPresent()
        && orders.isExpired(ports.clock().monotonicSeconds())) {
      gap = Optional.of("leases had expired before the watchdog was armed");
    }
    outcome = new Outcome(version, usesWdmd, running, device, guardFault, gap);
    roundEnded.raise();
  }

  private Route route(
      List<LockspaceDeadline> all, Optional<String> deviceInUse, DeviceState device) {
    boolean isWdmdInUse = all.stream().anyMatch(LockspaceDeadline::isConnected);
    boolean isSettled =
        isWdmdInUse || deviceInUse.isPresent() || settings.choice() == WatchdogChoice.NONE;
    boolean wdmdRuns = isWdmdInUse || ports.wdmd().runs();
    return Route.of(
        settings.choice(),
        deviceInUse,
        isWdmdInUse,
        device,
        wdmdRuns,
        isSettled ? List.of() : candidates(wdmdRuns, device));
  }

  /**
   * Lists the devices that the guard may try. The configured device is left out if it may belong to
   * wdmd, because wdmd closes its device to let it fire, and an open would delay that reset.
   */
  private List<String> candidates(boolean wdmdRuns, DeviceState guard) {
    Predicate<String> mayBeOfWdmd =
        path ->
            wdmdRuns
                && path.equals(settings.device())
                && guard.path().filter(path::equals).isEmpty()
                && ports.devices().facts(path).timer() == WatchdogFacts.Timer.RUNNING;
    return ports.devices().candidates(settings.device()).stream()
        .filter(mayBeOfWdmd.negate())
        .toList();
  }

  private Orders orders(List<String> devices) {
    Map<String, Long> armed = new HashMap<>();
    for (LockspaceDeadline deadline : deadlines) {
      long expiry = deadline.expiry();
      if (expiry != 0) {
        armed.merge(deadline.test(), expiry, Math::min);
      }
    }
    return new Orders(devices, orderedTimeout, armed);
  }

  /**
   * Sends the orders, to a new guard if necessary. A guard must hold the running device before it
   * can stop that device.
   */
  private DeviceState sendToGuard(Orders orders, Optional<String> running) throws IOException {
    try {
      return sendAfterTakeover(orders, running);
    } catch (IOException e) {
      ports.guard().replace(!orders(List.of()).isExpiring(ports.clock().monotonicSeconds()));
      if (outcome.version() >= 0) {
        ports.warn("the guard has ended or did not answer, and a new one has replaced it");
      }
      return sendAfterTakeover(orders, running);
    }
  }

  private DeviceState sendAfterTakeover(Orders orders, Optional<String> running)
      throws IOException {
    if (running.isPresent() && !orders.devices().equals(List.of(running.get()))) {
      DeviceState _ =
          ports
              .guard()
              .send(new Orders(List.of(running.get()), orders.fireTimeout(), orders.deadlines()));
    }
    return ports.guard().send(orders);
  }

  private void note(DeviceState device, Optional<String> running, int ordered) {
    WatchdogNote note =
        new WatchdogNote(
            device.fireTimeout() > 0 ? device.fireTimeout() : ordered,
            recovered.filesFireTimeout(),
            running);
    if (noted.filter(note::equals).isEmpty()) {
      noted = Optional.of(note);
      note.write(ports);
    }
  }

  private Optional<String> gapOfWdmd(List<LockspaceDeadline> all, Orders orders) {
    Optional<String> late = ports.wdmd().lateDevice(orders.fireTimeout());
    if (late.isPresent()) {
      return Optional.of(
          "wdmd's device %s may fire only after twice its timeout (\"leasehold check\" has the remedy)"
              .formatted(late.get()));
    }
    return all.stream()
        .filter(LockspaceDeadline::isArmed)
        .flatMap(it -> it.wdmdFault().stream())
        .findFirst();
  }

  private Optional<String> gapOf(DeviceState device, Orders orders) {
    if (device.path().isPresent()) {
      // The guard closes the device to let it fire, and systemd would then open and feed it.
      if (ports.isWantedBySystemd().test(device.path().get())) {
        return Optional.of(
            "systemd waits for %s, and would feed it when a reset is due (\"leasehold check\" has the remedy)"
                .formatted(device.path().get()));
      }
      boolean isInTime =
          device.fireTimeout() > 0
              && device.fireTimeout() <= Math.max(fireTimeout, orders.fireTimeout());
      return Optional.of(
              "%s cannot be set to %d s".formatted(device.path().get(), orders.fireTimeout()))
          .filter(_ -> !isInTime);
    }
    if (!device.faults().isEmpty()) {
      return Optional.of(String.join("; ", device.faults()));
    }
    if (!orders.devices().isEmpty()) {
      return Optional.of("no guard has opened " + orders.devices().getFirst());
    }
    return Optional.of(
        switch (settings.choice()) {
          case NONE -> "the watchdog is switched off";
          case DEVICE -> "there is no device " + settings.device() + ", or wdmd has it";
          case AUTO, WDMD -> "wdmd does not answer and there is no watchdog device";
        });
  }

  private void announce() {
    Optional<String> alarm = outcome.gap().map(why -> "NO WATCHDOG: " + why + ", so " + NO_RESET);
    listener.protectionChanged(
        alarm.isEmpty(), alarm.orElseGet(() -> "this host has a watchdog: " + description()));
  }

  /**
   * Waits for the end of a round that begins after this call. Every step of a round has a timeout.
   */
  private Outcome awaitRound() {
    changed.raise();
    long version = changed.version();
    roundEnded.awaitUntil(() -> outcome.version() >= version);
    return outcome;
  }

  // ---- for the engine ----

  @Override
  public boolean protects() {
    return outcome.gap().isEmpty();
  }

  @Override
  public String description() {
    Outcome now = outcome;
    String owner = now.usesWdmd() ? "wdmd" : "watchdog device " + now.runningDevice().orElse("");
    return now.gap()
        .map(why -> "none: " + why)
        .orElse(owner + ", fires after " + fireTimeout + " s");
  }

  @Override
  public int armed() {
    return inUse() == ResetKind.NONE
        ? 0
        : (int) deadlines.stream().filter(LockspaceDeadline::isArmed).count();
  }

  @Override
  public OptionalLong resetComing() {
    return recovered.resetAt().stream()
        .filter(at -> ports.clock().monotonicSeconds() < at + DOUBT_SECONDS)
        .findAny();
  }

  /**
   * With {@code watchdog = "auto"}, a device that cannot be used does not fail the join. The host
   * then claims no watchdog.
   */
  @Override
  public Test open(String name) throws WatchdogException {
    listener.opened(name);
    LockspaceDeadline deadline = new LockspaceDeadline(name, 0, Optional.empty());
    deadlines.add(deadline);
    Test test = new EngineTest(deadline);
    try {
      requireArrival(deadline);
      return test;
    } catch (WatchdogException e) {
      test.close();
      throw e;
    }
  }

  @Override
  public Test resume(String name) throws WatchdogException {
    listener.opened(name);
    Optional<LockspaceDeadline> inherited =
        deadlines.stream().filter(it -> it.test().equals(name)).findFirst();
    return inherited.isPresent() ? new EngineTest(inherited.get()) : open(name);
  }

  /**
   * Waits until the watchdog has a deadline, and fails if a watchdog that is claimed or required
   * has not taken it.
   */
  private void requireArrival(LockspaceDeadline deadline) throws WatchdogException {
    Outcome now = awaitRound();
    Optional<String> fault =
        now.usesWdmd()
            ? deadline.wdmdFault()
            : now.gap().isEmpty()
                ? now.guardFault()
                : now.gap().filter(_ -> settings.choice() == WatchdogChoice.DEVICE);
    if (fault.isPresent()) {
      throw new WatchdogException("the watchdog is not armed: " + fault.get());
    }
  }

  /** The engine's handle for the deadline of one lockspace. */
  private final class EngineTest implements Test {
    private final LockspaceDeadline deadline;

    EngineTest(LockspaceDeadline deadline) {
      this.deadline = deadline;
    }

    /**
     * Only the first deadline is awaited. Until a later deadline has arrived, the guard obeys an
     * earlier deadline, which is safe.
     */
    @Override
    public void live(long renewalSeconds, long expireSeconds) throws WatchdogException {
      boolean isFirst = !deadline.isArmed();
      deadline.set(renewalSeconds, expireSeconds);
      changed.raise();
      if (isFirst) {
        requireArrival(deadline);
      }
    }

    @Override
    public void clear() throws WatchdogException {
      deadline.set(0, 0);
      Outcome _ = awaitRound();
    }

    /** A deadline that is still armed stays, and resets the host. */
    @Override
    public void close() {
      deadline.close();
      if (!deadline.isArmed()) {
        deadlines.remove(deadline);
        changed.raise();
      }
    }
  }

  // ---- for the rest of the daemon ----

  /** Returns the timeout in seconds that this daemon obeys. */
  public int fireTimeout() {
    return fireTimeout;
  }

  /** Returns the rules by which the fire timeout may change. */
  public FireTimeoutRules rules() {
    return new FireTimeoutRules(inUse(), fireTimeout, recovered.filesFireTimeout());
  }

  /** Returns the watchdog that protects this host. */
  public ResetKind protection() {
    return protects() ? inUse() : ResetKind.NONE;
  }

  private ResetKind inUse() {
    Outcome now = outcome;
    if (now.usesWdmd()) {
      return ResetKind.WDMD;
    }
    return now.runningDevice().isPresent() ? ResetKind.DEVICE : ResetKind.NONE;
  }

  /**
   * Returns the setting that is not in effect, if another watchdog is still in use, with the name
   * of that watchdog.
   */
  public Optional<Map.Entry<Key, String>> keptSetting() {
    Outcome now = outcome;
    boolean isAllowed =
        settings.choice() == WatchdogChoice.AUTO
            || settings.choice() == (now.usesWdmd() ? WatchdogChoice.WDMD : WatchdogChoice.DEVICE);
    if (!isAllowed) {
      return (now.usesWdmd() ? Optional.of("wdmd") : now.runningDevice())
          .map(it -> Map.entry(Key.WATCHDOG, it));
    }
    return now.device()
        .path()
        .filter(path -> !path.equals(settings.device())) // This spares the search for candidates.
        .filter(path -> !ports.devices().candidates(settings.device()).contains(path))
        .map(path -> Map.entry(Key.WATCHDOG_DEVICE, path));
  }

  /**
   * Gives the watchdog another timeout, which the next daemon obeys. The caller ends this daemon
   * afterwards. The longer of the two timeouts is published first, so the published timeout is
   * never shorter than the armed one
   * (docs/decisions/0094-a-daemon-restarts-itself-for-a-setting.md).
   *
   * @param wanted the new timeout in seconds
   * @return false if the watchdog refuses the timeout; then nothing has changed
   * @throws LeaseFailure if the timeout cannot be published; then the watchdog was not touched
   * @throws WatchdogException if the guard cannot change the device now; then the longer timeout
   *     stays published
   */
  public boolean changeFireTimeout(int wanted, Publication publication)
      throws LeaseFailure, WatchdogException {
    if (outcome.usesWdmd()) {
      return false;
    }
    publication.publish(Math.max(fireTimeout, wanted));
    if (order(wanted)) {
      return true;
    }
    boolean wasAsked =
        outcome.guardFault().isEmpty()
            && !orders(List.of()).isExpiring(ports.clock().monotonicSeconds());
    if (!order(fireTimeout) || !wasAsked) {
      throw new WatchdogException("the watchdog is not being fed");
    }
    publication.retract();
    return false;
  }

  /**
   * Sends the guard a fire timeout. Returns true if the guard has answered, and either its device
   * has that timeout or no device runs.
   */
  private boolean order(int seconds) {
    orderedTimeout = seconds;
    Outcome now = awaitRound();
    return now.guardFault().isEmpty()
        && (now.runningDevice().isEmpty() || now.device().fireTimeout() == seconds);
  }

  /**
   * Lets all deadlines expire, so that the host is reset after about the fire timeout. No renewal
   * can call that off.
   */
  public void letFire() {
    // The guard closes the device only before a deadline, so it gets two seconds for that.
    // A device that stayed open would be pinged if the guard were killed.
    long soon = ports.clock().monotonicSeconds() + 2;
    deadlines.forEach(deadline -> deadline.expire(soon));
    flush();
  }

  /**
   * Runs a round, and returns whether a device runs that no guard feeds. The daemon must then stay,
   * because it is starting a new guard.
   */
  public boolean lacksGuard() {
    Outcome now = awaitRound();
    return now.runningDevice().isPresent() && now.guardFault().isPresent();
  }

  /** Returns when the guard has the latest deadlines. A daemon calls this before it exits. */
  public void flush() {
    Outcome _ = awaitRound();
  }
}
