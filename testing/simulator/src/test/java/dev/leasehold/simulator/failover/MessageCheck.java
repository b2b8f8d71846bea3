// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.daemon.events.Messenger;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.PublishedAlarms.Message;
import dev.leasehold.ha.record.PublishedAlarms.Restart;
import dev.leasehold.lease.Member;
import dev.leasehold.report.Report.Absence;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.status.HostAbsent;
import dev.leasehold.report.status.Incident;
import dev.leasehold.report.status.Incidents;
import dev.leasehold.simulator.kernel.Invariant;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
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

  private final Heartbeats heartbeats;
  private final Map<String, Messenger.Sent> lastOfIncident = new TreeMap<>();
  private final Map<Messenger.Sent, FailoverHost> senders = new IdentityHashMap<>();
  private final List<String> mail = new ArrayList<>();

  MessageCheck(World world) {
    this.world = world;
    this.heartbeats = new Heartbeats(world);
  }

  // ---- the truth ----

  Heartbeats heartbeats() {
    return heartbeats;
  }

  /** Reads the records, past all faults. Each poll of a daemon calls this first. */
  void readRecords() {
    for (Run run : runs) {
      if (!recordedAt.containsKey(run)
          && run.qemu().runs()
          && run.qemu().guest().stored().filter(run.qemu()::isOf).isPresent()) {
        recordedAt.put(run, now());
      }
    }
  }

  void hasProcess(Qemu qemu) {
    processes.add(qemu);
  }

  void beginsToRun(Qemu qemu, Vm.Start how) {
    runs.add(new Run(qemu, how, now()));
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
              .filter(
                  it -> isRecorded(it) && !heartbeats.hasMissedRenewal(it.qemu().host(), lately()))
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
        hasLeft || heartbeats.hasMissedRenewal(host, lately()),
        Invariant.FALSE_ABSENCE,
        speaker,
        incident.summary());
    if (said.lastHeartbeat().isPresent()) {
      long told = timeOf(said.lastHeartbeat().get(), speaker);
      if (!heartbeats.isLast(told, said.member(), lately(), speaker)) {
        failHeartbeat(
            KnownFailure.HEARTBEAT_AFTER_A_GAP, speaker, said, told, said.member(), speaker);
      }
    }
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
   * Reports a wrong time of a member's last heartbeat.
   *
   * @param afterGap the failure if the observer has missed its own renewals about that time
   */
  private void failHeartbeat(
      KnownFailure afterGap,
      FailoverHost speaker,
      Object statement,
      long told,
      Member member,
      FailoverHost observer) {
    String details =
        "%s says: %s; that is a heartbeat at %d s, but the last one was at %s"
            .formatted(
                speaker,
                statement,
                told / World.SECOND,
                heartbeats.last(member).map(it -> it / World.SECOND + " s").orElse("no time"));
    if (heartbeats.isGapBetween(told, member, observer)) {
      world.fail(afterGap, details);
    } else {
      world.scheduler().fail(afterGap.invariant(), details);
    }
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
        boolean hasLanded = !host.equals(speaker) && heartbeats.hasLanded(host, lately());
        require(
            hasLanded || heartbeats.hasRenewedSince(host, lately()),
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
                        || heartbeats.hasMissedRenewal(host, it.since())))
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
    if (restart.silence().isPresent()) {
      long told = at - restart.silence().get().toNanos();
      if (!heartbeats.isLast(told, restart.lost(), lastRead, host)) {
        failHeartbeat(
            KnownFailure.SILENCE_AFTER_A_GAP, speaker, restart, told, restart.lost(), host);
      }
    }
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
    mail.add(withoutTimes(line));
  }

  /** Replaces the times in a text, because they depend on each I/O. */
  static String withoutTimes(String text) {
    return text.replaceAll("([0-9-]{10} )?\\d\\d:\\d\\d:\\d\\d", "TIME")
        .replaceAll("\\d+ s\\b", "N s");
  }

  /** Returns the messages since the last call, without their times. */
  List<String> takeMail() {
    List<String> taken = List.copyOf(mail);
    mail.clear();
    return taken;
  }

  /**
   * A fact of which no message tells.
   *
   * @param lost the member whose death is that fact, or has caused it
   */
  record Untold(String what, Optional<Member> lost) {}

  /**
   * Says what the last messages leave untrue once all faults are over: a dead host has no open
   * message, no open message names a guest that stays down, or a host or guest that is well still
   * has one.
   *
   * @param isAlarm whether a guest is down for a reason that the hosts can see
   */
  List<Untold> untold(Predicate<Vm> isAlarm) {
    List<Untold> untold = new ArrayList<>();
    for (FailoverHost host : world.hosts()) {
      String id = Incidents.ofHost(host.toString());
      if (host.isPermanentlyDead() && !isOpen(id)) {
        untold.add(
            new Untold(
                "the death of " + host,
                Optional.ofNullable(host.selves().get((long) host.hostId()))));
      }
      if (!host.isPermanentlyDead() && awaitsEnd(id) && !isToldAsBackWithoutGuests(host)) {
        untold.add(new Untold("the return of " + host, Optional.empty()));
      }
    }
    for (Vm guest : world.guests()) {
      String id = Incidents.ofGuest(guest.toString());
      if (awaitsEnd(id) && guest.isRecordedAsRunning()) {
        untold.add(new Untold("the start of " + guest, Optional.empty()));
      }
      if (!isOpen(id)
          && isAlarm.test(guest)
          && guest.stored().filter(it -> isToldWithHost(guest, it.run().host())).isEmpty()) {
        untold.add(
            new Untold("the downtime of " + guest, guest.stored().map(it -> it.run().member())));
      }
    }
    return untold;
  }

  /** Returns the absence of which the last message about a host tells. */
  private Optional<HostAbsent> toldAbsence(String host) {
    return Optional.ofNullable(lastOfIncident.get(Incidents.ofHost(host)))
        .flatMap(Messenger.Sent::incident)
        .filter(HostAbsent.class::isInstance)
        .map(HostAbsent.class::cast);
  }

  private boolean isToldWithHost(Vm guest, String host) {
    return toldAbsence(host).stream()
        .flatMap(it -> it.guests().stream())
        .anyMatch(it -> it.uuid().equals(Optional.of(guest.uuid())));
  }

  /** Such a message tells of a return, and stays open for as long as one of its guests is down. */
  private boolean isToldAsBackWithoutGuests(FailoverHost host) {
    return toldAbsence(host.toString())
            .filter(it -> it.host().kind() == Absence.Kind.REJOINED)
            .isPresent()
        && world.guests().stream()
            .anyMatch(it -> it.isDown() && isToldWithHost(it, host.toString()));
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
