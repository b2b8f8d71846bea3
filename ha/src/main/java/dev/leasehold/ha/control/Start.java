// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ha.record.UnfitReason;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Starts a guest that runs nowhere on this host, or only fetches its definition. A person has asked
 * for that, so the guest needs no HA, and neither a pause nor the limit of restarts holds it back.
 *
 * <p>A guest that was lost on another host is started as in a failover, with the hardware that it
 * ran with. Any other guest is started by its persistent definition, which is fetched first.
 */
final class Start extends Operation {
  Start(Job job) {
    super(job, job.request().subject());
  }

  private boolean starts() {
    return job.request().kind() == Request.Kind.START;
  }

  @Override
  Optional<RequestOutcome> carryOut() throws IOException {
    if (phase() != Phase.PREPARING) {
      // libvirt continues a start that nobody waits for, and a second start might undo a stop.
      return Optional.of(
          awaitRunning() ? Code.STARTED.of(name(), here()) : Code.INTERRUPTED.of(here()));
    }
    if (job.desk().before(this).findAny().isPresent()) {
      return Optional.of(Code.BUSY.of(name()));
    }
    while (!starts() && !job.isCancelled() && awaitsEarlierFetch()) {
      proceed("");
      ports.tasks().sleep(POLL);
    }
    ClusterSnapshot snapshot = freshSnapshot();
    GuestRecord record =
        readRecord()
            .filter(GuestRecord::isListed)
            .orElseThrow(() -> new IOException("the guest has no record"));
    if (starts() && job.desk().processOf(uuid).filter(GuestProcess::isRunning).isPresent()) {
      return Optional.of(Code.RUNS_ALREADY.of(name(), here()));
    }
    Optional<Ports.Claim> claim = claim(record);
    if (claim.isEmpty()) {
      return Optional.of(Code.BUSY.of(name()));
    }
    try (Ports.Claim _ = claim.get()) {
      Optional<String> mayRun = OverrideCheck.refusal(this);
      RecordWithArchive kept =
          controller()
              .ledger()
              .readKept()
              .orElseThrow(() -> new IOException("the guest has no record"));
      Optional<String> obstacle = mayRun.or(() -> obstacle(kept.record(), snapshot));
      return Optional.of(
          obstacle.isPresent()
              ? refused(kept.record(), obstacle.get())
              : carryOut(kept, freshSnapshot()));
    }
  }

  /**
   * Fetches go one at a time, because sshd on the guests' former host refuses a flood of logins.
   */
  private boolean awaitsEarlierFetch() {
    return job.desk()
        .unfinished()
        .takeWhile(it -> !it.equals(this))
        .anyMatch(it -> it instanceof Start other && !other.starts() && !it.isBlockedFor(RECORDED));
  }

  private RequestOutcome refused(GuestRecord record, String obstacle) {
    return starts()
        ? Code.NOT_STARTED.of(name(), here(), obstacle)
        : Code.STAYS_ON.of(name(), record.run().host(), obstacle);
  }

  private Optional<String> obstacle(GuestRecord record, ClusterSnapshot snapshot) {
    Set<GuestState> down =
        Set.of(GuestState.STOPPED, GuestState.FAILED, GuestState.WAITING_FOR_HOST);
    boolean isDown =
        record.run().end() == End.ON_PURPOSE
            || (record.run().halt().isEmpty()
                && controller()
                    .shown()
                    .filter(
                        it -> it.record().isSameRun(record) && down.contains(it.decision().state()))
                    .isPresent());
    if (!isDown || (!starts() && record.run().end().isMaintenance() && record.wantsFailover())) {
      return Optional.of("it may still run, or is about to be restarted; see \"leasehold guests\"");
    }
    if (job.request().has(Request.Flag.HOME) && record.wantsFailover()) {
      return Optional.of(
          "a move would cancel its failover; see: leasehold why " + ShellWord.of(name()));
    }
    Optional<UnfitReason> unfit = record.guest().unfitReason();
    if (record.run().end() != End.ON_PURPOSE && (unfit.isPresent() || !record.isConsistent())) {
      return Optional.of(StartAdvice.afterEnd(record));
    }
    if (!record.hasRun() && unfit.isPresent()) {
      return unfit.map(it -> it.message() + "; start it with virsh on the right host");
    }
    return starts() ? obstacleOfHost(record, snapshot) : Optional.empty();
  }

  private Optional<String> obstacleOfHost(GuestRecord record, ClusterSnapshot snapshot) {
    String machine = ports.machine();
    if (snapshot.facts().policyOf(machine).drained()) {
      return Optional.of(
          "that host is drained; name another one, or run: leasehold drain %s --end"
              .formatted(ShellWord.of(here())));
    }
    Optional<FailoverObstacle> noRoom =
        snapshot
            .facts()
            .offerOf(machine)
            .flatMap(it -> it.room().lacks(record.guest().memory(), Optional.empty()));
    return ports.daemon().obstacle().or(() -> noRoom).map(FailoverObstacle::message);
  }

  private RequestOutcome carryOut(RecordWithArchive kept, ClusterSnapshot snapshot)
      throws IOException {
    GuestRecord record = kept.record();
    LeaseEvidence leases = LeaseEvidence.read(record, snapshot.hosts(), ports.cluster());
    boolean failsOver = starts() && canFailOver(record, leases, snapshot);
    Optional<String> obstacle = failsOver ? Optional.empty() : obstacleToDefinition(kept, snapshot);
    if (obstacle.isPresent() || job.isCancelled()) {
      return refused(record, obstacle.orElse("the request was cancelled"));
    }
    if (job.request().has(Request.Flag.DRY_RUN)) {
      return Code.WOULD_FETCH.of(name(), record.run().host(), here());
    }
    proceed((starts() ? "starting " : "fetching ") + name());
    job.enter(this, Phase.STARTING);
    try {
      if (failsOver) {
        obstacle =
            controller().starter().restart(record, leases, snapshot.hosts(), /* canAsk= */ true);
      } else if (!ports.ranHere(record)) {
        fetch(kept, snapshot);
      }
      if (!starts()) {
        return Code.FETCHED.of(name(), record.run().host(), here());
      }
      if (!failsOver) {
        obstacle =
            startByDefinition(ports.ranHere(record) ? List.of() : record.guest().identities());
      }
    } catch (IOException e) {
      obstacle = Optional.of(Starter.messageOf(e));
    }
    return obstacle.isEmpty() && awaitRunning()
        ? Code.STARTED.of(name(), here())
        : refused(
            record,
            obstacle.orElse(
                "it has ended again, or its record has just changed; see \"leasehold guests\""));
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
            .formatted(here(), ShellWord.of(name()));
    return starts() ? moves().obstacleOfOwnDisks(kept).map(it -> it + remedy) : Optional.empty();
  }

  private Optional<String> obstacleToFetch(RecordWithArchive kept, ClusterSnapshot snapshot)
      throws IOException {
    boolean isAlive = snapshot.isAlive(kept.record().run().machine());
    Optional<String> obstacle = moves().obstacleToFetch(kept, isAlive);
    if (obstacle.isEmpty()) {
      return obstacle;
    }
    GuestRecord accepted = moves().acceptingReplacedDisks(kept.record());
    Optional<String> remaining =
        accepted.equals(kept.record())
            ? obstacle
            : moves().obstacleToFetch(new RecordWithArchive(accepted, kept.archive()), isAlive);
    return remaining.isPresent() || job.request().has(Request.Flag.ACCEPT_DISKS)
        ? remaining
        : Optional.of(
            "%s. If you have compacted or restored that image, run: leasehold migrate %s %s --accept-disks"
                .formatted(obstacle.get(), ShellWord.of(name()), ShellWord.of(here())));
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

  /** Defines the guest on this host, and names this host in its record. */
  private void fetch(RecordWithArchive kept, ClusterSnapshot snapshot) throws IOException {
    GuestRecord record = kept.record();
    Ports.Settings host = ports.settings();
    Home home =
        Home.next(record, host.machine(), host.name(), false, ports.store()::policiesOfMove);
    boolean isAlive = snapshot.isAlive(record.run().machine());
    Definition.Local defined = moves().fetch(kept, isAlive, it -> job.add(Code.NOTICE.of(it)));
    GuestRecord accepted =
        job.request().has(Request.Flag.ACCEPT_DISKS)
            ? moves().acceptingReplacedDisks(record)
            : record;
    GuestRecord fetched = accepted.fetchedBy(host.machine(), host.name(), defined, home);
    if (!controller().ledger().replace(record, fetched)) {
      throw new IOException("its record has just changed; try again");
    }
  }

  private Optional<String> startByDefinition(List<DiskIdentity> elsewhere) {
    StartGate gate = controller().gate();
    var _ = gate.takeRefusal(); // It belongs to an earlier start.
    Optional<Definition.Local> defined = ports.definitions().find(uuid, name());
    if (defined.isEmpty()) {
      return Optional.of(
          "it has no persistent definition there; name another host, or define it: leasehold guests %s --xml | virsh define /dev/stdin"
              .formatted(ShellWord.of(name())));
    }
    try {
      for (String lacking : ports.starts().start(uuid, defined.get().name(), elsewhere)) {
        job.add(Code.NOTICE.of("guest %s: %s".formatted(name(), lacking)));
      }
      return Optional.empty();
    } catch (IOException e) {
      return Optional.of(gate.takeRefusal().orElse(Starter.messageOf(e)));
    }
  }

  /** Waits until the guest runs here, and returns false if it has no process. */
  private boolean awaitRunning() throws IOException {
    return starts()
        && await(
            "the start of " + name(),
            RECORDED,
            () -> job.desk().processOf(uuid).filter(it -> !it.isStarting()).isPresent());
  }
}
