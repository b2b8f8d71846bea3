// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.ha.ports.GuestMoves;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.MoveCause;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ha.rules.Attempt;
import dev.leasehold.ha.rules.StageResult;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.client.StartErrors;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/** The workers that have libvirt migrate a guest. They block on storage and on libvirt. */
record LiveMigration(Errand errand) {

  /** How long libvirt has to begin a migration. */
  private static final Duration LIBVIRT_STEP = Duration.ofMinutes(1);

  /**
   * A migration that the previous daemon has asked for is assumed to have begun after this long.
   */
  private static final Duration BEGUN = Duration.ofSeconds(10);

  private Attempt attempt() {
    return errand.order().attempt().orElseThrow();
  }

  /** Removes the guest's snapshots from libvirt's list, once its record has them. */
  StageResult forgetSnapshots() throws IOException {
    Optional<String> parking = attempt().parking();
    boolean _ =
        errand
            .work()
            .await(
                "the record of the snapshots of " + errand.name(),
                Work.RECORDED,
                () -> errand.ledger().archive().parking().equals(parking));
    GuestArchive archive = errand.ledger().archive();
    if (!archive.parking().equals(parking)) {
      throw new IOException("its snapshots cannot be recorded; see \"leasehold status\"");
    }
    errand.work().commit("preparing the migration of " + errand.name());
    errand.moves().forgetSnapshots(errand.order().qemu(), archive);
    return new StageResult.Done();
  }

  /**
   * Begins the migration unless the previous daemon may have, and waits for its end. The migration
   * is aborted if this worker is called off, or if it makes no progress.
   */
  StageResult migrate() throws IOException {
    if (errand.order().isResumed()) {
      return followResumed();
    }
    errand.work().proceed("preparing the migration of " + errand.name());
    GuestMoves.PreparedMigration prepared =
        errand
            .moves()
            .prepareMigration(errand.order().qemu(), errand.readOwnRecord(), attempt().host());
    errand.work().commit(progress("0 %"));
    try {
      return beginAndFollow(prepared, List.of());
    } catch (LibvirtException e) {
      Optional<String> objection = StartErrors.lastingObjection(e);
      if (objection.isEmpty()) {
        throw e;
      }
      tellDestination(objection.get());
      return new StageResult.Obstacle(
          MoveCause.Code.DEFINITION_REFUSED.of(attempt().host(), objection.get()));
    }
  }

  /** Begins again whenever libvirt names a further port of a display that another guest has. */
  private StageResult beginAndFollow(GuestMoves.PreparedMigration prepared, List<Long> takenPorts)
      throws IOException {
    try {
      StageResult result = follow(prepared.begin(takenPorts));
      if (result instanceof StageResult.Done) {
        for (long port : takenPorts) {
          errand
              .work()
              .tell(Code.PORT_TAKEN.of(errand.name(), Long.toString(port), attempt().host()));
        }
      }
      return result;
    } catch (LibvirtException e) {
      Optional<Long> port = StartErrors.takenPort(e);
      if (port.isEmpty() || takenPorts.contains(port.get()) || errand.work().isCalledOff()) {
        throw e;
      }
      return beginAndFollow(prepared, Stream.concat(takenPorts.stream(), port.stream()).toList());
    }
  }

  /** libvirt gives its error only to the source, but the destination has to remember it. */
  private void tellDestination(String objection) {
    Optional<GuestStore.Offer> target = errand.work().offerOf(attempt().host());
    if (target.isEmpty() || !attempt().before().isRecorded()) {
      return;
    }
    Request request =
        new Request(
            errand.newId(),
            Request.Addressee.of(target.get()),
            Request.Kind.REMEMBER_REFUSAL,
            errand.uuid(),
            Optional.empty(),
            Set.of(),
            Optional.of(objection));
    try {
      errand.ports().requesting().requests().submit(request);
    } catch (IOException e) {
      errand
          .ports()
          .warn(
              "host %s cannot be told that it has refused guest %s: %s"
                  .formatted(attempt().host(), errand.name(), Reason.of(e)));
    }
  }

  private String progress(String how) {
    return "migrating %s to %s: %s".formatted(errand.name(), attempt().host(), how);
  }

  private StageResult follow(Libvirt.Migration migration) throws IOException {
    Work work = errand.work();
    Convergence convergence = new Convergence(attempt().before().memory());
    long since = errand.ports().nanos();
    boolean wasSeen = false;
    int highest = -1;
    while (true) {
      int percent = migration.percent();
      work.proceed(progress(convergence.note(percent, errand.ports().nanos())));
      if (percent > highest) {
        highest = percent;
        work.noteProgress();
      }
      Optional<GuestProcess> process = errand.process();
      boolean migrates = process.filter(GuestProcess::migrates).isPresent();
      wasSeen |= migrates || process.isEmpty();
      if (!wasSeen && (work.isCalledOff() || work.isOver(since, LIBVIRT_STEP))) {
        migration.cutOff();
        throw LibvirtException.unanswered("libvirt has not begun the migration in time");
      }
      if (migrates && (work.isCalledOff() || convergence.isGivenUp())) {
        abort();
      }
      try {
        if (migration.isDone()) {
          return new StageResult.Done();
        }
      } catch (LibvirtException e) {
        if (!convergence.isGivenUp()) {
          throw e;
        }
        return new StageResult.Obstacle(convergence.failure(attempt().host()));
      }
    }
  }

  /** Without the percentage, nothing tells a slow migration from one that does not converge. */
  private StageResult followResumed() throws IOException {
    errand.work().proceed(progress("resumed after a restart of the daemon"));
    errand.ports().tasks().sleep(BEGUN);
    while (errand.process().filter(GuestProcess::migrates).isPresent()) {
      errand.work().proceed(errand.work().view().progress());
      if (errand.work().isCalledOff()) {
        abort();
      }
      errand.ports().tasks().sleep(Work.POLL);
    }
    return new StageResult.Done();
  }

  private void abort() {
    try {
      errand.moves().abortMigration(errand.uuid());
    } catch (IOException e) {
      // libvirt refuses this once the guest switches over, and the migration then completes.
    }
  }
}
