// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.ha.placement.Breach;
import dev.leasehold.ha.placement.RuleBook;
import dev.leasehold.ha.placement.Subject;
import dev.leasehold.ha.ports.GuestMoves;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ha.record.UnfitReason;
import dev.leasehold.ha.record.Wish;
import dev.leasehold.ha.recorder.EvidenceReader;
import dev.leasehold.ha.rules.ClusterSnapshot;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.ha.rules.GuestView;
import dev.leasehold.ha.rules.LeaseEvidence;
import dev.leasehold.ha.rules.StageResult;
import dev.leasehold.ha.rules.StartAdvice;
import dev.leasehold.ha.rules.StartPurpose;
import dev.leasehold.libvirt.client.StartErrors;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * The worker that starts a guest which runs nowhere on this host, or only fetches its definition,
 * because a person has asked for that.
 *
 * <p>A guest that was lost on another host is started as in a failover, with the hardware that it
 * ran with. Any other guest is started by its persistent definition, which is fetched first. Blocks
 * on storage and on libvirt.
 */
final class RequestedStart {

  private final Errand errand;
  private final GuestView view;
  private final Restarter restarter;
  private final ProcessGate gate;
  private final Ports ports;
  private final Work work;
  private final String name;
  private final boolean starts;

  RequestedStart(Errand errand, GuestView view, Restarter restarter, ProcessGate gate) {
    this.errand = errand;
    this.view = view;
    this.restarter = restarter;
    this.gate = gate;
    this.ports = errand.ports();
    this.work = errand.work();
    this.name = errand.name();
    this.starts = errand.order().is(Request.Kind.START);
  }

  StageResult run() throws IOException {
    ClusterSnapshot snapshot = work.freshSnapshot();
    Optional<GuestRecord> record = errand.ledger().read();
    if (record.isEmpty() && starts && errand.definition().isPresent()) {
      return startWithoutRecord(snapshot);
    }
    GuestRecord listed =
        record
            .filter(GuestRecord::isListed)
            .orElseThrow(() -> new IOException("the guest has no record"));
    Optional<Ports.Claim> claim = work.claim(listed);
    if (claim.isEmpty()) {
      return Errand.answer(Code.BUSY.of(name));
    }
    try (Ports.Claim _ = claim.get()) {
      Optional<String> mayRun = OverrideCheck.refusal(errand);
      RecordWithArchive kept =
          errand.ledger().readKept().orElseThrow(() -> new IOException("the guest has no record"));
      if (mayRun.isPresent()) {
        return refused(kept.record(), mayRun.get());
      }
      // The machine has counted the guest's memory, and has judged its state, by its own record.
      if (view.record()
          .filter(it -> it.isSameRun(kept.record()))
          .filter(it -> it.guest().memory() == kept.record().guest().memory())
          .isEmpty()) {
        return new StageResult.Outdated();
      }
      Optional<String> obstacle = obstacle(kept.record(), snapshot);
      return obstacle.isPresent()
          ? refused(kept.record(), obstacle.get())
          : carryOut(kept, work.freshSnapshot());
    }
  }

  /**
   * Starts a guest whose disks only this host has, as {@code virsh start} would. If the guest needs
   * leases after all, it gets them and their checks as in any start.
   */
  private StageResult startWithoutRecord(ClusterSnapshot snapshot) throws IOException {
    if (ports.store().hasFile(errand.uuid())) {
      throw new IOException("the guest's record cannot be read");
    }
    Optional<Breach> breach =
        breachHere(
            new Subject(errand.uuid(), name, ports.machine(), 0, Optional.empty()), snapshot);
    if (breach.isPresent()) {
      return Errand.answer(
          Code.NOT_STARTED.of(name, errand.here(), breach.get().obstacle().message()));
    }
    work.commit("starting " + name);
    return switch (startByDefinition(List.of())) {
      case StartResult.Failed failed ->
          Errand.answer(Code.NOT_STARTED.of(name, errand.here(), failed.error()));
      default -> new StageResult.Done();
    };
  }

  private StageResult refused(GuestRecord record, String obstacle) {
    return Errand.answer(
        starts
            ? Code.NOT_STARTED.of(name, errand.here(), obstacle)
            : Code.STAYS_ON.of(name, record.run().host(), obstacle));
  }

  private Optional<String> obstacle(GuestRecord record, ClusterSnapshot snapshot) {
    Set<GuestState> down =
        Set.of(GuestState.STOPPED, GuestState.FAILED, GuestState.WAITING_FOR_HOST);
    boolean isDown =
        record.run().end() == End.ON_PURPOSE
            || (record.run().halt().isEmpty()
                && view.progress().last().filter(it -> down.contains(it.state())).isPresent());
    if (!isDown || (!starts && record.run().end().isMaintenance() && record.wantsFailover())) {
      return Optional.of("it may still run, or is about to be restarted; see \"leasehold guests\"");
    }
    if (errand.has(Request.Flag.HOME) && record.wantsFailover()) {
      return Optional.of(
          "a move would cancel its failover; see: leasehold why " + ShellWord.of(name));
    }
    Optional<UnfitReason> unfit = record.guest().unfitReason();
    if (record.run().end() != End.ON_PURPOSE && (unfit.isPresent() || !record.isConsistent())) {
      return Optional.of(StartAdvice.afterEnd(record));
    }
    if (!record.hasRun() && unfit.isPresent()) {
      return unfit.map(it -> it.message() + "; start it with virsh on the right host");
    }
    Optional<Breach> breach = breachHere(Subject.of(record), snapshot);
    if (breach.isPresent()) {
      return Optional.of(breach.get().obstacle().message());
    }
    return starts ? obstacleOfHost(snapshot) : Optional.empty();
  }

  /** Returns the rule that forbids the request. A guest that is only fetched breaks no group. */
  private Optional<Breach> breachHere(Subject guest, ClusterSnapshot snapshot) {
    boolean keepsGroups = starts && !errand.has(Request.Flag.IGNORE_RULES);
    return new RuleBook(snapshot.factsOfRequest())
        .breach(guest, errand.here(), ports.machine())
        .filter(it -> it.isStrict() || keepsGroups);
  }

  private Optional<String> obstacleOfHost(ClusterSnapshot snapshot) {
    if (snapshot.facts().policyOf(ports.machine()).drained()) {
      return Optional.of(
          "that host is drained; name another one, or run: leasehold drain %s --end"
              .formatted(ShellWord.of(errand.here())));
    }
    return ports.daemon().obstacle().map(FailoverObstacle::message);
  }

  private StageResult carryOut(RecordWithArchive kept, ClusterSnapshot snapshot)
      throws IOException {
    GuestRecord record = kept.record();
    LeaseEvidence leases = EvidenceReader.read(record, snapshot.hosts(), ports.cluster());
    boolean failsOver = starts && canFailOver(record, leases, snapshot);
    Optional<String> obstacle = failsOver ? Optional.empty() : obstacleToDefinition(kept, snapshot);
    if (obstacle.isPresent()) {
      return refused(record, obstacle.get());
    }
    if (errand.has(Request.Flag.DRY_RUN)) {
      return Errand.answer(Code.WOULD_FETCH.of(name, record.run().host(), errand.here()));
    }
    work.commit((starts ? "starting " : "fetching ") + name);
    StartResult result;
    try {
      if (!starts) {
        return ports.ranHere(record) || fetch(kept, snapshot)
            ? Errand.answer(Code.FETCHED.of(name, record.run().host(), errand.here()))
            : new StageResult.Outdated();
      }
      result =
          failsOver
              ? restarter.restart(record, leases, snapshot.hosts(), StartPurpose.REQUEST)
              : fetchAndStart(kept, snapshot);
    } catch (IOException e) {
      result = new StartResult.Failed(Restarter.messageOf(e));
    }
    return switch (result) {
      case StartResult.Started _ -> new StageResult.Done();
      case StartResult.NotTried _ -> new StageResult.Outdated();
      case StartResult.Destroyed _ ->
          refused(record, "its QEMU was destroyed or killed during the start");
      case StartResult.Failed failed -> refused(record, failed.error());
    };
  }

  private StartResult fetchAndStart(RecordWithArchive kept, ClusterSnapshot snapshot)
      throws IOException {
    GuestRecord record = kept.record();
    GuestRecord wished = record.with(Optional.of(new Wish.Run(errand.here())));
    if (!wished.equals(record) && !errand.ledger().replace(record, wished)) {
      return new StartResult.NotTried();
    }
    if (ports.ranHere(record)) {
      return startByDefinition(List.of());
    }
    return fetch(new RecordWithArchive(wished, kept.archive()), snapshot)
        ? startByDefinition(record.guest().identities())
        : new StartResult.NotTried();
  }

  /** Says why the guest must not be started here by its persistent definition, or be fetched. */
  private Optional<String> obstacleToDefinition(RecordWithArchive kept, ClusterSnapshot snapshot)
      throws IOException {
    if (!ports.ranHere(kept.record())) {
      return obstacleToFetch(kept, snapshot);
    }
    // The guest's own host may have been given another file or mount, too.
    String remedy =
        ". Only if you have replaced a disk on purpose, run on host %s: virsh start %s"
            .formatted(errand.here(), ShellWord.of(name));
    return starts
        ? errand.moves().obstacleOfOwnDisks(kept).map(it -> it + remedy)
        : Optional.empty();
  }

  private Optional<String> obstacleToFetch(RecordWithArchive kept, ClusterSnapshot snapshot)
      throws IOException {
    GuestMoves moves = errand.moves();
    boolean isAlive = snapshot.isAlive(kept.record().run().machine());
    Optional<String> obstacle = moves.obstacleToFetch(kept, isAlive);
    if (obstacle.isEmpty()) {
      return obstacle;
    }
    GuestRecord accepted = moves.acceptingReplacedDisks(kept.record());
    Optional<String> remaining =
        accepted.equals(kept.record())
            ? obstacle
            : moves.obstacleToFetch(new RecordWithArchive(accepted, kept.archive()), isAlive);
    return remaining.isPresent() || errand.has(Request.Flag.ACCEPT_DISKS)
        ? remaining
        : Optional.of(
            "%s. If you have compacted or restored that image, run: leasehold migrate %s %s --accept-disks"
                .formatted(obstacle.get(), ShellWord.of(name), ShellWord.of(errand.here())));
  }

  /** Whether the guest was lost on another host, and its record and its leases allow a failover. */
  private boolean canFailOver(GuestRecord record, LeaseEvidence leases, ClusterSnapshot snapshot) {
    return !ports.ranHere(record)
        && record.run().end() != End.ON_PURPOSE
        && record.run().end() != End.MIGRATED
        && record.guest().hostBinding().isEmpty()
        && !record.leases().isEmpty()
        && leases.coversAll(record)
        && snapshot.unsavedFirmware(record).isEmpty();
  }

  /**
   * Defines the guest on this host, and names this host in its record.
   *
   * @return false if the record has changed meanwhile
   */
  private boolean fetch(RecordWithArchive kept, ClusterSnapshot snapshot) throws IOException {
    GuestRecord record = kept.record();
    Ports.Settings host = ports.settings();
    Home home =
        Home.next(record, host.machine(), host.name(), false, ports.store()::policiesOfMove);
    boolean isAlive = snapshot.isAlive(record.run().machine());
    Definition.Local defined =
        errand.moves().fetch(kept, isAlive, it -> work.tell(Code.NOTICE.of(it)));
    GuestRecord accepted =
        errand.has(Request.Flag.ACCEPT_DISKS)
            ? errand.moves().acceptingReplacedDisks(record)
            : record;
    GuestRecord fetched = accepted.fetchedBy(host.machine(), host.name(), defined, home);
    return errand.ledger().replace(record, starts ? fetched.with(record.wish()) : fetched);
  }

  private StartResult startByDefinition(List<DiskIdentity> elsewhere) {
    var _ = gate.takeRefusal(); // It belongs to an earlier start.
    Optional<Definition.Local> defined = errand.definition();
    if (defined.isEmpty()) {
      return new StartResult.Failed(
          "it has no persistent definition there; name another host, or define it: leasehold guests %s --xml | virsh define /dev/stdin"
              .formatted(ShellWord.of(name)));
    }
    try {
      for (String lacking : ports.starts().start(errand.uuid(), defined.get().name(), elsewhere)) {
        work.tell(Code.NOTICE.of("guest %s: %s".formatted(name, lacking)));
      }
      return new StartResult.Started();
    } catch (IOException e) {
      byte[] xml = defined.get().xml().getBytes(StandardCharsets.UTF_8);
      StartErrors.lastingObjection(e)
          .ifPresent(it -> ports.daemon().rememberRefusal(errand.uuid(), xml, it));
      return new StartResult.Failed(gate.takeRefusal().orElse(Restarter.messageOf(e)));
    }
  }
}
