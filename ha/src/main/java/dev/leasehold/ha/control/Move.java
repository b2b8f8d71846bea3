// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.ha.placement.Mobility;
import dev.leasehold.ha.placement.MovePlan;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ha.record.Reply;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ha.record.Requests;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.libvirt.client.DomainState;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;

/**
 * Moves one process of a guest to another host. The move waits for its turn, and is planned only
 * then, because a job may begin, and other hosts may be drained, fill up or die meanwhile.
 *
 * <ul>
 *   <li>In {@link Phase#MIGRATING}, libvirt migrates the guest. If that fails and the guest still
 *       runs here, the move is planned again.
 *   <li>In {@link Phase#SHUTTING_DOWN}, the guest's record names its {@linkplain
 *       GuestRecord#destination destination}, and the guest is shut down. {@link RestartRules} does
 *       the rest, so the guest is started even if this host dies.
 * </ul>
 *
 * <p>A move has succeeded only when the guest runs on its new host, and that host has recorded it.
 * Safety does not depend on this class: the leases follow the guest as in any migration or start.
 */
final class Move extends Operation {
  /** A migration may fail only after minutes, so a guest is offered to at most this many hosts. */
  private static final int MAX_HOSTS = 2;

  /** A move that makes no progress for this long lets the next move begin. */
  private static final Duration STALLED = Duration.ofMinutes(1);

  /** The same for a migration, whose percentage stands still while QEMU copies changed memory. */
  private static final Duration MIGRATION_STALLED = Duration.ofMinutes(3);

  /** How long libvirt has to begin a migration, and to clean up after one. */
  private static final Duration LIBVIRT_STEP = Duration.ofMinutes(1);

  /** How long the destination has to prepare for the guest, and to record its arrival. */
  private static final Duration DESTINATION_STEP = Duration.ofMinutes(1);

  /** How long the hosts have to start a guest that was shut down for its move. */
  private static final Duration COLD_START = Duration.ofMinutes(10);

  /**
   * A host records a start just before the guest's CPUs run, and takes that record back if the
   * start fails. If its libvirt cannot be asked, the record must last for this long.
   */
  private static final Duration SETTLED = Duration.ofSeconds(10);

  private final Guest guest;
  private final RunId run;
  private final long memory;
  private final MovePlanner planner = new MovePlanner(this);

  /** The host to which the guest is moving or has moved. */
  private volatile Optional<Route> route = Optional.empty();

  private volatile Optional<Long> progressedAt = Optional.empty();
  private volatile boolean wantsTurn = true;
  private volatile boolean hasArrived;
  private volatile boolean hasDied;
  private volatile boolean isDown;

  // Only this operation's task uses the following fields.
  private final Set<String> failedHosts = new HashSet<>();
  private final List<String> causes = new ArrayList<>();
  private boolean mayMigrateLater;

  /**
   * Where a guest goes, and what it had when it left.
   *
   * @param isRecorded whether the guest has a record, which the destination is going to continue
   * @param restarts the guest's restarts so far. A further one means that it has died
   * @param definition when the definition that is to be removed here was written. If an
   *     administrator edits it meanwhile, it stays
   * @param cause why the guest moves cold
   * @param loss what the guest does not get on its new host, as a clause
   */
  private record Route(
      String host,
      boolean isRecorded,
      List<Instant> restarts,
      Optional<Instant> definition,
      boolean wasPaused,
      String cause,
      String loss) {}

  Move(Job job, Guest guest, RunId run, long memory) {
    super(job, guest.uuid());
    this.guest = guest;
    this.run = run;
    this.memory = memory;
  }

  /** Parses the result of {@link #fields}. */
  static Move restore(Job job, Fields fields) throws DamagedRecordException {
    RunId run = RunId.in(fields);
    Guest guest = new Guest(fields.get("guest", UUID::fromString), fields.text("name"), run.pid());
    Move move = new Move(job, guest, run, fields.get("memory", Long::parseLong));
    move.hasArrived = fields.get("arrived", Boolean::parseBoolean);
    move.hasDied = fields.get("died", Boolean::parseBoolean);
    if (fields.find("host").isPresent()) {
      move.route =
          Optional.of(
              new Route(
                  fields.text("host"),
                  fields.get("recorded", Boolean::parseBoolean),
                  fields.all("restart", StoredTime::parse),
                  fields.find("definition", StoredTime::parse),
                  fields.get("paused", Boolean::parseBoolean),
                  fields.text("cause"),
                  fields.text("loss")));
    }
    return move;
  }

  @Override
  Fields fields() {
    Fields fields =
        new Fields()
            .put("guest", uuid)
            .put("name", guest.name())
            .put("pid", run.pid())
            .put("pid_start", run.startTicks())
            .put("memory", memory)
            .put("arrived", hasArrived)
            .put("died", hasDied);
    route.ifPresent(
        it ->
            fields
                .put("host", it.host())
                .put("recorded", it.isRecorded())
                .putAll("restart", it.restarts())
                .putAll("definition", it.definition().stream().toList())
                .put("paused", it.wasPaused())
                .put("cause", it.cause())
                .put("loss", it.loss()));
    return fields;
  }

  /** Takes back what this move had when the previous daemon ended. */
  void resume() {
    if (phase() == Phase.MIGRATING || phase() == Phase.SHUTTING_DOWN) {
      wantsTurn = false;
      noteProgress();
      boolean _ = job.desk().takeTurn(this);
    }
    if (phase() == Phase.SHUTTING_DOWN) {
      depart(route.map(Route::host), Optional.empty());
    }
  }

  @Override
  String name() {
    return guest.name();
  }

  @Override
  void release() {
    // A guest that was shut down for its move must be restarted, however late that is recorded.
    if (!isDown) {
      controller().ledger().endDeparture(this);
    }
  }

  private void depart(Optional<String> destination, Optional<String> parking) {
    controller().ledger().beginDeparture(this, new Departure(run, destination, parking));
  }

  // ---- what other operations ask ----

  boolean wantsTurn() {
    return wantsTurn;
  }

  /** Whether this move has done nothing yet but wait for its turn. */
  boolean isQueued() {
    return progressedAt.isEmpty();
  }

  boolean keepsTurn() {
    Duration limit = phase() == Phase.MIGRATING ? MIGRATION_STALLED : STALLED;
    return phase() != Phase.ENDED && progressedAt.filter(at -> !isOver(at, limit)).isPresent();
  }

  private void noteProgress() {
    progressedAt = Optional.of(ports.nanos());
  }

  /** Adds the guest's memory to its destination, unless that host has a record which counts it. */
  void addPromisedMemory(Map<String, Long> promised) {
    route
        .filter(it -> hasArrived ? !it.isRecorded() : phase() != Phase.ENDED)
        .ifPresent(it -> promised.merge(it.host(), memory, Long::sum));
  }

  /** Reports a guest that has died on its new host after this move had succeeded. */
  void reportLateDeath() {
    if (hasArrived && !hasDied && controller().record().filter(this::showsDeath).isPresent()) {
      job.add(died());
    }
  }

  private RequestOutcome died() {
    hasDied = true;
    return Code.DIED_ON_ARRIVAL.of(name(), route.orElseThrow().host());
  }

  /** Whether a record says that the guest has ended, halted or restarted after it had left. */
  private boolean showsDeath(GuestRecord record) {
    End end = record.run().end();
    return !isOfThisRun(record)
        && route.orElseThrow().isRecorded()
        && (end == End.CRASHED
            || end == End.UNKNOWN
            || record.run().isArrival()
            || (record.run().halt().isPresent() && !route.orElseThrow().wasPaused())
            || !route.orElseThrow().restarts().containsAll(record.restartTimes()));
  }

  private boolean isOfThisRun(GuestRecord record) {
    return record.isOf(ports.settings().machine(), run);
  }

  private Optional<GuestProcess> process() {
    return ports.processes().find(guest).filter(it -> it.id().matches(run));
  }

  // ---- the course of a move ----

  @Override
  Optional<RequestOutcome> carryOut() throws IOException {
    Optional<RequestOutcome> outcome =
        switch (phase()) {
          case MIGRATING -> resumeMigration();
          case SHUTTING_DOWN -> Optional.of(shutDownAndFollow(List.of(), true));
          case PREPARING, PARKING, STARTING, ENDED -> Optional.empty();
        };
    while (outcome.isEmpty()) {
      outcome = awaitTurn() ? attempt() : Optional.of(Code.CANCELLED.of(name()));
    }
    return outcome;
  }

  /** Returns false if the job is cancelled. A guest that starts or migrates is waited for. */
  private boolean awaitTurn() throws IOException {
    route = Optional.empty();
    job.enter(this, Phase.PREPARING);
    while (!job.isCancelled()) {
      boolean isBusy =
          process().filter(it -> it.isStarting() || it.migrates()).isPresent()
              || job.desk().before(this).findAny().isPresent()
              || job.desk().unfinished().anyMatch(it -> it instanceof Stop && it.uuid.equals(uuid));
      wantsTurn = !isBusy;
      if (!isBusy && job.desk().takeTurn(this)) {
        noteProgress();
        wantsTurn = false;
        return true;
      }
      proceed(isBusy ? "waiting for the end of the start, stop or migration of " + name() : "");
      ports.tasks().sleep(POLL);
    }
    return false;
  }

  /** Plans the move and tries it; empty if it is to be planned again. */
  private Optional<RequestOutcome> attempt() throws IOException {
    Optional<GuestProcess> process = process();
    if (process.isEmpty()) {
      return Optional.of(
          job.request().kind() == Request.Kind.DRAIN
              ? Code.HAS_LEFT.of(name(), here())
              : Code.STAYS.of(name(), "it has just ended, moved or restarted"));
    }
    MovePlan.Step step = plan(process.get(), failedHosts, Optional.empty());
    if (!failedHosts.isEmpty()
        && (failedHosts.size() >= MAX_HOSTS || !(step instanceof MovePlan.Migrate))) {
      // A host to which the guest could not migrate may still be able to start it.
      String cause = String.join("; ", causes);
      step =
          mayMigrateLater
              ? new MovePlan.Stay(Optional.empty(), cause, false)
              : plan(process.get(), Set.of(), Optional.of(cause));
    }
    if (job.isCancelled()) {
      return Optional.empty();
    }
    return switch (step) {
      case MovePlan.Stay stay -> Optional.of(Code.STAYS.of(name(), stay.message()));
      case MovePlan.Migrate move -> migrate(move, process.get());
      case MovePlan.MoveCold move -> Optional.of(moveCold(move, process.get()));
    };
  }

  private MovePlan.Step plan(GuestProcess process, Set<String> failed, Optional<String> failure)
      throws IOException {
    var _ = freshSnapshot();
    job.moves().forEach(Move::reportLateDeath);
    Set<String> excluded = new HashSet<>(failed);
    job.moves().filter(it -> it.hasDied).forEach(it -> excluded.add(it.route.orElseThrow().host()));
    return planner.plan(List.of(process), excluded, failure).getFirst();
  }

  private Optional<GuestStore.Offer> offerOf(String host) {
    return MovePlanner.liveFacts(job.desk().cluster().last()).liveOffers().stream()
        .filter(it -> it.host().equalsIgnoreCase(host))
        .findFirst();
  }

  /**
   * Whether a host has begun a drain of its own. Each drain first marks its host as drained and
   * then lists its guests. So either that list has the guest that is on its way there, or this
   * method sees that the host is drained.
   */
  private boolean isDrained(String host) {
    return offerOf(host)
        .flatMap(
            offer -> job.desk().cluster().last().map(it -> it.facts().policyOf(offer.machine())))
        .filter(Policy::drained)
        .isPresent();
  }

  // ---- a live migration ----

  private Optional<RequestOutcome> migrate(MovePlan.Migrate move, GuestProcess process)
      throws IOException {
    String host = move.host();
    planner.warnOfNoReturn(guest, host);
    Optional<GuestRecord> record = readRecord().filter(this::isOfThisRun);
    // A guest that has no record could not be defined here again, so it keeps a standby definition.
    Optional<Instant> definition =
        ports
            .definitions()
            .find(uuid, name())
            .filter(_ -> record.isPresent() || !moves().isDefinedOn(uuid, host))
            .map(Definition.Local::written);
    route =
        Optional.of(
            new Route(
                host,
                record.isPresent() && offerOf(host).isPresent(),
                record.map(GuestRecord::restartTimes).orElse(List.of()),
                definition,
                process.isPaused(),
                "",
                ""));
    Optional<IOException> failure = Optional.empty();
    try {
      proceed("preparing the migration of " + name());
      prepareDestination(record, host);
      parkSnapshots(record, host);
      GuestMoves.PreparedMigration prepared = moves().prepareMigration(guest, record, host);
      if (!job.isCancelled()) {
        job.enter(this, Phase.MIGRATING);
        watch(Optional.of(prepared.begin()), host);
      }
    } catch (Abandoned e) {
      throw e;
    } catch (IOException e) {
      failure = Optional.of(e);
    }
    Optional<RequestOutcome> outcome = afterMigration(failure);
    move.warning()
        .filter(_ -> hasArrived)
        .ifPresent(it -> job.add(Code.OVERCOMMITS.of(name(), it)));
    return outcome;
  }

  /**
   * Has the destination activate the guest's logical volumes and put its namesake aside. If that
   * daemon does not answer, the migration is tried all the same, and libvirt decides.
   */
  private void prepareDestination(Optional<GuestRecord> record, String host) throws IOException {
    // This call comes first in any case, because a migration would wait for a libvirt that hangs.
    boolean isNeeded =
        moves().hasNamesakeOn(guest, host)
            || record.stream()
                .flatMap(it -> it.guest().identities().stream())
                .anyMatch(DiskIdentity::isLogicalVolume);
    Optional<GuestStore.Offer> target = offerOf(host);
    if (!isNeeded || record.isEmpty() || target.isEmpty()) {
      return;
    }
    Requests requests = ports.requesting().requests();
    Request request =
        new Request(
            newId(),
            Request.Addressee.of(target.get()),
            Request.Kind.PREPARE,
            uuid,
            Optional.empty(),
            Set.of());
    requests.submit(request);
    boolean _ =
        await(
            host + " to prepare for " + name(),
            DESTINATION_STEP,
            () ->
                job.isCancelled() || requests.replyTo(request).filter(Reply::isFinal).isPresent());
    Optional<RequestOutcome> failure = requests.replyTo(request).flatMap(Reply::failure);
    if (failure.isPresent()) {
      // A request that has expired or hangs says nothing about the guest, and causes no cold move.
      throw failure.get().code() == Code.FAULT
          ? LibvirtException.refused(failure.get().details().getLast())
          : LibvirtException.unanswered(failure.get().message());
    }
  }

  /** Returns an id that no other attempt of any move has. */
  private UUID newId() {
    String unique = job.request().id() + " " + uuid + " " + ports.nanos();
    return UUID.nameUUIDFromBytes(unique.getBytes(StandardCharsets.UTF_8));
  }

  /** Has the list of snapshots parked in the record, because libvirt migrates no guest with one. */
  private void parkSnapshots(Optional<GuestRecord> record, String host) throws IOException {
    if (record.isEmpty()
        || (parkedAs(_ -> true).isEmpty()
            && moves().mobility(guest).filter(it -> it.has(Mobility.Limit.SNAPSHOTS)).isEmpty())) {
      return;
    }
    if (offerOf(host).isEmpty()) {
      throw new IOException("host " + host + " cannot take the list of its snapshots");
    }
    String parking = newId().toString();
    depart(Optional.empty(), Optional.of(parking));
    if (!await(
        "the record of the snapshots of " + name(),
        RECORDED,
        () -> parkedAs(parking::equals).isPresent())) {
      throw new IOException("its snapshots cannot be recorded; see \"leasehold status\"");
    }
    GuestArchive parked =
        parkedAs(parking::equals).orElseThrow(() -> new IOException("its record has just changed"));
    // If the move were given up in this call, the list would be given back, and then be removed.
    job.enter(this, Phase.PARKING);
    moves().forgetSnapshots(guest, parked);
    job.enter(this, Phase.PREPARING);
  }

  /** Returns the guest's archive, if its list of snapshots is parked under a matching id. */
  private Optional<GuestArchive> parkedAs(Predicate<String> id) throws IOException {
    GuestArchive archive = controller().ledger().archive();
    return archive.parking().filter(id).map(_ -> archive);
  }

  /** Follows a migration that the previous daemon has begun. */
  private Optional<RequestOutcome> resumeMigration() throws IOException {
    // That daemon may have ended before libvirt had begun.
    ports.tasks().sleep(SETTLED);
    Optional<IOException> failure = Optional.empty();
    try {
      watch(Optional.empty(), route.orElseThrow().host());
    } catch (LibvirtException e) {
      failure = Optional.of(e);
    }
    return afterMigration(failure);
  }

  /**
   * Waits for the end of a migration, and aborts it if it is cancelled or makes no progress.
   *
   * @param migration empty if the previous daemon has begun it
   */
  private void watch(Optional<Libvirt.Migration> migration, String host) throws IOException {
    Convergence convergence = new Convergence(memory);
    long since = ports.nanos();
    boolean hasBegun = migration.isEmpty();
    int highest = -1;
    while (true) {
      int percent = migration.map(Libvirt.Migration::percent).orElse(0);
      proceed(
          "migrating %s to %s: %s"
              .formatted(name(), host, convergence.note(percent, ports.nanos())));
      if (percent > highest) {
        highest = percent;
        noteProgress();
      }
      Optional<GuestProcess> process = process();
      boolean migrates = process.filter(GuestProcess::migrates).isPresent();
      hasBegun |= migrates || process.isEmpty();
      boolean isCalledOff = job.isCancelled() || isDrained(host);
      if (!hasBegun && (isCalledOff || isOver(since, LIBVIRT_STEP))) {
        migration.orElseThrow().cutOff();
        throw LibvirtException.unanswered("libvirt has not begun the migration in time");
      }
      // Without the percentage, nothing tells a slow migration from one that does not converge.
      boolean isGivenUp = migration.isPresent() && convergence.isGivenUp();
      if (migrates && (isCalledOff || isGivenUp)) {
        abort();
      }
      try {
        if (migration.isPresent() ? migration.get().isDone() : !migrates) {
          return;
        }
      } catch (LibvirtException e) {
        // A connection that loses its packets looks like a migration that does not converge.
        throw isGivenUp ? new IOException(convergence.failure(), e) : e;
      }
      if (migration.isEmpty()) {
        ports.tasks().sleep(POLL);
      }
    }
  }

  private void abort() {
    try {
      moves().abortMigration(uuid);
    } catch (IOException e) {
      // libvirt refuses this once the guest switches over, and the migration then completes.
    }
  }

  /**
   * Judges a migration by where the guest is, because the call also fails if its connection is lost
   * after the switch-over. Returns empty if the guest runs here as before.
   */
  private Optional<RequestOutcome> afterMigration(Optional<IOException> failure)
      throws IOException {
    Route to = route.orElseThrow();
    boolean _ =
        await(
            "libvirt to end the migration of " + name(),
            LIBVIRT_STEP,
            () -> process().filter(GuestProcess::migrates).isEmpty());
    release();
    Optional<GuestProcess> process = process();
    if (process.isEmpty()) {
      return Optional.of(
          phase() == Phase.MIGRATING ? awaitArrival(to) : Code.ENDED_IN_MOVE.of(name(), here()));
    }
    awaitSnapshots(to);
    String cause =
        isDrained(to.host())
            ? "host " + to.host() + " is being drained too"
            : "the migration to %s failed: %s"
                .formatted(to.host(), failure.map(Starter::messageOf).orElse("it was cut off"));
    if (failure.isPresent() || isDrained(to.host())) {
      failedHosts.add(to.host());
      job.connections().remove(to.host());
      mayMigrateLater |= failure.filter(moves()::isTemporary).isPresent();
      causes.add(cause);
    }
    // After a further migration, the guest would stay paused as if a person had suspended it.
    boolean isStuck = process.get().migrates() || (process.get().isPaused() && !to.wasPaused());
    return Optional.of(Code.LEFT_PAUSED.of(name(), cause)).filter(_ -> isStuck);
  }

  private RequestOutcome awaitArrival(Route to) throws IOException {
    boolean _ =
        !to.isRecorded()
            || await(
                to.host() + " to record " + name(),
                DESTINATION_STEP,
                () -> readRecord().filter(it -> !isOfThisRun(it) || hasEndedHere(it)).isPresent());
    Optional<GuestRecord> record = readRecord().filter(_ -> to.isRecorded());
    if (record.filter(this::showsDeath).isPresent()) {
      return died();
    }
    if (record
        .filter(
            it -> isOfThisRun(it) ? hasEndedHere(it) : !it.run().host().equalsIgnoreCase(to.host()))
        .isPresent()) {
      return Code.ENDED_IN_MOVE.of(name(), here());
    }
    Optional<Boolean> hasProcess = stateOn(to.host()).map(DomainState::hasProcess);
    boolean isRecordedThere = record.filter(it -> !isOfThisRun(it)).isPresent();
    boolean wasStopped = record.filter(it -> it.run().end() == End.ON_PURPOSE).isPresent();
    if (hasProcess.equals(Optional.of(false)) && isRecordedThere && !wasStopped) {
      return died();
    }
    if (to.isRecorded() ? !isRecordedThere : !hasProcess.orElse(false)) {
      hasDied = true; // Whatever has happened there must not happen to the next guest.
      return Code.ARRIVAL_UNCONFIRMED.of(name(), to.host());
    }
    hasArrived = true;
    moveDefinition(to);
    awaitSnapshots(to);
    if (isDrained(to.host())) {
      job.add(Code.TARGET_DRAINED.of(name(), to.host()));
    }
    if (job.request().kind() == Request.Kind.DRAIN && readRecord().isEmpty()) {
      job.add(Code.NO_HOME.of(name(), to.host(), ShellWord.of(name()), ShellWord.of(here())));
    }
    return Code.MIGRATED.of(name(), to.host());
  }

  private static boolean hasEndedHere(GuestRecord record) {
    return record.run().end() == End.CRASHED || record.run().end() == End.ON_PURPOSE;
  }

  /** Asks the libvirt of a host for the guest's state; empty if it cannot be asked. */
  private Optional<DomainState> stateOn(String host) {
    try {
      return job.request().has(Request.Flag.RESTART)
          ? Optional.empty()
          : Optional.of(moves().stateOn(uuid, host));
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  /** Waits until the guest's host has given a parked list of snapshots back to its libvirt. */
  private void awaitSnapshots(Route to) throws IOException {
    if (to.isRecorded()
        && !await("the snapshots of " + name(), RECORDED, () -> parkedAs(_ -> true).isEmpty())) {
      job.add(Code.SNAPSHOTS_PARKED.of(name()));
    }
  }

  /** Gives the new host what libvirt keeps beside a definition, and removes the definition here. */
  private void moveDefinition(Route to) throws IOException {
    Optional<Definition.Local> defined = ports.definitions().find(uuid, name());
    if (defined.isEmpty()) {
      return;
    }
    Optional<String> obstacle;
    try {
      // libvirt refuses this for a transient guest. So if it succeeds, the guest is defined there.
      moves().setAutostartOn(uuid, to.host(), defined.get().hasAutostart());
      obstacle = moves().listCheckpointsOn(uuid, to.host(), moves().checkpoints(guest));
    } catch (IOException e) {
      obstacle =
          Optional.of(
              "its autostart setting or its checkpoints have not moved: " + Starter.messageOf(e));
    }
    removeDefinition(to, obstacle);
  }

  private void removeDefinition(Route to, Optional<String> obstacle) throws IOException {
    Optional<String> cause = obstacle.isPresent() ? obstacle : undefine(to);
    if (cause.isPresent()) {
      try {
        moves().disableAutostart(uuid);
      } catch (IOException e) {
        // The warning says that the guest still has autostart here.
      }
      boolean hasAutostart =
          ports.definitions().find(uuid, name()).filter(Definition.Local::hasAutostart).isPresent();
      job.add(
          Code.STAYS_DEFINED.of(
              name(),
              here(),
              hasAutostart ? " with autostart" : "",
              cause.get(),
              ShellWord.of(name())));
    }
  }

  /** Removes the definition that the guest has left here, and returns why it stays. */
  private Optional<String> undefine(Route to) throws IOException {
    // The daemon takes a guest for deleted if the host in its record does not define it.
    String machine = ports.settings().machine();
    if (!await(
        "the new record of " + name(),
        RECORDED,
        () ->
            readRecord()
                .filter(GuestRecord::isListed)
                .map(it -> it.isDefinedElsewhere(machine))
                .orElse(true))) {
      return Optional.of("its new host has not recorded it");
    }
    Optional<Definition.Local> left = ports.definitions().find(uuid, name());
    if (left.isEmpty()) {
      return Optional.empty();
    }
    if (!to.definition().equals(left.map(Definition.Local::written))) {
      return Optional.of(
          to.definition().isEmpty() && !to.isRecorded()
              ? "it was defined on both hosts, and has no record"
              : "it was edited there during the move");
    }
    try {
      ports.starts().undefine(uuid, left.get());
      return Optional.empty();
    } catch (IOException e) {
      return Optional.of(Reason.of(e));
    }
  }

  // ---- a cold move ----

  private RequestOutcome moveCold(MovePlan.MoveCold move, GuestProcess process) throws IOException {
    // The definition here, and its checkpoints, may go as soon as another host runs the guest.
    List<String> checkpoints = moves().checkpoints(guest);
    Optional<String> obstacle = moves().obstacleToBoot(guest, move.record());
    if (obstacle.isPresent()) {
      return notShutDown(move.cause(), obstacle.get());
    }
    route =
        Optional.of(
            new Route(
                move.host(),
                true,
                move.record().restartTimes(),
                ports.definitions().find(uuid, name()).map(Definition.Local::written),
                process.isPaused(),
                move.cause(),
                move.loss()));
    proceed("preparing the move of " + name());
    depart(Optional.of(move.host()), Optional.empty());
    Optional<String> destination = Optional.of(move.host());
    if (!await(
        "the record of " + name(),
        RECORDED,
        () ->
            readRecord()
                .filter(it -> isOfThisRun(it) && it.destination().equals(destination))
                .isPresent())) {
      return process().isEmpty()
          ? Code.ENDED_IN_MOVE.of(name(), here())
          : notShutDown(move.cause(), "its record cannot be written; see \"leasehold status\"");
    }
    if (process().isPresent()) {
      // The guest may have changed while its record was written, and the destination may have died.
      MovePlan.Step last = planner.planAgain(process, move);
      if (job.isCancelled()) {
        return Code.CANCELLED.of(name());
      }
      if (last instanceof MovePlan.Stay stay && process().isPresent()) {
        return notShutDown(move.cause(), stay.obstacle());
      }
    }
    job.enter(this, Phase.SHUTTING_DOWN);
    return shutDownAndFollow(checkpoints, false);
  }

  private RequestOutcome notShutDown(String cause, String obstacle) {
    return Code.STAYS.of(name(), new MovePlan.Stay(Optional.of(cause), obstacle, false).message());
  }

  /**
   * Shuts the guest down, and waits until a host runs it. This cannot be cancelled.
   *
   * @param isResumed whether the previous daemon may have asked for the shutdown already
   */
  private RequestOutcome shutDownAndFollow(List<String> checkpoints, boolean isResumed)
      throws IOException {
    Route to = route.orElseThrow();
    noteProgress();
    try {
      if (process().isPresent()) {
        moves().shutDown(uuid);
      }
    } catch (LibvirtException e) {
      // A libvirt that has not answered may still shut the guest down.
      if (e.isRefusal() && !isResumed && process().isPresent()) {
        return notShutDown(to.cause(), e.message());
      }
    }
    if (!await("the shutdown of " + name(), SHUTDOWN, () -> process().isEmpty())) {
      return Code.NOT_SHUT_DOWN.of(
          name(), String.valueOf(SHUTDOWN.toMinutes()), ShellWord.of(name()));
    }
    isDown = true;
    noteProgress();
    Optional<String> host = awaitStart();
    isDown = host.isEmpty();
    if (host.isEmpty()) {
      hasDied = true;
      return Code.DOWN.of(name());
    }
    hasDied = !host.get().equalsIgnoreCase(to.host());
    if (host.get().equals(here())) {
      return Code.TAKEN_BACK.of(name(), to.host(), here());
    }
    hasArrived = true;
    if (!checkpoints.isEmpty()) {
      moves()
          .listCheckpointsOn(uuid, host.get(), checkpoints)
          .ifPresent(it -> job.add(Code.CHECKPOINTS_LOST.of(name(), it)));
    }
    // The new host has taken the definition, its autostart and the snapshots from the record.
    removeDefinition(to, Optional.empty());
    return Code.MOVED_COLD.of(name(), host.get(), to.loss(), to.cause());
  }

  /** Waits until a later process of the guest runs, and returns its host; empty if none does. */
  private Optional<String> awaitStart() throws IOException {
    long since = ports.nanos();
    while (!isOver(since, COLD_START)) {
      if (!await(
          "another host to start " + name(),
          COLD_START,
          () ->
              readRecord()
                  .filter(it -> isOfThisRun(it) && it.run().end() != End.ON_PURPOSE)
                  .isEmpty())) {
        break;
      }
      Optional<GuestRecord> next = readRecord();
      if (next.filter(it -> it.run().end() != End.ON_PURPOSE).isEmpty()) {
        break;
      }
      String host = next.get().run().host();
      long recordedAt = ports.nanos();
      Condition isReplaced =
          () ->
              readRecord()
                  .filter(it -> it.isSameRun(next.get()) && it.run().end() == End.NONE)
                  .isEmpty();
      boolean _ =
          await(
              "the start of " + name(),
              COLD_START,
              () -> isReplaced.holds() || runsOn(host, recordedAt));
      if (!isReplaced.holds()) {
        return Optional.of(host).filter(_ -> runsOn(host, recordedAt));
      }
      ports.tasks().sleep(POLL);
    }
    return Optional.empty();
  }

  private boolean runsOn(String host, long recordedAt) {
    if (host.equals(here())) {
      return job.desk().processOf(uuid).filter(GuestProcess::isRunning).isPresent();
    }
    return stateOn(host)
        .map(it -> it == DomainState.RUNNING)
        .orElseGet(() -> isOver(recordedAt, SETTLED) && offerOf(host).isPresent());
  }
}
