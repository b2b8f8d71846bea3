// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.ha.placement.Mobility;
import dev.leasehold.ha.placement.MovePlan;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.MoveCause;
import dev.leasehold.ha.record.Reply;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ha.record.Requests;
import dev.leasehold.ha.rules.Attempt;
import dev.leasehold.ha.rules.Order;
import dev.leasehold.ha.rules.StageResult;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.leases.Guest;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * The workers that plan a move and prepare it. None of them changes the guest. They block on
 * storage and on libvirt.
 */
final class MovePreparation {

  /** A migration may fail only after minutes, so a guest is offered to at most this many hosts. */
  private static final int MAX_HOSTS = 2;

  /** How long the destination has to prepare for the guest. */
  private static final Duration DESTINATION_STEP = Duration.ofMinutes(1);

  private static final StageResult PROCESS_GONE =
      new StageResult.Obstacle(MoveCause.Code.PROCESS_GONE.of());

  private final Errand errand;
  private final MovePlanner planner;

  MovePreparation(Errand errand, MovePlanner.Neighbours neighbours) {
    this.errand = errand;
    this.planner =
        new MovePlanner(
            errand.ports(), errand.order().request(), errand.work(), neighbours, _ -> {});
  }

  /** Chooses the next attempt, or says why the guest stays. */
  StageResult plan() throws IOException {
    Optional<GuestProcess> process = errand.process();
    if (process.isEmpty()) {
      return PROCESS_GONE;
    }
    return switch (choose(process.get())) {
      case MovePlan.Stay stay -> new StageResult.Obstacle(stay.cause());
      case MovePlan.MoveCold plan ->
          planned(
              plan.host(),
              new Attempt.Cold(plan.cause(), plan.loss()),
              process.get(),
              Optional.of(plan.record()),
              errand.definition());
      case MovePlan.Migrate plan -> {
        Optional<GuestRecord> own = errand.readOwnRecord();
        // A guest without a record could not be defined here again, so its standby definition
        // stays.
        boolean staysDefined =
            own.isEmpty() && errand.moves().isDefinedOn(errand.uuid(), plan.host());
        yield planned(
            plan.host(),
            new Attempt.Live(plan.warning(), Optional.empty()),
            process.get(),
            errand.work().offerOf(plan.host()).isPresent() ? own : Optional.empty(),
            staysDefined ? Optional.empty() : errand.definition());
      }
    };
  }

  private MovePlan.Step choose(GuestProcess process) throws IOException {
    List<Order.Failure> failures = errand.order().failures();
    Optional<String> target = errand.order().request().target();
    Set<String> failed = failures.stream().map(Order.Failure::host).collect(Collectors.toSet());
    if (!failures.isEmpty()) {
      // The connection may be what has failed, so it is tried again before another guest needs it.
      planner.neighbours().connections().remove(failures.getLast().host());
    }
    MovePlan.Step step =
        planner.plan(List.of(process), target, failed, Optional.empty()).getFirst();
    if (failures.isEmpty() || (failed.size() < MAX_HOSTS && step instanceof MovePlan.Migrate)) {
      return step;
    }
    MoveCause all =
        failures.stream().map(Order.Failure::cause).reduce(MoveCause::and).orElseThrow();
    // A host to which the guest could not migrate may still be able to start it, unless it has
    // refused the definition. Its offer says so only after some seconds.
    Set<String> refusing =
        failures.stream()
            .filter(it -> it.cause().code() == MoveCause.Code.DEFINITION_REFUSED)
            .map(Order.Failure::host)
            .collect(Collectors.toSet());
    return refusing.equals(failed) || failures.stream().anyMatch(Order.Failure::isTemporary)
        ? new MovePlan.Stay(Optional.empty(), all, false)
        : planner.plan(List.of(process), target, refusing, Optional.of(all)).getFirst();
  }

  /**
   * @param record the guest's record, if the destination is going to continue it
   * @param removable the definition that is to be removed here once the guest has arrived
   */
  private StageResult planned(
      String host,
      Attempt.Way way,
      GuestProcess process,
      Optional<GuestRecord> record,
      Optional<Definition.Local> removable) {
    Attempt.Before before =
        new Attempt.Before(
            process.memory(),
            record.isPresent(),
            process.isPaused(),
            errand.ports().leasesOf(process.guest().pid()).size(),
            record.map(GuestRecord::restartTimes).orElse(List.of()),
            removable.map(Definition.Local::written));
    return new StageResult.Planned(new Attempt(host, way, before, Attempt.Fate.UNDER_WAY));
  }

  private Attempt attempt() {
    return errand.order().attempt().orElseThrow();
  }

  // ---- a cold move ----

  /** Checks that the guest would boot again with the images that it has open. */
  StageResult checkColdMove() throws IOException {
    Guest guest = errand.order().qemu();
    planner.examine(guest);
    new MoveCompletion(errand).saveCheckpoints();
    Optional<GuestRecord> own = errand.readOwnRecord();
    if (own.isEmpty()) {
      return new StageResult.Obstacle(MoveCause.Code.NO_RECORD.of());
    }
    Optional<String> obstacle = errand.moves().obstacleToBoot(guest, own.get());
    return obstacle.isPresent()
        ? new StageResult.Obstacle(MoveCause.Code.START_IN_DOUBT.of(obstacle.get()))
        : new StageResult.Done();
  }

  /** The guest may have changed while its record was written, and the destination may have died. */
  StageResult planAgain() throws IOException {
    Optional<GuestProcess> process = errand.process();
    if (process.isEmpty()) {
      return PROCESS_GONE;
    }
    MoveCause cause = ((Attempt.Cold) attempt().way()).cause();
    MovePlan.Step last =
        planner
            .plan(
                List.of(process.get()), Optional.of(attempt().host()), Set.of(), Optional.of(cause))
            .getFirst();
    return last instanceof MovePlan.Stay stay
        ? new StageResult.Obstacle(stay.obstacle())
        : new StageResult.Done();
  }

  // ---- a migration ----

  /** Has the destination prepare, and returns the attempt with the parking that it needs. */
  StageResult prepareMigration() throws IOException {
    Attempt attempt = attempt();
    planner.warnOfNoReturn(errand.order().qemu(), attempt.host());
    errand.work().proceed("preparing the migration of " + errand.name());
    Optional<GuestRecord> own = errand.readOwnRecord();
    prepareDestination(own);
    if (own.isEmpty() || !hasSnapshots()) {
      return new StageResult.Planned(attempt);
    }
    // libvirt migrates no guest whose snapshots it knows, so the record carries their list.
    if (errand.work().offerOf(attempt.host()).isEmpty()) {
      throw new IOException("host " + attempt.host() + " has gone offline");
    }
    Attempt.Live parked =
        new Attempt.Live(
            ((Attempt.Live) attempt.way()).warning(), Optional.of(errand.newId().toString()));
    return new StageResult.Planned(
        new Attempt(attempt.host(), parked, attempt.before(), attempt.fate()));
  }

  /**
   * Has the destination activate the guest's logical volumes and put its namesake aside. If that
   * daemon does not answer, the migration is tried all the same, and libvirt decides.
   */
  private void prepareDestination(Optional<GuestRecord> record) throws IOException {
    String host = attempt().host();
    // The destination's libvirt is always asked first, because a migration would hang with it.
    boolean isNeeded =
        errand.moves().hasNamesakeOn(errand.order().qemu(), host)
            || record.stream()
                .flatMap(it -> it.guest().identities().stream())
                .anyMatch(DiskIdentity::isLogicalVolume);
    Optional<GuestStore.Offer> target = errand.work().offerOf(host);
    if (!isNeeded || record.isEmpty() || target.isEmpty()) {
      return;
    }
    Requests requests = errand.ports().requesting().requests();
    Request.Addressee daemon = Request.Addressee.of(target.get());
    Request request =
        new Request(
            errand.newId(),
            daemon,
            Request.Kind.PREPARE,
            errand.uuid(),
            Optional.empty(),
            Set.of());
    requests.submit(request);
    boolean _ =
        errand
            .work()
            .await(
                host + " to prepare for " + errand.name(),
                DESTINATION_STEP,
                () -> requests.replyTo(request).filter(Reply::isFinal).isPresent());
    Optional<RequestOutcome> refusal = requests.replyTo(request).flatMap(Reply::failure);
    if (refusal.isPresent()) {
      // A request that has expired or hangs says nothing about the guest, and causes no cold move.
      throw refusal.get().code() == Code.FAULT
          ? LibvirtException.refused(refusal.get().details().getLast())
          : LibvirtException.unanswered(refusal.get().message());
    }
  }

  private boolean hasSnapshots() throws IOException {
    return errand.ledger().archive().parking().isPresent()
        || errand
            .moves()
            .mobility(errand.order().qemu())
            .filter(it -> it.has(Mobility.Limit.SNAPSHOTS))
            .isPresent();
  }
}
