// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.MembershipView;
import dev.leasehold.ha.ports.FirmwareFiles;
import dev.leasehold.ha.ports.GuestEvent;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.ports.GuestStarts;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.CountedRestart;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.Leftovers;
import dev.leasehold.ha.record.Namesake;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.ha.record.Wish;
import dev.leasehold.ha.recorder.ClusterReader;
import dev.leasehold.ha.recorder.EvidenceReader;
import dev.leasehold.ha.recorder.GuestLedger;
import dev.leasehold.ha.recorder.StopRecorder;
import dev.leasehold.ha.rules.FirmwareRules;
import dev.leasehold.ha.rules.LeaseEvidence;
import dev.leasehold.ha.rules.RecordedLeases;
import dev.leasehold.ha.rules.StartPurpose;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.client.GuestWatch;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.client.StartErrors;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Starts a guest that is to run again: from its record after a loss or in a cold move, and by its
 * definition after an outage or a boot. Each method blocks until its start has ended. One task at a
 * time calls them.
 */
public final class Restarter {
  /** For this long after a daemon has given up or ended, libvirt may still carry out its start. */
  private static final Duration LATE_START = Duration.ofMinutes(10);

  /** How an event says that the autostart has started a guest. */
  public static final String AT_BOOT = "was started at boot";

  private final Ports ports;
  private final GuestLedger ledger;
  private final ClusterReader cluster;
  private final BooleanSupplier isStopOrdered;

  /** When a restart was last left without an answer, by this daemon or by the previous one. */
  private volatile Optional<Long> givenUpAt;

  private volatile boolean awaitsRestart;

  /** A person has destroyed the guest while libvirt was starting it, or may have. */
  private static final class DestroyedException extends IOException {
    private static final long serialVersionUID = 1;

    private final End end;

    DestroyedException(End end) {
      this.end = end;
    }
  }

  /**
   * Creates the restarter of one guest.
   *
   * @param isStopOrdered whether a person has asked this host to stop the guest
   */
  public Restarter(
      Ports ports, GuestLedger ledger, ClusterReader cluster, BooleanSupplier isStopOrdered) {
    this.isStopOrdered = isStopOrdered;
    this.ports = ports;
    this.ledger = ledger;
    this.cluster = cluster;
    this.givenUpAt = ledger.note().restart().map(_ -> ports.nanos());
  }

  /** Whether a restart has installed the guest's firmware state, and still waits for libvirt. */
  boolean awaitsRestart() {
    return awaitsRestart;
  }

  /** Forgets a restart that libvirt has not carried out long after it was given up. */
  public void expireRestart() {
    if (givenUpAt.filter(at -> ports.nanos() - at > LATE_START.toNanos()).isPresent()) {
      ledger.change(it -> it.withRestart(Optional.empty()));
    }
    if (ledger.note().restart().isEmpty()) {
      givenUpAt = Optional.empty();
    }
  }

  // ---- from the guest's record ----

  /**
   * Starts a lost guest, unless its record has changed. The caller holds the claim. The start is
   * refused unless it gets the next version of each lease ({@link ProcessGate#onAcquired}).
   *
   * @param purpose a person who has asked for the start can choose the firmware state, and gets a
   *     {@link Wish}
   */
  StartResult restart(
      GuestRecord lost, LeaseEvidence leases, MembershipView hosts, StartPurpose purpose)
      throws IOException {
    boolean canAsk = purpose == StartPurpose.REQUEST;
    // The restart is counted first: if the guest crashes this host, nothing can be written later.
    Instant now = ports.now();
    CountedRestart counted = new CountedRestart(now, CountedRestart.Death.of(lost.run()));
    List<CountedRestart> restarts =
        !mayHaveCausedItsLoss(lost, hosts)
            ? lost.restarts()
            : Stream.concat(lost.recentRestarts(now).stream(), Stream.of(counted)).toList();
    String machine = ports.machine();
    String former = lost.run().machine();
    Leftovers left = former.equals(machine) ? lost.leftovers() : lost.leftovers().leaving(former);
    GuestRecord begun =
        lost.with(left)
            .with(canAsk ? Optional.of(new Wish.Run(ports.hostName())) : lost.wish())
            .attempted(leases.untouched(), restarts, Optional.of(hosts.me()));
    if (!ledger.replace(lost, begun)) {
      return new StartResult.NotTried();
    }
    // This is asked at the last moment, because a person may define the guest while storage hangs.
    AtomicBoolean defines = new AtomicBoolean();
    Runnable beforeDefining =
        () -> defines.set(ports.definitionOf(lost).filter(it -> !left.has(machine, it)).isEmpty());
    try {
      reportRestarted(lost, start(begun, hosts.me(), canAsk, beforeDefining));
      return new StartResult.Started();
    } catch (DestroyedException e) {
      recordDestroy(begun, lost, e.end);
      return new StartResult.Destroyed();
    } catch (IOException e) {
      // The present versions are recorded, so that a later one is not attributed to this attempt.
      LeaseEvidence after = EvidenceReader.read(begun, hosts, ports.cluster());
      // The failed restart may have defined the guest on this host. That definition is noted as a
      // leftover, so that it is removed if another host starts the guest.
      Leftovers leftovers =
          ports
              .definitionOf(lost)
              .filter(_ -> defines.get())
              .map(it -> left.with(machine, it.written()))
              .orElse(left);
      if (after.coversAll(begun)) {
        // A command may have got a disk ahead of the restart, and have failed to write its note.
        Set<String> taken = ports.cluster().leasesOfOtherHolders(lost.uuid());
        boolean wasOvertaken = begun.leases().stream().anyMatch(it -> taken.contains(it.name()));
        List<RecordedLease> versions = wasOvertaken ? begun.leases() : after.untouched();
        GuestRecord failed =
            begun.with(leftovers).attempted(versions, lost.restarts(), Optional.empty());
        boolean _ = ledger.replace(begun, failed);
      }
      return new StartResult.Failed(messageOf(e));
    }
  }

  /**
   * Records that a restart was ended from outside, so that no host repeats it. An end with an
   * unknown cause raises an alarm.
   */
  private void recordDestroy(GuestRecord begun, GuestRecord lost, End end) throws IOException {
    Optional<GuestRecord> putBack = ledger.read().filter(begun::isSameRun);
    if (putBack.isPresent()) {
      // Without HA, only a wish makes an alarm of a guest that stays down.
      boolean isWished =
          end == End.UNKNOWN && begun.wish().isPresent() && !begun.guest().wantsRestart();
      GuestRecord ended =
          putBack
              .get()
              .attempted(begun.leases(), lost.restarts(), begun.starter())
              .ended(end)
              .with(isWished ? Optional.of(new Wish.Run(ports.hostName())) : Optional.empty());
      boolean _ = ledger.replace(putBack.get(), ended);
    }
    String how =
        end == End.UNKNOWN
            ? "was killed during its start, perhaps by virsh destroy"
            : "was destroyed during its start";
    ports.info("guest %s %s, and is not started again".formatted(lost.guest().name(), how));
  }

  /**
   * Whether a restart counts towards the limit. It does after a crash of QEMU, and after the death
   * of a single host. It does not if Leasehold has stopped the guest, or if all hosts were down.
   */
  private boolean mayHaveCausedItsLoss(GuestRecord lost, MembershipView hosts) {
    GuestRecord.Run run = lost.run();
    if (run.end() != End.NONE) {
      return run.end() == End.CRASHED;
    }
    boolean hasStayedUp =
        ports.booted().isBefore(run.disksSince()) || cluster.lastHeartbeat(lost).isPresent();
    if (!ports.ranHere(lost)) {
      // A guest that kills one host after the other can have them all down at the same time.
      boolean isSuspect = !lost.recentRestarts(ports.now()).isEmpty();
      return hasStayedUp || isSuspect || !wereOthersDownToo(run, hosts);
    }
    Optional<GuestNote.Cause> cause = ledger.note().endingOf(run.id()).map(GuestNote.Ending::cause);
    boolean wasKilledHere = cause.equals(Optional.of(GuestNote.Cause.LEASES_LOST));
    return !wasKilledHere && !wereOthersDownToo(run, hosts);
  }

  /** Whether the cluster had other hosts during a run, and none of them has been up ever since. */
  private boolean wereOthersDownToo(GuestRecord.Run run, MembershipView hosts) {
    Duration sinceStart = Duration.between(run.disksSince(), ports.now());
    List<Offer> others =
        cluster.last().stream()
            .flatMap(it -> it.facts().offers().stream())
            .filter(it -> !it.machine().equals(run.machine()) && it.isFresh(run.disksSince()))
            .toList();
    return !others.isEmpty()
        && others.stream()
            .filter(it ->
                hosts.liveness(it.member()) == Liveness.ALIVE || it.at().isAfter(ports.booted()))
            .flatMap(it -> ports.cluster().uptime(it.member()).stream())
            .allMatch(uptime -> uptime.compareTo(sinceStart) < 0);
  }

  /**
   * Has libvirt start the guest, and returns what the guest had before and has not got, such as a
   * CD.
   */
  private List<String> start(GuestRecord begun, Member me, boolean canAsk, Runnable beforeDefining)
      throws IOException {
    RecordWithArchive kept =
        ledger
            .readKept()
            .filter(it -> it.record().equals(begun))
            .orElseThrow(() -> new IOException("its record was changed meanwhile"));
    FirmwareFiles firmware = ports.definitions().firmware(kept);
    // This comes first, because a new definition of the guest would make its files suspect.
    Set<FirmwareKind> fromRecord = firmwareFromRecord(begun, firmware, canAsk);
    GuestStarts.Origin origin = originOf(begun, me);
    if (origin == GuestStarts.Origin.OTHER_HOST) {
      putNamesakeAside(begun);
    }
    beforeDefining.run();
    GuestStarts.Restart restart = ports.starts().prepare(kept, origin, cluster.lostAt(begun));
    List<String> replaced =
        PlacedFirmware.among(firmware, begun.uuid(), ports).keepBeforeReplacing(fromRecord);
    replaced.forEach(it -> ports.warn("guest %s: %s".formatted(begun.guest().name(), it)));
    firmware.restore(kept.archive(), fromRecord);
    ports
        .definitions()
        .firmwareNotes()
        .noteLeftovers(
            firmware.copies().stream().filter(it -> fromRecord.contains(it.kind())).toList());
    ledger.change(it -> it.withRestart(Optional.of(begun)));
    try {
      run(restart);
    } catch (LibvirtException e) {
      if (!e.isRefusal()) {
        givenUpAt = Optional.of(ports.nanos());
      } else if (givenUpAt.isEmpty()) { // Otherwise an earlier restart may still hang in libvirt.
        ledger.change(it -> it.withRestart(Optional.empty()));
      }
      if (e.isRefusal() || restart.abandon(this::noteAbandoned)) {
        boolean _ = ledger.exclusively(() -> putBack(kept));
      }
      Optional<String> objection = StartErrors.lastingObjection(e);
      if (objection.isPresent()) {
        String part =
            origin == GuestStarts.Origin.REBOOT ? GuestArchive.DEFINED : GuestArchive.RUNNING;
        kept.archive()
            .xml(part)
            .ifPresent(it -> ports.daemon().rememberRefusal(begun.uuid(), it, objection.get()));
      }
      // This host itself ends its guests when it shuts down, and when it loses its lease.
      boolean isFromOutside =
          e.isRefusal()
              && !ports.processes().isHostShuttingDown()
              && ports.cluster().member().equals(Optional.of(me))
              && !ports.cluster().isUnavailable();
      throw switch (isFromOutside ? restart.endingOf(e) : GuestWatch.Ending.START_FAILED) {
        case DESTROYED -> new DestroyedException(End.ON_PURPOSE);
        case UNKNOWN -> new DestroyedException(End.UNKNOWN);
        default -> e;
      };
    }
    ledger.change(it -> it.withRestart(Optional.empty()));
    return Stream.concat(restart.leftOut().stream(), replaced.stream()).toList();
  }

  private void run(GuestStarts.Restart restart) throws LibvirtException {
    awaitsRestart = true;
    try {
      restart.run(ledger::isLocked, isStopOrdered);
    } finally {
      awaitsRestart = false;
    }
  }

  private void putNamesakeAside(GuestRecord guest) throws IOException {
    Optional<Namesake> namesake = ports.definitions().namesakeOf(guest);
    if (namesake.isPresent()) {
      namesake.get().requireHarmless(ports.store());
      ports.starts().undefine(namesake.get().uuid(), namesake.get().definition());
      ports.info(namesake.get().putAsideMessage());
    }
  }

  private GuestStarts.Origin originOf(GuestRecord lost, Member me) {
    String machine = ports.machine();
    // The destination of a migration may have ended before libvirt had defined the guest there.
    if (!ports.settings().isHostOf(lost, me)
        || lost.run().isArrival()
        || lost.leftovers().wasRemoved(machine, ports.definitionOf(lost))) {
      return GuestStarts.Origin.OTHER_HOST;
    }
    return lost.run().end() == End.HOST_SHUTDOWN
        ? GuestStarts.Origin.REBOOT
        : GuestStarts.Origin.THIS_HOST;
  }

  /**
   * Returns the files that get the recorded state. A failover does not wait for a decision about
   * placed files, because the guest's disks belong to the state with which it has just been
   * running.
   */
  private Set<FirmwareKind> firmwareFromRecord(
      GuestRecord lost, FirmwareFiles firmware, boolean canAsk) throws IOException {
    String name = lost.guest().name();
    // No later run can have newer state: the leases show that there was none, and RestartRules has
    // waited until no live host has unrecorded state.
    FirmwareRules rules =
        new FirmwareRules(
            name,
            ports.settings(),
            Optional.of(StopRecorder.untilExit(lost.firmwareVersion(), ledger.note().ending())),
            false,
            false,
            false,
            Optional.empty(),
            firmware.copies(),
            canAsk ? PlacedFirmware.among(firmware, lost.uuid(), ports).kinds() : Set.of(),
            ports.definitionOf(lost).map(Definition.Local::written),
            ports.booted(),
            canAsk
                ? ports.definitions().firmwareChoice(lost.uuid(), lost.run().disksSince())
                : Optional.empty());
    return switch (rules.evaluate()) {
      case FirmwareRules.Start start -> start.fromRecord();
      case FirmwareRules.Refusal refusal -> throw new IOException(refusal.message());
    };
  }

  /**
   * Notes a process that this daemon kills in a hanging start as crashed. libvirt would report a
   * failed start, which counts as a stop on purpose.
   */
  private void noteAbandoned(Guest process) {
    RunId id = ports.processes().idOf(process);
    GuestNote.Ending crash = GuestNote.Ending.unseen(process.name(), id, GuestNote.Cause.CRASHED);
    ledger.change(it -> it.withEnding(Optional.of(crash)));
  }

  /** Puts a record back that was replaced for a start which has failed after all. */
  private boolean putBack(RecordWithArchive lost) throws IOException {
    GuestRecord begun = lost.record();
    if (ports.processes().hasProcess(begun.uuid(), begun.guest().name())) {
      return false;
    }
    Optional<GuestRecord> ofStart =
        ledger
            .read()
            .filter(now -> !now.hasRestartAttempt() && !now.isForgotten())
            .filter(now -> begun.starter().equals(Optional.of(now.run().member())))
            .filter(now -> RecordedLeases.follow(begun, now.leases()));
    return ofStart.isPresent() && ledger.amend(ofStart.get(), begun, lost.archive());
  }

  private void reportRestarted(GuestRecord lost, List<String> leftOut) {
    String name = lost.guest().name();
    End end = lost.run().end();
    String from = lost.run().host();
    if (end == End.DRAINED && !ports.ranHere(lost)) {
      String moved =
          "guest %s was moved cold from host %s to host %s".formatted(name, from, ports.hostName());
      GuestEvent event =
          GuestEvent.of(GuestEvent.Kind.MOVED, lost.uuid(), name, joined(moved, leftOut));
      ports.daemon().report(event.with("from", from).with("how", "cold"));
      return;
    }
    String loss =
        end == End.CRASHED
            ? "its QEMU had crashed on"
            : end.isMaintenance() ? "it was stopped for the maintenance of" : "it was lost with";
    Optional<Instant> heartbeat = cluster.lastHeartbeat(lost);
    Optional<Instant> since =
        heartbeat.or(() -> cluster.notDownAt(lost)).filter(_ -> !end.isUnintended());
    Optional<Long> seconds =
        since.map(at -> Math.max(0, Duration.between(at, ports.now()).toSeconds()));
    String downtime = "";
    if (seconds.isPresent() && heartbeat.isPresent()) {
      String shown = ports.daemon().shown(heartbeat.get());
      downtime = ", and down for about %d s, since %s".formatted(seconds.get(), shown);
    } else if (seconds.isPresent()) {
      downtime = ", and down for at most %d s".formatted(seconds.get());
    }
    String restarted =
        "guest %s was restarted on host %s; %s host %s%s"
            .formatted(name, ports.hostName(), loss, from, downtime);
    List<String> notes = new ArrayList<>(leftOut);
    if (end == End.CRASHED) {
      // "virsh destroy" does not help between two restarts.
      notes.add(
          "if it keeps crashing, end the restarts with: leasehold ha %s off"
              .formatted(ShellWord.of(name)));
    }
    GuestEvent event = GuestEvent.ofRestart(lost, end, restarted, notes);
    if (end == End.CRASHED) {
      event = event.with("crashed", 1);
    }
    if (seconds.isPresent()) {
      event = event.with("down_seconds", seconds.get());
      if (heartbeat.isPresent()
          && cluster.last().filter(it -> !it.isAlive(lost.run().machine())).isPresent()
          && !ports.ranHere(lost)) {
        event = event.with("silent_seconds", seconds.get());
      }
    }
    ports.daemon().report(event);
  }

  // ---- from this host's definition ----

  /** Starts a guest that this host has stopped in an outage. */
  StartResult startAfterOutage(GuestNote.Outage outage, LeaseEvidence leases, MembershipView hosts)
      throws IOException {
    GuestRecord run = outage.run();
    String name = run.guest().name();
    GuestRecord begun = run.attempted(leases.untouched(), List.of(), Optional.of(hosts.me()));
    noteOutage(begun, outage);
    List<String> leftOut;
    try {
      leftOut = ports.starts().startAfterOutage(name, outage.images());
    } catch (IOException e) {
      noteOutage(begun, outage); // The guest may have got its leases, which ends the note.
      LeaseEvidence after = EvidenceReader.read(begun, hosts, ports.cluster());
      if (after.coversAll(begun)) {
        noteOutage(begun.attempted(after.untouched(), List.of(), Optional.empty()), outage);
      }
      return new StartResult.Failed(messageOf(e));
    }
    ledger.change(GuestNote::running);
    String message =
        "guest %s was stopped when a storage outage had lasted too long, and was restarted"
            .formatted(name);
    ports.daemon().report(GuestEvent.ofRestart(run, End.STORE_LOST, message, leftOut));
    return new StartResult.Started();
  }

  /** Returns the event for a start by this host's definition. */
  public static GuestEvent started(UUID guest, String name, String how, List<String> leftOut) {
    String message = joined("guest %s %s".formatted(name, how), leftOut);
    return GuestEvent.of(GuestEvent.Kind.RESTARTED, guest, name, message);
  }

  private static String joined(String first, List<String> clauses) {
    return Stream.concat(Stream.of(first), clauses.stream()).collect(Collectors.joining("; "));
  }

  private void noteOutage(GuestRecord run, GuestNote.Outage outage) {
    ledger.change(it -> it.withOutage(Optional.of(new GuestNote.Outage(run, outage.images()))));
  }

  /**
   * Starts a guest that libvirt has not started at boot, unless its autostart was disabled since.
   */
  StartResult autostart(GuestNote.Autostart due) {
    Optional<Definition.Local> defined =
        ports.definitions().find(ledger.uuid(), due.name()).filter(due::appliesTo);
    if (defined.isEmpty() || ports.processes().hasProcess(ledger.uuid(), defined.get().name())) {
      return new StartResult.NotTried();
    }
    try {
      requireNoNamesake(defined.get().name());
      List<String> leftOut = ports.starts().autostart(ledger.uuid(), defined.get().name());
      if (!leftOut.isEmpty()) {
        ports.daemon().report(started(ledger.uuid(), defined.get().name(), AT_BOOT, leftOut));
      }
      return new StartResult.Started();
    } catch (IOException e) {
      return new StartResult.Failed(Reason.of(e));
    }
  }

  /** Keeps a namesake from taking the disks of a guest that is stopped, or has yet to fail over. */
  private void requireNoNamesake(String name) throws IOException {
    List<GuestRecord> records = cluster.last().map(it -> it.facts().records()).orElse(List.of());
    for (GuestRecord other : records) {
      if (other.guest().name().equals(name)
          && Namesake.livesElsewhere(other, ports.machine())
          && ports
              .definitions()
              .namesakeOf(other)
              .filter(it -> it.kind(records) == Namesake.Kind.HARMLESS)
              .isPresent()) {
        throw new IOException(
            "it has the name and the disks of a guest of host %s, but another UUID; see \"leasehold status\""
                .formatted(other.run().host()));
      }
    }
  }

  /** Returns an error for people: libvirt's own words if they are libvirt's. */
  public static String messageOf(IOException e) {
    return e instanceof LibvirtException refusal
        ? refusal.message()
        : String.valueOf(e.getMessage());
  }
}
