// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.cluster.Heartbeat;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventName;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.DeltaHostName;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Reports the other hosts that are unresponsive, and records the moment at which such a host counts
 * as dead or is fenced. The record of a dead host may stay for years, so that host is no longer
 * listed, but its problem does not end before it is back or fenced. Thread-safe; never blocks.
 */
public final class HostAlarms {
  /**
   * The most unresponsive hosts that are listed for the lease store, and for all other lockspaces.
   */
  public static final int MAX_LISTED = 32;

  private static final int MAX_GONE = 1000;

  private record Slot(String lockspace, long hostId) {
    Slot(Name lockspace, long hostId) {
      this(lockspace.toString(), hostId);
    }

    boolean isInStore() {
      return StoreAddress.isStore(lockspace);
    }
  }

  private record Unresponsive(long generation, Problem problem, Optional<Problem> failedFencing) {}

  /**
   * The period, in nanoseconds of the boot-time clock, in which this host judges the heartbeats of
   * other hosts. After a gap in its own renewals it gives them time to renew, because the storage
   * may have been unavailable for all hosts.
   */
  private record SteadyRenewals(long from, long until) {}

  private final EventLog events;
  private final Clock clock;
  private final Function<Name, List<HostView>> hostsOf;
  private final RateLimit deaths;
  private final Map<Name, SteadyRenewals> renewals = new HashMap<>();
  private final Map<Slot, Unresponsive> unresponsive = new LinkedHashMap<>();

  /** The last live record of each host id in the lease store, since a fencing erases its name. */
  private final Map<Slot, HostView> lastLive = new HashMap<>();

  /** The generation of each host id that was recorded as dead or fenced. */
  private final SequencedMap<Slot, Long> gone = new LinkedHashMap<>();

  HostAlarms(EventLog events, Clock clock, Function<Name, List<HostView>> hostsOf) {
    this.events = events;
    this.clock = clock;
    this.hostsOf = hostsOf;
    this.deaths = new RateLimit(clock, ProblemTracker.MAX_NOTIFIED, Duration.ofSeconds(30));
  }

  /** Takes an event of an earlier daemon, so that no death is recorded twice. */
  synchronized void resume(DaemonEvent event) {
    if ((event.is(EventName.HOST_DEAD) || event.is(EventName.HOST_FENCED))
        && event.facts().get("host_id") instanceof Long hostId
        && event.facts().get("generation") instanceof Long generation) {
      gone.put(new Slot(event.lockspace(), hostId), generation);
    }
  }

  /** Returns the unresponsive hosts, and the failures to fence them. */
  public synchronized List<Problem> problems() {
    return unresponsive.values().stream()
        .flatMap(it -> Stream.concat(Stream.of(it.problem()), it.failedFencing().stream()))
        .toList();
  }

  /** Whether a host is listed as unresponsive. */
  public synchronized boolean isUnresponsive(Name lockspace, Member member) {
    Unresponsive known = unresponsive.get(new Slot(lockspace, member.hostId()));
    return known != null && known.generation() == member.generation();
  }

  /**
   * Checks the heartbeats after a renewal. The engine reports a host only when its leases are lost.
   */
  synchronized void renewed(LockspaceView own) {
    Name lockspace = own.spec().name();
    long now = clock.bootNanos();
    long maxPause = Timing.maxPause(own.ioTimeout()).toNanos();
    renewals.merge(
        lockspace,
        new SteadyRenewals(now, now + maxPause),
        (before, next) ->
            new SteadyRenewals(
                now > before.until() ? now + maxPause : before.from(), next.until()));
    for (HostView host : hostsOf.apply(lockspace)) {
      boolean isMissing = Heartbeat.isFoundUnresponsive(host, own.ioTimeout());
      if (host.state() == HostState.DEAD || host.state() == HostState.FREE) {
        // The engine drops its notifications in a flood.
        if (unresponsive.containsKey(new Slot(lockspace, host.hostId()))) {
          changed(lockspace, host);
        }
      } else if (isMissing && host.hostId() != own.spec().hostId()) {
        missing(lockspace, host);
      } else if (hasJustRenewed(host)) {
        changed(lockspace, host);
      }
    }
  }

  private static boolean hasJustRenewed(HostView host) {
    return host.state() == HostState.LIVE && host.lastLive() == host.lastCheck();
  }

  /**
   * Reports that a host is unresponsive. The failover service calls this after its own read of the
   * lockspace, because the engine would notice the missing heartbeat only at this host's next
   * renewal.
   */
  public synchronized void foundUnresponsive(Name lockspace, Member member) {
    hostsOf.apply(lockspace).stream()
        .filter(it -> it.hostId() == member.hostId() && it.generation() == member.generation())
        .forEach(host -> missing(lockspace, host));
  }

  /** Reports that {@code fence_command} has failed, until the host is back, dead or fenced. */
  public synchronized void fenceFailed(Name lockspace, HostView host, String message) {
    Problem failure = problemOf(ProblemKind.FENCE_FAILED, lockspace, host).because(message);
    missing(lockspace, host);
    unresponsive.computeIfPresent(
        new Slot(lockspace, host.hostId()),
        (_, it) -> new Unresponsive(it.generation(), it.problem(), Optional.of(failure)));
    events.problems().beginOrRestate(failure);
  }

  synchronized void changed(Name lockspace, HostView host) {
    Slot slot = new Slot(lockspace, host.hostId());
    // sanlock's format marks a fenced host as free.
    if (isFenced(host) || host.state() == HostState.FAIL || host.state() == HostState.DEAD) {
      missing(lockspace, host);
    } else if (host.state() == HostState.FREE || hasJustRenewed(host)) {
      gone.remove(slot);
      unresponsive.remove(slot);
    }
    if (hasJustRenewed(host) && slot.isInStore() && !isFenced(host)) {
      lastLive.put(slot, host);
    }
    if (hasJustRenewed(host)) {
      // A virtual machine takes another host id after a power cut.
      unresponsive
          .entrySet()
          .removeIf(it ->
              it.getKey().lockspace().equals(slot.lockspace())
                  && isDaemonOf(it.getValue().problem().get(Field.HOST), host));
    }
  }

  /** Stops listing the hosts of a lockspace that this host no longer reads. */
  synchronized void left(Name lockspace) {
    unresponsive.keySet().removeIf(slot -> slot.lockspace().equals(lockspace.toString()));
  }

  private void missing(Name lockspace, HostView host) {
    Slot slot = new Slot(lockspace, host.hostId());
    if (Objects.equals(gone.get(slot), host.generation())
        || HostNames.isRun(host.ownerName().toString())) {
      return;
    }
    if (isFenced(host) || host.state() == HostState.DEAD) {
      Optional<Problem> before =
          Optional.ofNullable(unresponsive.remove(slot)).map(Unresponsive::problem);
      gone.put(slot, host.generation());
      if (gone.size() > MAX_GONE) {
        gone.pollFirstEntry();
      }
      if (deaths.take("")) {
        recordGone(lockspace, host, before);
      }
    } else if (!unresponsive.containsKey(slot)
        && unresponsive.keySet().stream().filter(it -> it.isInStore() == slot.isInStore()).count()
            < MAX_LISTED
        && renewsSteadily(lockspace)
        && successor(lockspace, host).isEmpty()) {
      Problem problem = problemOf(ProblemKind.HOST_SILENT, lockspace, host);
      unresponsive.put(slot, new Unresponsive(host.generation(), problem, Optional.empty()));
      events.problems().begin(problem);
    }
  }

  /** The event is about the host's incident, so that the end of that incident closes both. */
  private void recordGone(Name lockspace, HostView host, Optional<Problem> before) {
    Optional<String> fencer = HostNames.fencer(host.ownerName());
    Optional<HostView> successor = successor(lockspace, host);
    // The fencing mark has replaced the host's name in its record.
    String name =
        fencer.isPresent()
            ? before.map(Problem::subject).or(() -> formerName(lockspace, host)).orElse("")
            : HostNames.displayName(host.ownerName());
    Map<String, Object> facts = Facts.host(host.hostId(), host.generation(), name);
    fencer.ifPresent(by -> facts.put("by", by));
    before.ifPresent(it -> facts.put(DaemonEvent.ABOUT, events.incidents().idOf(it)));
    String id = "host id " + host.hostId();
    String who = name.isEmpty() ? id : "host %s (%s)".formatted(name, id);
    if (fencer.isPresent()) {
      // The record does not say whether a person or fence_command has confirmed that.
      String message =
          "%s was confirmed as fenced on %s, so its disks are free".formatted(who, fencer.get());
      events.add(EventName.HOST_FENCED, lockspace, facts, message + deaths.note(""));
    } else if (successor.filter(it -> it.ownerName().equals(host.ownerName())).isEmpty()) {
      // The host of that name may be another machine, such as the original of a clone.
      String namesake =
          successor
              .map(it -> " (a host of that name is alive, as host id " + it.hostId() + ")")
              .orElse("");
      String message =
          "%s is down; \"leasehold status\" says which of its guests are down, and what to do%s"
              .formatted(who, namesake);
      events.add(EventName.HOST_DEAD, lockspace, facts, message + deaths.note(""));
    }
  }

  private Optional<String> formerName(Name lockspace, HostView fenced) {
    return Optional.ofNullable(lastLive.get(new Slot(lockspace, fenced.hostId())))
        .filter(it -> it.generation() == fenced.generation())
        .map(it -> HostNames.displayName(it.ownerName()));
  }

  private static Problem problemOf(ProblemKind kind, Name lockspace, HostView host) {
    return Facts.in(lockspace, kind.problem())
        .with(Field.HOST, HostNames.displayName(host.ownerName()))
        .with(Field.HOST_ID, host.hostId());
  }

  private boolean renewsSteadily(Name lockspace) {
    SteadyRenewals steady = renewals.get(lockspace);
    long now = clock.bootNanos();
    return steady == null || (now >= steady.from() && now <= steady.until());
  }

  /**
   * Returns another live daemon with this host's name. A daemon gets a new owner name at each
   * start, so the host name is the only sign that the two are the same host.
   */
  private Optional<HostView> successor(Name lockspace, HostView former) {
    String name = HostNames.displayName(former.ownerName());
    return hostsOf.apply(lockspace).stream()
        .filter(it -> it.state() == HostState.LIVE && it.hostId() != former.hostId())
        .filter(it -> it.ownerName().equals(former.ownerName()) || isDaemonOf(name, it))
        .findFirst();
  }

  private static boolean isDaemonOf(String name, HostView host) {
    return HostNames.identifiesHost(host.ownerName().toString())
        && HostNames.displayName(host.ownerName()).equals(name);
  }

  private static boolean isRenewing(HostView host) {
    return host.state() == HostState.LIVE
        && !Heartbeat.isFoundUnresponsive(host, Timing.DEFAULT.ioTimeout());
  }

  private static boolean isFenced(HostView host) {
    return HostNames.fencer(host.ownerName()).isPresent();
  }

  /**
   * Whether a problem that names a host may last although it is not found, because that host has
   * not been seen to renew. A new daemon needs minutes to find again that a host is dead.
   */
  boolean mayPersist(Name lockspace, Problem problem) {
    List<HostView> hosts = hostsOf.apply(lockspace);
    String name = problem.get(Field.HOST);
    String hostId = problem.get(Field.HOST_ID);
    boolean isSilence = problem.kind() == ProblemKind.HOST_SILENT;
    if (hosts.stream().anyMatch(it -> isRenewing(it) && isDaemonOf(name, it))) {
      return false;
    }
    return hosts.isEmpty()
        || hosts.stream()
            .filter(it -> hostId.isEmpty() || hostId.equals(Long.toString(it.hostId())))
            .filter(it -> !isFenced(it) && DeltaHostName.in(it.ownerName()).standsFor(name))
            .anyMatch(it ->
                switch (it.state()) {
                  case UNKNOWN, FAIL -> true;
                  case LIVE -> !isRenewing(it);
                  case DEAD -> isSilence;
                  case FREE -> false;
                });
  }
}
