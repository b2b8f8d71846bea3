// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.rules.Attempt;
import dev.leasehold.ha.rules.GuestView;
import dev.leasehold.ha.rules.Stage;
import dev.leasehold.ha.rules.StageResult;
import java.io.IOException;
import java.util.Optional;

/** Has the calls of each {@link Stage} made, for the orders of one guest. Each method blocks. */
public record StageWorkers(Restarter restarter, ProcessGate gate) {

  /**
   * Makes the calls of an order's stage.
   *
   * @param view the view by which the machine has asked for this worker
   */
  public StageResult work(Errand errand, GuestView view, MovePlanner.Neighbours neighbours)
      throws IOException {
    boolean isCold = errand.order().attempt().filter(Attempt::isCold).isPresent();
    return switch (errand.order().stage()) {
      case PLANNING -> new MovePreparation(errand, neighbours).plan();
      case PREPARING ->
          isCold
              ? new MovePreparation(errand, neighbours).checkColdMove()
              : new MovePreparation(errand, neighbours).prepareMigration();
      case REPLANNING -> new MovePreparation(errand, neighbours).planAgain();
      case FORGETTING_SNAPSHOTS -> new LiveMigration(errand).forgetSnapshots();
      case MIGRATING -> new LiveMigration(errand).migrate();
      case GIVING_UP -> new MoveCompletion(errand).awaitSnapshots();
      case CONFIRMING ->
          isCold
              ? new MoveCompletion(errand).confirmStart()
              : new MoveCompletion(errand).askDestination();
      case CLEANING_UP ->
          isCold
              ? new MoveCompletion(errand).afterColdMove()
              : new MoveCompletion(errand).afterMigration();
      case SHUTTING_DOWN -> shutDown(errand);
      case CANCELLING_FAILOVER -> new Overrides(errand).cancelFailover();
      case OVERRIDING -> new Overrides(errand).override();
      case STARTING -> new RequestedStart(errand, view, restarter, gate).run();
      case RECEIVING -> receive(errand);
      case QUEUED,
          ANNOUNCING,
          AWAITING_EXIT,
          AWAITING_RECORD,
          AWAITING_START,
          WITHDRAWING,
          SETTLING,
          AWAITING_LEASES,
          AWAITING_ARRIVAL,
          AWAITING_ROOM,
          AWAITING_PROCESS,
          ENDED ->
          throw new IllegalStateException(errand.order().stage() + " has no worker");
    };
  }

  /** Reads the guest's record again and again, until this worker is abandoned. */
  public StageResult followRecord(Errand errand) throws IOException {
    while (true) {
      errand.work().proceed("");
      try {
        var _ = errand.ledger().read();
      } catch (IOException e) {
        // The order's wait has a time limit, and the status reports the fault of the storage.
      }
      errand.ports().tasks().sleep(Work.POLL);
    }
  }

  private static StageResult shutDown(Errand errand) throws IOException {
    errand.work().proceed("shutting down " + errand.name());
    // libvirt finds a guest by its UUID, and would stop a later process of the guest too.
    if (errand.process().isEmpty()) {
      return new StageResult.Done();
    }
    if (errand.has(Request.Flag.FORCE)) {
      errand.moves().destroy(errand.uuid());
    } else {
      errand.moves().shutDown(errand.uuid());
    }
    return new StageResult.Done();
  }

  private static StageResult receive(Errand errand) throws IOException {
    GuestRecord guest =
        errand
            .ledger()
            .read()
            .orElseThrow(() -> new IOException("the guest's record cannot be read"));
    Optional<String> objection = errand.order().request().objection();
    if (objection.isEmpty()) {
      errand.moves().prepareFor(guest);
    } else {
      errand
          .ledger()
          .archive()
          .xml(GuestArchive.RUNNING)
          .ifPresent(
              it -> errand.ports().daemon().rememberRefusal(guest.uuid(), it, objection.get()));
    }
    return new StageResult.Done();
  }
}
