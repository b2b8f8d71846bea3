// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.cluster.Heartbeat;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HolderNames;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventName;
import dev.leasehold.daemon.log.SlowQueue;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.Lockspaces;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.TakeOver;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.engine.spi.LateWriter;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.StoreText;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Turns the notifications of the engine and the services into events, and logs, counts, remembers
 * and forwards those. A lasting condition gives one event at its beginning and one at its end.
 * Thread-safe; never blocks.
 */
public final class EventLog implements LeaseListener {
  private static final int REMEMBERED = 30;
  private static final int MAX_OPEN = 1000;

  /** The most events about other hosts that are recorded within {@link #HOST_EVENT_WINDOW}. */
  public static final int MAX_HOST_EVENTS = 10;

  /**
   * The time window of {@link #MAX_HOST_EVENTS}. It is shorter than the time from a host's last
   * heartbeat until it counts as dead.
   */
  private static final Duration HOST_EVENT_WINDOW = Duration.ofSeconds(30);

  private static final Name NO_LOCKSPACE = Name.of("-");
  private static final String HOST = "host";
  private static final String FORMER_HOST_ID = "former_host_id";
  private static final String NEW_HOST_ID = "new_host_id";

  private final Clock clock;
  private final BiConsumer<System.Logger.Level, String> log;
  private final Map<EventName, Long> counts = new EnumMap<>(EventName.class);
  private final Deque<DaemonEvent> last = new ArrayDeque<>();

  /** The last event of each condition that is not over, by {@link DaemonEvent#about}. */
  private final SequencedMap<String, DaemonEvent> open = new LinkedHashMap<>();

  /**
   * The period, in nanoseconds of the boot-time clock, in which this host judges the heartbeats of
   * other hosts. After a gap in its own renewals it gives them time to renew, because the storage
   * may have been unavailable for all hosts.
   */
  private record SteadyRenewals(long from, long until) {}

  private final Map<Name, SteadyRenewals> renewals = new ConcurrentHashMap<>();
  private final List<SlowQueue<DaemonEvent>> queues = new CopyOnWriteArrayList<>();
  private volatile Optional<LeaseManager> engine = Optional.empty();
  private int ofHosts;
  private long ofHostsSince;

  /**
   * Creates an empty event log.
   *
   * @param log takes one line for each event
   */
  public EventLog(Clock clock, BiConsumer<System.Logger.Level, String> log) {
    this.clock = clock;
    this.log = log;
  }

  /** Loads the events of the previous daemon, which must be given oldest first. */
  public synchronized void resume(List<DaemonEvent> before) {
    before.forEach(this::remember);
  }

  /** Forwards all further events to this queue, too. */
  public void handTo(SlowQueue<DaemonEvent> queue) {
    queues.add(queue);
  }

  /** Waits until all events are delivered, but no longer than {@code limit} for each queue. */
  public void flush(Duration limit) {
    queues.forEach(queue -> queue.flush(limit));
  }

  /** Listens to the engine from now on, and uses it to name holders in events. */
  public void follow(LeaseManager manager) {
    engine = Optional.of(manager);
    manager.addListener(this);
  }

  /** Records an event that has no fields besides its message. */
  public void add(EventName name, Name lockspace, String message) {
    add(name, lockspace, Map.of(), message);
  }

  /** Records an event that has happened now. */
  public void add(EventName name, Name lockspace, Map<String, Object> facts, String message) {
    add(event(name, lockspace, facts, message));
  }

  /** Records an event about the leases of a guest that runs on this host. */
  public void guestLeases(EventName name, String guest, String message) {
    add(name, Name.of(LeaseholdConfig.LOCKSPACE), Map.of("guest", guest), message);
  }

  private synchronized void add(DaemonEvent event) {
    counts.merge(event.name(), 1L, Long::sum);
    log.accept(event.name().level(), event.line());
    remember(event);
    queues.forEach(queue -> queue.put(event));
  }

  private DaemonEvent event(EventName name, Name space, Map<String, Object> facts, String message) {
    Instant now = clock.wallTime().truncatedTo(ChronoUnit.MILLIS);
    return new DaemonEvent(now, name, space.toString(), facts, StoreText.reworded(message));
  }

  /** Records an event, unless it repeats the last one with the same subject. */
  private synchronized void addUnlessRepeated(
      EventName name, Name lockspace, Map<String, Object> facts, String message) {
    DaemonEvent event = event(name, lockspace, facts, message);
    if (open(event.about()).filter(before -> before.line().equals(event.line())).isEmpty()) {
      add(event);
    }
  }

  private void remember(DaemonEvent event) {
    if (last.size() == REMEMBERED) {
      last.removeLast();
    }
    last.addFirst(event);
    open.remove(event.about());
    if (event.facts().containsKey(FORMER_HOST_ID)) {
      // The event about the former host id stays open, so that it is not recorded again.
      open.computeIfPresent(
          DaemonEvent.host(event.lockspace(), String.valueOf(event.facts().get(FORMER_HOST_ID))),
          (_, former) -> former.with(NEW_HOST_ID, event.facts().getOrDefault("host_id", 0L)));
    }
    if (!event.name().isOver()) {
      if (open.size() == MAX_OPEN) {
        open.pollFirstEntry();
      }
      open.put(event.about(), event);
    }
  }

  private synchronized Optional<DaemonEvent> open(String about) {
    return Optional.ofNullable(open.get(about));
  }

  /** Whether a warning or an error about this subject was recorded, and is not over. */
  private boolean isKnownBad(String about) {
    return open(about).filter(before -> before.name().wakes()).isPresent();
  }

  private synchronized void forget(String about) {
    open.remove(about);
  }

  /** Returns the latest events, newest first, including those of the previous daemon. */
  public synchronized List<DaemonEvent> last() {
    return new ArrayList<>(last);
  }

  /** Returns the number of events with this name since this daemon was started. */
  public synchronized long count(EventName name) {
    return counts.getOrDefault(name, 0L);
  }

  // ---- this host's lease ----

  @Override
  public void joined(LockspaceView lockspace) {
    LockspaceSpec spec = lockspace.spec();
    boolean again = isKnownBad(spec.name().toString());
    // Forget the stopped holders, so that they are reported again at the next loss.
    synchronized (this) {
      open.keySet().removeIf(about -> about.startsWith(DaemonEvent.process(spec.name() + "", "")));
    }
    add(
        again ? EventName.LOCKSPACE_JOINED_AGAIN : EventName.LOCKSPACE_JOINED,
        spec.name(),
        Facts.host(spec.hostId(), lockspace.generation(), ""),
        (again
                ? "this host has joined %s again, as host id %d: guests can be started"
                : "this host has joined %s as host id %d")
            .formatted(Facts.store(spec), spec.hostId()));
  }

  @Override
  public void resumed(LockspaceView lockspace, Duration away) {
    LockspaceSpec spec = lockspace.spec();
    add(
        EventName.LOCKSPACE_RESUMED,
        spec.name(),
        Facts.host(spec.hostId(), lockspace.generation(), ""),
        "the daemon was restarted and has recovered the leases of this host, "
            + away.toSeconds()
            + " s after the last renewal");
    // After a longer gap the lease is still at risk, and the engine reports when that is over.
    if (isKnownBad(spec.name().toString()) && away.toSeconds() <= 4L * lockspace.ioTimeout()) {
      outOfRisk(spec.name());
    }
  }

  @Override
  public void joinFailed(LockspaceSpec lockspace, LeaseException why) {
    if (why.code() == ErrorCode.LEADER_VERSION) {
      addUnlessRepeated(
          EventName.UNKNOWN_LEASE_FORMAT,
          lockspace.name(),
          Map.of("file", Facts.place(lockspace.path(), lockspace.offset())),
          "this host cannot join lockspace " + lockspace.name() + ": " + why.getMessage());
    }
  }

  /**
   * Records that this host cannot join a store, and keeps trying. If a loss or a failed join is
   * already recorded, the reason is only logged.
   */
  public void cannotJoin(Name lockspace, String why) {
    if (isKnownBad(lockspace.toString())) {
      log.accept(System.Logger.Level.WARNING, why + "; retrying");
    } else {
      add(EventName.JOIN_FAILED, lockspace, "no guest can be started here: " + why);
    }
  }

  @Override
  public void renewed(Name lockspace, long timestamp) {
    if (isOpen(EventName.RENEWAL_FAILED, lockspace)) {
      forget(lockspace.toString());
    }
    engine.ifPresent(manager -> noteUnresponsiveHosts(manager.lockspaces(), lockspace));
  }

  /**
   * Records an event for each unresponsive host. The engine reports a host only later, when its
   * leases are lost.
   */
  private void noteUnresponsiveHosts(Lockspaces lockspaces, Name lockspace) {
    Optional<LockspaceView> own = lockspaces.find(lockspace);
    int ioTimeout = own.map(LockspaceView::ioTimeout).orElse(1);
    long ownHostId = own.map(view -> view.spec().hostId()).orElse(0L);
    long now = clock.bootNanos();
    long maxPause = Timing.maxPause(ioTimeout).toNanos();
    renewals.merge(
        lockspace,
        new SteadyRenewals(now, now + maxPause),
        (before, next) ->
            new SteadyRenewals(
                now > before.until() ? now + maxPause : before.from(), next.until()));
    for (HostView host : lockspaces.hostsIfKnown(lockspace)) {
      if (Heartbeat.isFoundUnresponsive(host, ioTimeout)
          && host.state() != HostState.DEAD
          && host.hostId() != ownHostId) {
        gone(lockspace, host);
      } else if (host.state() == HostState.LIVE
          && host.lastLive() == host.lastCheck()
          && isOpen(EventName.HOST_SILENT, lockspace, host)) {
        // The host had not yet failed in the engine's view, so the engine does not
        // report its return.
        hostChanged(lockspace, host);
      }
    }
  }

  /**
   * Records that a host is unresponsive. The failover service calls this after its own read of the
   * lockspace, because the engine would notice the missing heartbeat only at this host's next
   * renewal.
   */
  public void hostUnresponsive(Name lockspace, Member member) {
    engine.stream()
        .flatMap(manager -> manager.lockspaces().hostsIfKnown(lockspace).stream())
        .filter(
            host -> host.hostId() == member.hostId() && host.generation() == member.generation())
        .forEach(host -> gone(lockspace, host));
  }

  /** Whether the last event about a host says that it is unresponsive. */
  public boolean isUnresponsive(Name lockspace, Member member) {
    return open(DaemonEvent.host(lockspace.toString(), Long.toString(member.hostId())))
        .filter(event -> event.name() == EventName.HOST_SILENT)
        .filter(event -> Long.valueOf(member.generation()).equals(event.facts().get("generation")))
        .isPresent();
  }

  private boolean isOpen(EventName name, Name lockspace, HostView host) {
    return open(DaemonEvent.host(lockspace.toString(), Long.toString(host.hostId())))
        .filter(before -> before.name() == name)
        .isPresent();
  }

  private boolean isOpen(EventName name, Name lockspace) {
    return open(lockspace.toString()).filter(before -> before.name() == name).isPresent();
  }

  /** Records only the first failure, because a failed renewal is repeated at once. */
  @Override
  public void renewalFailed(Name lockspace, LeaseException why, Duration remaining) {
    if (open(lockspace.toString()).isEmpty()) {
      Optional<OutageView> outage = engine.flatMap(manager -> manager.outages().view(lockspace));
      add(
          EventName.RENEWAL_FAILED,
          lockspace,
          Map.of("remaining_seconds", remaining.toSeconds()),
          "a renewal failed, and is repeated; the leases of this host are good until %s: %s"
              .formatted(validUntil(remaining, outage, this::time), why.getMessage()));
    }
  }

  /** Says when the leases end without a renewal, and how far outage terms can postpone that. */
  static String validUntil(
      Duration remaining, Optional<OutageView> outage, Function<Duration, String> time) {
    return outage
        .filter(it -> remaining.isPositive() && it.untilLimit().compareTo(remaining) > 0)
        .filter(OutageView::survivesOutage)
        .map(
            it ->
                it.witnesses().isEmpty()
                    ? time.apply(it.untilLimit())
                    : "%s if the other hosts keep promising to wait, and at least until %s"
                        .formatted(time.apply(it.untilLimit()), time.apply(remaining)))
        .orElseGet(() -> time.apply(remaining));
  }

  /** The time of day after {@code left} from now, without a date. */
  private String time(Duration left) {
    Instant at = clock.wallTime().plus(left);
    return ClockTime.of(at, at);
  }

  @Override
  public void atRisk(Name lockspace, Duration remaining) {
    if (!isOpen(EventName.LEASE_AT_RISK, lockspace)) {
      add(
          EventName.LEASE_AT_RISK,
          lockspace,
          Map.of("remaining_seconds", remaining.toSeconds()),
          "this host cannot renew its leases%s; %s at %s unless it can by then"
              .formatted(inFileOf(lockspace), whoIsStopped(lockspace), time(remaining)));
    }
  }

  /** Records an event about the free space of a store, unless an event of that name is open. */
  public void storageSpace(EventName name, Name lockspace, String message) {
    if (open(DaemonEvent.space(lockspace.toString())).filter(it -> it.name() == name).isEmpty()) {
      add(name, lockspace, message);
    }
  }

  /** Whether this or an earlier daemon has last recorded that a store is full or nearly full. */
  public boolean isShortOfSpace(Name lockspace) {
    return isKnownBad(DaemonEvent.space(lockspace.toString()));
  }

  /** Records once that guests are surviving an outage of the storage of a lockspace. */
  public void storageOutage(Name lockspace, String message) {
    if (!isOpen(EventName.STORAGE_OUTAGE, lockspace)) {
      add(EventName.STORAGE_OUTAGE, lockspace, message);
    }
  }

  /**
   * Records that the storage of a lockspace has split, or that the split has ended.
   *
   * @param message describes the split; empty if there is none
   */
  public void storageSplit(Name lockspace, Optional<String> message) {
    if (message.isPresent()) {
      addUnlessRepeated(EventName.STORAGE_SPLIT, lockspace, Map.of(), message.get());
    } else if (isKnownBad(DaemonEvent.split(lockspace.toString()))) {
      add(
          EventName.STORAGE_SPLIT_ENDED,
          lockspace,
          "the split of the storage has ended; leases%s are granted again"
              .formatted(inFileOf(lockspace)));
    }
  }

  /**
   * Records that an outage would stop the guests, or that split storage would go undetected, unless
   * the last event says the same.
   *
   * @param hosts the hosts that have stopped answering
   */
  public void storageProtectionLost(Name lockspace, List<String> hosts, String message) {
    Map<String, Object> facts =
        hosts.isEmpty() ? Map.of() : Map.of("hosts", String.join(" ", hosts));
    addUnlessRepeated(EventName.STORAGE_PROTECTION_LOST, lockspace, facts, message);
  }

  /**
   * Records that the protection is back, if this or an earlier daemon has recorded {@link
   * #storageProtectionLost}, and none of the hosts that this event names is still unreachable.
   */
  public void storageProtectionBack(Name lockspace, List<String> unreachableHosts, String message) {
    open(DaemonEvent.protection(lockspace.toString()))
        .map(lost -> List.of(lost.facts().getOrDefault("hosts", "").toString().split(" ", -1)))
        .filter(named -> unreachableHosts.stream().noneMatch(named::contains))
        .ifPresent(_ -> add(EventName.STORAGE_PROTECTION_BACK, lockspace, message));
  }

  /** Returns " in PATH" for a lockspace, so that a message shows which storage it is about. */
  private String inFileOf(Name lockspace) {
    return engine
        .flatMap(manager -> manager.lockspaces().find(lockspace))
        .map(view -> " in " + Facts.store(view.spec()))
        .orElse("");
  }

  private String whoIsStopped(Name lockspace) {
    return engine
        .map(manager -> HolderNames.of(manager.leases().snapshot().holdersIn(lockspace)))
        .filter(holders -> !holders.isEmpty())
        .map(
            holders -> holders.describe() + (holders.isSingular() ? " is stopped" : " are stopped"))
        .orElse("they are lost");
  }

  @Override
  public void outOfRisk(Name lockspace) {
    String message = "this host renews its leases" + inFileOf(lockspace) + " again; none was lost";
    add(EventName.LEASE_SAFE_AGAIN, lockspace, message);
  }

  @Override
  public void lost(Name lockspace, LossReason reason, String message) {
    if (isOpen(EventName.LEASE_LOST, lockspace)) {
      return; // the previous daemon has recorded this loss
    }
    String lost =
        "the leases of this host"
            + inFileOf(lockspace)
            + " are lost, and guests that have them are stopped: ";
    switch (reason) {
      case EXPIRED, REPLACED -> add(EventName.LEASE_LOST, lockspace, lost + message);
      case CORRUPT -> add(EventName.HOST_ID_CONFLICT, lockspace, lost + message);
      case REMOVED, SHUTDOWN ->
          add(
              EventName.LOCKSPACE_LEFT,
              lockspace,
              "this host leaves lockspace " + lockspace + ": " + message);
    }
  }

  // ---- this host's guests ----

  @Override
  public void holderStopped(Name lockspace, HolderSnapshot holder, String action) {
    Map<String, Object> who = Facts.holder(holder.process().pid(), holder.label());
    addUnlessRepeated(EventName.HOLDER_KILLED, lockspace, who, Facts.message(holder, action));
  }

  @Override
  public void holderStuck(Name lockspace, int pid) {
    // The earlier event, about the request to stop, has the name of the holder.
    Map<String, Object> who =
        open(DaemonEvent.process(lockspace.toString(), Integer.toString(pid)))
            .map(DaemonEvent::facts)
            .orElse(Map.of("pid", pid));
    add(
        EventName.HOLDER_STUCK,
        lockspace,
        who,
        "process %d%s does not end; only its end or a reset of this host frees its leases"
            .formatted(pid, who.containsKey("holder") ? " (" + who.get("holder") + ")" : ""));
  }

  @Override
  public void writesMayLand(Name lockspace, LateWriter writer, Optional<Duration> untilReset) {
    String message = Facts.message(writer, untilReset.map(this::time));
    add(EventName.WRITES_MAY_LAND, lockspace, Facts.lateWriter(writer), message);
  }

  @Override
  public void leaseTakenOver(TakeOver takeOver) {
    Name lockspace = takeOver.lease().where().id().lockspace();
    add(EventName.LEASE_TAKEN_OVER, lockspace, Facts.takeOver(takeOver), Facts.message(takeOver));
  }

  @Override
  public void acquireEnded(AcquireRequest request, Optional<Refusal> refusal, Duration took) {
    Optional<LeaseRequest> lease =
        refusal.filter(why -> why.code() == ErrorCode.LEADER_VERSION).flatMap(Refusal::lease);
    if (lease.isPresent()) {
      Name lockspace = lease.get().where().id().lockspace();
      String message = "a lease was refused: " + refusal.orElseThrow().message();
      addUnlessRepeated(
          EventName.UNKNOWN_LEASE_FORMAT, lockspace, Facts.lease(lease.get()), message);
    }
  }

  // ---- this host's watchdog ----

  /** Records a change in the automatically chosen watchdog: that there is none, or is one again. */
  public void watchdog(boolean protects, String message) {
    if (!protects) {
      add(EventName.NO_WATCHDOG, NO_LOCKSPACE, message);
    } else if (isKnownBad(DaemonEvent.WATCHDOG)) {
      add(EventName.WATCHDOG_FOUND, NO_LOCKSPACE, message);
    } else {
      log.accept(System.Logger.Level.INFO, message);
    }
  }

  // ---- this host's configuration ----

  /**
   * Records that the daemon runs without a part of its configuration, or with that part again.
   *
   * @param part the name of the part
   */
  public void configuration(String part, boolean ignored, String message) {
    EventName name = ignored ? EventName.CONFIGURATION_IGNORED : EventName.CONFIGURATION_USED;
    add(name, NO_LOCKSPACE, Map.of("part", part), message);
  }

  /** Records that libvirt starts guests without leases, unless the last event says the same. */
  public void libvirtUnprotected(String message) {
    addUnlessRepeated(EventName.LIBVIRT_UNPROTECTED, NO_LOCKSPACE, Map.of(), message);
  }

  /** Records the end of {@link #libvirtUnprotected}, if this or an earlier daemon has begun it. */
  public void libvirtProtected() {
    if (isKnownBad(DaemonEvent.LIBVIRT)) {
      add(
          EventName.LIBVIRT_PROTECTED,
          NO_LOCKSPACE,
          "libvirt no longer starts guests without leases");
    }
  }

  // ---- other hosts ----

  /** Records a dead host only once, even across restarts, because its record may stay for years. */
  @Override
  public void hostChanged(Name lockspace, HostView host) {
    String about = DaemonEvent.host(lockspace.toString(), Long.toString(host.hostId()));
    switch (host.state()) {
      case FAIL, DEAD -> gone(lockspace, host);
      case FREE -> {
        if (HostNames.fencer(host.ownerName())
            .isPresent()) { // sanlock's format marks a fenced host as free
          gone(lockspace, host);
        } else if (!isOpen(EventName.HOST_OFFLINE, lockspace, host)) {
          forget(about);
        }
      }
      case LIVE -> {
        if (isKnownBad(about)) {
          addOfHost(
              EventName.HOST_BACK, lockspace, Facts.host(host), Facts.name(host) + " is back");
        } else {
          noteReturn(lockspace, host);
        }
        forget(about);
      }
      case UNKNOWN -> {
        // The host has not been watched long enough.
      }
    }
  }

  /**
   * Records the return of a host that has taken another host id, as a virtual machine does after a
   * power cut. Its former host id stays unresponsive or dead.
   */
  private synchronized void noteReturn(Name lockspace, HostView host) {
    String name = HostNames.displayName(host.ownerName());
    Optional<DaemonEvent> former =
        open.values().stream()
            .filter(
                event ->
                    event.name() == EventName.HOST_SILENT || event.name() == EventName.HOST_DEAD)
            .filter(
                event ->
                    event.lockspace().equals(lockspace.toString())
                        && name.equals(event.facts().get(HOST)))
            .filter(event -> !event.facts().containsKey(NEW_HOST_ID))
            .findAny();
    if (former.isPresent() && HostNames.identifiesHost(host.ownerName().toString())) {
      Map<String, Object> facts = Facts.host(host);
      facts.put(FORMER_HOST_ID, former.get().facts().getOrDefault("host_id", 0L));
      addOfHost(
          EventName.HOST_BACK,
          lockspace,
          facts,
          "host %s is back, as host id %d".formatted(name, host.hostId()));
    }
  }

  /**
   * Records an event about another host. Events beyond the rate limit are only counted. When a
   * network switch fails, or hosts are forged in the lockspace, the events of this host must not
   * wait behind hundreds of others, nor be pushed out by them.
   */
  private synchronized void addOfHost(
      EventName name, Name lockspace, Map<String, Object> facts, String message) {
    long now = clock.bootNanos();
    if (ofHosts == 0 || now - ofHostsSince > HOST_EVENT_WINDOW.toNanos()) {
      ofHosts = 0;
      ofHostsSince = now;
    }
    ofHosts++;
    if (ofHosts > MAX_HOST_EVENTS) {
      counts.merge(name, 1L, Long::sum);
    } else if (ofHosts == MAX_HOST_EVENTS) {
      add(name, lockspace, facts, message + "; there may be more: \"leasehold status\" shows all");
    } else {
      add(name, lockspace, facts, message);
    }
  }

  private void gone(Name lockspace, HostView host) {
    Optional<String> fencer = HostNames.fencer(host.ownerName());
    Optional<DaemonEvent> before =
        open(DaemonEvent.host(lockspace.toString(), Long.toString(host.hostId())));
    if (before.filter(event -> isGone(event, host)).isPresent() || mayBeHealthy(lockspace, host)) {
      return;
    }
    if (fencer.isPresent()) {
      // The fencing mark has replaced the host's name in its record, so take the name from the
      // earlier event.
      Optional<Object> name = before.flatMap(event -> Optional.ofNullable(event.facts().get(HOST)));
      Map<String, Object> facts = new LinkedHashMap<>(Facts.host(host));
      name.ifPresentOrElse(known -> facts.put(HOST, known), () -> facts.remove(HOST));
      facts.put("by", fencer.get());
      String id = "id " + host.hostId();
      String message =
          "an administrator on %s has confirmed host %s as fenced, so its disks are free"
              .formatted(fencer.get(), name.map(known -> known + " (host " + id + ")").orElse(id));
      addOfHost(EventName.HOST_FENCED, lockspace, facts, message);
    } else if (host.state() == HostState.DEAD) {
      String advice = "\"leasehold status\" says which of its guests are down, and what to do";
      reportGone(
          EventName.HOST_DEAD, lockspace, host, "is dead, and its disks are free; " + advice);
    } else if (before.filter(event -> event.name() != EventName.HOST_OFFLINE).isEmpty()
        && renewsSteadily(lockspace)) {
      reportGone(
          EventName.HOST_SILENT,
          lockspace,
          host,
          "is unresponsive: its heartbeat on the storage has stopped");
    }
  }

  /** Records that a host id is unresponsive or dead, and names a live host of the same name. */
  private void reportGone(EventName name, Name lockspace, HostView host, String state) {
    Map<String, Object> facts = Facts.host(host);
    Optional<HostView> successor = successor(lockspace, host);
    successor.ifPresent(it -> facts.put(NEW_HOST_ID, it.hostId()));
    // The host of that name may be another machine, such as the original of a clone.
    String namesake =
        successor
            .map(it -> " (a host of that name is alive, as host id " + it.hostId() + ")")
            .orElse("");
    synchronized (this) {
      // The engine and the failover may find a host unresponsive at the same moment.
      if (name != EventName.HOST_SILENT || !isOpen(name, lockspace, host)) {
        addOfHost(name, lockspace, facts, Facts.name(host) + " " + state + namesake);
      }
    }
  }

  private boolean renewsSteadily(Name lockspace) {
    SteadyRenewals steady = renewals.get(lockspace);
    long now = clock.bootNanos();
    return steady == null || (now >= steady.from() && now <= steady.until());
  }

  /** Records once that a host has left the lockspace in an orderly way, and has not come back. */
  public void hostOffline(Name lockspace, Member host, String name, String message) {
    if (open(DaemonEvent.host(lockspace.toString(), Long.toString(host.hostId()))).isEmpty()) {
      Map<String, Object> facts = Facts.host(host.hostId(), host.generation(), name);
      addOfHost(EventName.HOST_OFFLINE, lockspace, facts, message);
    }
  }

  /** Whether this event has already reported the host's present generation as gone. */
  private static boolean isGone(DaemonEvent event, HostView host) {
    boolean told = event.name() == EventName.HOST_DEAD || event.name() == EventName.HOST_FENCED;
    return told && Long.valueOf(host.generation()).equals(event.facts().get("generation"));
  }

  /**
   * Whether an unresponsive record only belongs to a {@code leasehold run}, or to a daemon that has
   * since joined under another host id.
   */
  private boolean mayBeHealthy(Name lockspace, HostView unresponsive) {
    return HostNames.isRun(unresponsive.ownerName().toString())
        || liveHosts(lockspace)
            .anyMatch(
                other ->
                    other.hostId() != unresponsive.hostId()
                        && other.ownerName().equals(unresponsive.ownerName()));
  }

  /**
   * Returns another live daemon with this host's name. A daemon gets a new owner name at each
   * start, so the host name is the only sign that the two are the same host.
   */
  private Optional<HostView> successor(Name lockspace, HostView former) {
    String name = HostNames.displayName(former.ownerName());
    return liveHosts(lockspace)
        .filter(
            other ->
                other.hostId() != former.hostId()
                    && HostNames.identifiesHost(other.ownerName().toString()))
        .filter(other -> HostNames.displayName(other.ownerName()).equals(name))
        .findFirst();
  }

  private Stream<HostView> liveHosts(Name lockspace) {
    return engine.stream()
        .flatMap(manager -> manager.lockspaces().hostsIfKnown(lockspace).stream())
        .filter(host -> host.state() == HostState.LIVE);
  }

  /** Records that {@code fence_command} has failed to fence a host. */
  public void fenceFailed(Name lockspace, HostView host, String message) {
    add(EventName.FENCE_FAILED, lockspace, Facts.host(host), message);
  }

  /** Records an event about the cluster's settings. */
  public void ofSettings(EventName name, Map<String, Object> facts, String message) {
    add(name, Name.of(LeaseholdConfig.LOCKSPACE), facts, message);
  }
}
