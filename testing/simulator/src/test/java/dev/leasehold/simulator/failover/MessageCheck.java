// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.daemon.events.Messenger;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.PublishedAlarms.Message;
import dev.leasehold.ha.record.PublishedAlarms.Restart;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.report.Report.Absence;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.status.HostAbsent;
import dev.leasehold.report.status.Incident;
import dev.leasehold.report.status.Incidents;
import dev.leasehold.simulator.kernel.Invariant;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Keeps what has really happened to the hosts and the guests, and checks each field of each message
 * against that:
 *
 * <ul>
 *   <li>{@code false-absence}: a host is called absent only if it has missed its renewals, or has
 *       given up that delta lease. Its last heartbeat is that of this absence.
 *   <li>{@code false-down}: a guest is called down only if it has not run, or has run on a host
 *       that has missed its renewals.
 *   <li>{@code false-restart}: a restart has happened on the named host at the named time, after
 *       the named end, and after no longer a silence than the message says.
 *   <li>{@code false-end}: a host is called back only if it renews, and a guest is called running
 *       only where it runs.
 *   <li>{@code untold}: see {@link #untold}.
 * </ul>
 *
 * <p>A host needs time to learn of a change, so a statement counts as true if it was true lately.
 */
final class MessageCheck {
  /** A daemon polls every two seconds, and rounds its times down to whole seconds. */
  private static final long ROUNDING = 4 * World.SECOND;

  /** So many transfers in a row may lie between a change and its message. */
  private static final int SLOW_READING = 100;

  /** A process in which a guest's CPUs have begun to run. */
  private record Run(Qemu qemu, Vm.Start how, long since) {}

  private final World world;
  private final List<Qemu> processes = new ArrayList<>();
  private final List<Run> runs = new ArrayList<>();

  /** When each run was first seen in its guest's record. */
  private final Map<Run, Long> recordedAt = new HashMap<>();

  /** When each host was told that a renewal had succeeded. */
  private final Map<FailoverHost, NavigableSet<Long>> renewals = new HashMap<>();

  /**
   * When each delta lease has changed on the disk. A renewal that has failed may land all the same.
   */
  private final Map<Member, NavigableMap<Long, Long>> heartbeats = new HashMap<>();

  /** When each delta lease was first found to be released, or replaced by a later generation. */
  private final Map<Member, Long> overwrittenAt = new HashMap<>();

  private final Map<String, Messenger.Sent> lastOfIncident = new TreeMap<>();
  private final Map<Messenger.Sent, FailoverHost> senders = new IdentityHashMap<>();
  private final List<String> mail = new ArrayList<>();

  MessageCheck(World world) {
    this.world = world;
  }

  // ---- the truth ----

  void hasRenewed(FailoverHost host) {
    renewalsOf(host).add(now());
  }

  /**
   * Reads the delta leases and the records, past all faults. Each poll of a daemon calls this
   * first.
   */
  void readStorage() {
    for (Run run : runs) {
      if (!recordedAt.containsKey(run)
          && run.qemu().runs()
          && run.qemu().guest().stored().filter(run.qemu()::isOf).isPresent()) {
        recordedAt.put(run, now());
      }
    }

    for (FailoverHost host : world.hosts()) {
      byte[] sector =
          world.disk().find(world.store().lockspacePath()).orElseThrow().sector(host.hostId() - 1);
      LeaderRecord lease = LeaderRecord.decode(MemorySegment.ofArray(sector), 0);
      Member member = new Member(host.hostId(), lease.ownerGeneration());
      NavigableMap<Long, Long> seen = heartbeatsOf(member);
      overwrittenAt.putIfAbsent(new Member(host.hostId(), lease.ownerGeneration() - 1), now());
      if (lease.isFree()) {
        overwrittenAt.putIfAbsent(member, now());
      } else if (!seen.containsValue(lease.timestamp())) {
        seen.put(now(), lease.timestamp());
      }
    }
  }

  /**
   * Whether a host's delta lease has changed since a time, although none of its renewals has
   * succeeded.
   */
  boolean hasOnlyLateRenewal(FailoverHost host, long since) {
    return renewalsOf(host).ceiling(since) == null && hasHeartbeat(host, since);
  }

  private boolean hasHeartbeat(FailoverHost host, long since) {
    return heartbeats.entrySet().stream()
        .anyMatch(
            it -> it.getKey().hostId() == host.hostId() && it.getValue().ceilingKey(since) != null);
  }

  private NavigableMap<Long, Long> heartbeatsOf(Member member) {
    return heartbeats.computeIfAbsent(member, _ -> new TreeMap<>());
  }

  void hasProcess(Qemu qemu) {
    processes.add(qemu);
  }

  void beginsToRun(Qemu qemu, Vm.Start how) {
    runs.add(new Run(qemu, how, now()));
  }

  private NavigableSet<Long> renewalsOf(FailoverHost host) {
    return renewals.computeIfAbsent(host, _ -> new TreeSet<>());
  }

  private long now() {
    return world.scheduler().now();
  }

  private long io() {
    return world.settings().timing().io().toNanos();
  }

  /**
   * Returns the time after which every change should be known. Slow storage delays each reading.
   */
  private long lately() {
    return now()
        - HeadlineCheck.limit(world.settings().timing()).toNanos()
        - SLOW_READING * world.faults().latency();
  }

  /** Converts a time by the clock of a host into that of the simulation. */
  private long timeOf(Instant shown, FailoverHost clock) {
    return now() - Duration.between(shown, clock.now()).toNanos();
  }

  /** Whether a host has been overdue with a renewal at any time since another time. */
  private boolean hasMissedRenewal(FailoverHost host, long since) {
    long next = now();
    for (long at : renewalsOf(host).descendingSet()) {
      if (next - at > 3 * io() || at < since) {
        return next - at > 3 * io();
      }
      next = at;
    }
    return true;
  }

  private Stream<Run> runsOf(String guest) {
    return runs.stream().filter(it -> it.qemu().definition().name().equals(guest));
  }

  /** Returns the run in which a guest has written all the time since another time. */
  private Optional<Run> steadyRun(String guest, long since) {
    return runsOf(guest)
        .filter(it ->
            it.since() < since
                && it.qemu().runs()
                && it.qemu().halt().isEmpty()
                && it.qemu().steadySince() < since)
        .findAny();
  }

  /** Whether all hosts have had the time to read of a run. Only its record tells them of it. */
  private boolean isRecorded(Run run) {
    return recordedAt.getOrDefault(run, Long.MAX_VALUE) < lately();
  }

  private FailoverHost host(String name) {
    return world.hosts().stream()
        .filter(it -> it.toString().equals(name))
        .findFirst()
        .orElseThrow();
  }

  // ---- the checks ----

  private void require(
      boolean isTrue, Invariant invariant, FailoverHost speaker, Object statement) {
    if (!isTrue) {
      world.scheduler().fail(invariant, speaker + " says: " + statement);
    }
  }

  /** Checks the facts of an incident that a host shows, or tells of. */
  void check(FailoverHost speaker, Incident incident) {
    if (incident instanceof HostAbsent absent) {
      check(speaker, absent);
    } else if (incident instanceof Incident.GuestDown down) {
      require(
          steadyRun(down.guest(), lately())
              .filter(it -> isRecorded(it) && !hasMissedRenewal(it.qemu().host(), lately()))
              .isEmpty(),
          Invariant.FALSE_DOWN,
          speaker,
          down.summary());
    }
  }

  private void check(FailoverHost speaker, HostAbsent incident) {
    Absence said = incident.host();
    FailoverHost host = host(said.name());
    boolean hasLeft =
        said.member().generation() != 0
            && !host.daemon().flatMap(it -> it.watch().member()).equals(Optional.of(said.member()));
    require(
        hasLeft || hasMissedRenewal(host, lately()),
        Invariant.FALSE_ABSENCE,
        speaker,
        incident.summary());
    said.lastHeartbeat()
        .ifPresent(at ->
            require(
                isLastHeartbeat(timeOf(at, speaker), said.member(), lately(), speaker),
                Invariant.FALSE_ABSENCE,
                speaker,
                said));
    for (Guest guest : incident.guests()) {
      require(
          steadyRun(guest.name(), lately())
              .filter(it -> !it.qemu().host().equals(host) && isRecorded(it))
              .isEmpty(),
          Invariant.FALSE_DOWN,
          speaker,
          incident.summary());
    }
    world.count("checked: an absence");
  }

  /**
   * Whether a delta lease has changed about a time, and not again before another. An observer sees
   * a heartbeat at its own next renewal. If it has missed renewals itself, it may have seen that
   * heartbeat much later, or not at all. It also misses a heartbeat that a release or a join has
   * overwritten between two of its renewals.
   */
  private boolean isLastHeartbeat(long told, Member member, long until, FailoverHost observer) {
    long slack = 3 * io() + ROUNDING;
    Long real = heartbeatsOf(member).floorKey(Math.max(until, told + ROUNDING));
    if (real == null) {
      return false;
    }
    Long lastLasting =
        overwrittenAt.containsKey(member)
            ? heartbeatsOf(member).floorKey(overwrittenAt.get(member) - 2 * io())
            : null;
    return Math.abs(told - real) <= slack
        || (lastLasting != null && Math.abs(told - lastLasting) <= slack)
        || hasMissedRenewal(observer, Math.min(told, real) - slack);
  }

  /** Checks each field of a message. */
  void check(FailoverHost speaker, Messenger.Sent sent) {
    Message message = sent.message();
    sent.incident().ifPresent(it -> check(speaker, it));
    sent.restarts().forEach(it -> check(speaker, it));
    if (!message.isEnd()) {
      return;
    }
    for (FailoverHost host : world.hosts()) {
      if (message.text().startsWith(host + " is back")) {
        boolean hasLanded = !host.equals(speaker) && hasHeartbeat(host, lately());
        require(
            hasLanded || renewalsOf(host).ceiling(lately()) != null,
            Invariant.FALSE_END,
            speaker,
            message.text());
        world.count("checked: a return");
      }
      for (Vm guest : world.guests()) {
        if (message.text().startsWith("guest " + guest + " is running on " + host)) {
          require(
              runsOf(guest.toString())
                  .map(Run::qemu)
                  .anyMatch(
                      it -> it.host().equals(host) && (it.runs() || it.lastWriteAt() >= lately())),
              Invariant.FALSE_END,
              speaker,
              message.text());
        }
      }
    }
  }

  private void check(FailoverHost speaker, Restart restart) {
    FailoverHost host = host(restart.host());
    long at = timeOf(restart.at(), host);
    Optional<Run> real =
        runsOf(restart.guest())
            .filter(it -> it.how() == Vm.Start.RESTART && it.qemu().host().equals(host))
            .filter(it ->
                it.since() <= at + ROUNDING
                    && (it.since() >= at - ROUNDING - (now() - lately())
                        || hasMissedRenewal(host, it.since())))
            .reduce((_, later) -> later);
    require(real.isPresent(), Invariant.FALSE_RESTART, speaker, restart);
    if (real.isEmpty()) {
      return;
    }
    if (restart.end() == End.CRASHED) {
      // A process that has died in its start or its arrival counts, although its CPUs have never
      // run.
      boolean hasCrashed =
          processes.stream()
              .takeWhile(it -> !it.equals(real.get().qemu()))
              .filter(it -> it.guest().equals(real.get().qemu().guest()))
              .anyMatch(it ->
                  it.ending() == End.CRASHED
                      || it.phase() == Qemu.Phase.STARTING
                      || it.phase() == Qemu.Phase.ARRIVING);
      require(hasCrashed, Invariant.FALSE_RESTART, speaker, restart);
    }
    for (FailoverHost former : world.hosts()) {
      if (restart.incident().equals(Incidents.ofHost(former.toString()))) {
        require(
            former.selves().containsKey(restart.lost().hostId()),
            Invariant.FALSE_RESTART,
            speaker,
            restart);
      }
    }
    // A renewal that has hung may land after the restarting host's last read of the lockspace.
    long lastRead = at - 2 * io();
    restart
        .silence()
        .map(it -> at - it.toNanos())
        .ifPresent(told ->
            require(
                isLastHeartbeat(told, restart.lost(), at, host)
                    || isLastHeartbeat(told, restart.lost(), lastRead, host),
                Invariant.FALSE_RESTART,
                speaker,
                restart));
    world.count("checked: a restart");
  }

  // ---- what has reached the administrator ----

  void deliver(FailoverHost sender, Messenger.Sent sent) {
    Message message = sent.message();
    senders.put(sent, sender);
    lastOfIncident.merge(
        message.id(), sent, (old, _) -> old.message().serial() > message.serial() ? old : sent);
    String level = message.isEnd() ? "ok" : message.cause().isAlarming() ? "error" : "warning";
    String line = "%s mails %s about %s: %s".formatted(sender, level, message.id(), message.text());
    sender.log(line);
    world.count("mail: " + level);
    mail.add(
        line.replaceAll("([0-9-]{10} )?\\d\\d:\\d\\d:\\d\\d", "TIME")
            .replaceAll("\\d+ s\\b", "N s"));
  }

  /** Returns the messages since the last call, without the times, which depend on each I/O. */
  List<String> takeMail() {
    List<String> taken = List.copyOf(mail);
    mail.clear();
    return taken;
  }

  /**
   * Says what the last messages leave untrue once all faults are over: a dead host has no open
   * message, a guest that stays down has none, or a host or guest that is well still has one.
   *
   * @param isAlarm whether a guest is down for a reason that the hosts can see
   */
  Optional<String> untold(Predicate<Vm> isAlarm) {
    for (FailoverHost host : world.hosts()) {
      if (host.isPermanentlyDead() && !isOpen(Incidents.ofHost(host.toString()))) {
        return Optional.of("the death of " + host);
      }
      if (!host.isPermanentlyDead()
          && awaitsEnd(Incidents.ofHost(host.toString()))
          && world.guests().stream().noneMatch(Vm::isDown)) {
        return Optional.of("the return of " + host);
      }
    }
    for (Vm guest : world.guests()) {
      boolean isOpen = isOpen(Incidents.ofGuest(guest.toString()));
      if (awaitsEnd(Incidents.ofGuest(guest.toString())) && guest.isRecordedAsRunning()) {
        return Optional.of("the start of " + guest);
      }
      if (!isOpen
          && isAlarm.test(guest)
          && guest.stored().filter(it -> isOpen(Incidents.ofHost(it.run().host()))).isEmpty()) {
        return Optional.of("the downtime of " + guest);
      }
    }
    return Optional.empty();
  }

  /** No host can know of a message whose sender has died for good before it was on the storage. */
  private boolean awaitsEnd(String id) {
    if (!isOpen(id)) {
      return false;
    }
    Messenger.Sent last = lastOfIncident.get(id);
    return !senders.get(last).isPermanentlyDead()
        || world.records().run(GuestStore::offers).stream()
            .flatMap(it -> it.bulletin().alarms().messages().stream())
            .anyMatch(it -> it.id().equals(id) && it.serial() >= last.message().serial());
  }

  private boolean isOpen(String id) {
    return lastOfIncident.containsKey(id) && !lastOfIncident.get(id).message().isEnd();
  }
}
