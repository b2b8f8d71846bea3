// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.spi.MemberLockspace;
import dev.leasehold.lease.AcquireException;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.OwnerWait;
import dev.leasehold.lease.PaxosHold;
import dev.leasehold.lease.PaxosLease;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Reason;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;

/** Converts leases between shared and exclusive mode (docs/spec/algorithms.md 3.8). Thread-safe. */
record ConvertCommand(
    EngineContext context, Releaser releaser, UnsettledLeases lateWrites, HolderNotes notes) {

  /** Converts one lease. The caller has already begun a command for this holder. */
  GrantedLease convert(HolderId holder, ResourceId id, HoldMode mode, boolean ownerNowait)
      throws LeaseException {
    Token token =
        context.table().tokensOf(holder, id).stream()
            .findFirst()
            .orElseThrow(
                () -> ErrorCode.ENOENT.fault("resource " + id + " is not held by " + holder));
    Resource resource = token.resource;
    resource.beginConversion(mode);
    try {
      // Writes of former local sharers must not land once the lease is exclusive.
      if (mode == HoldMode.EXCLUSIVE
          && !lateWrites.await(resource, resource.member().timing().io())) {
        throw ErrorCode.EAGAIN.fault("resource " + id + ": " + lateWrites.message(resource));
      }
      resource.member().ensureValid();
      convertOnDisk(holder, resource, mode, ownerNowait);
    } finally {
      resource.endConversion();
    }
    notes.refresh(resource);
    resource.member().ensureValid();
    return token.view();
  }

  /** Converts leases in parallel. The caller has already begun a command for this holder. */
  void convertAll(HolderId holder, List<ResourceId> ids, HoldMode mode) throws LeaseException {
    Queue<LeaseException> faults = new ConcurrentLinkedQueue<>();
    List<Runnable> jobs = new ArrayList<>();
    for (ResourceId id : ids) {
      jobs.add(() -> {
        try {
          GrantedLease _ = convert(holder, id, mode, true);
        } catch (LeaseException e) {
          faults.add(e);
        }
      });
    }
    context.tasks().runAll("convert for " + holder, jobs);
    if (!faults.isEmpty()) {
      throw faults.remove();
    }
  }

  private void convertOnDisk(HolderId holder, Resource resource, HoldMode mode, boolean ownerNowait)
      throws LeaseException {
    List<MemberLockspace> members = List.of(resource.member());
    try (CommandWaits.Wait wait = context.waits().begin(holder, members, CommandWaits.NO_LIMIT)) {
      resource.takeDisk();
      try {
        PaxosLease lease = resource.open().orElseThrow().lease();
        PaxosHold hold =
            mode == HoldMode.EXCLUSIVE
                ? lease.convertToExclusive(ownerNowait, wait, OwnerWait.Listener.SILENT)
                : lease.convertToShared(resource.changedLvb(), wait);
        resource.converted(hold, context.clock().wallTime());
      } catch (AcquireException e) {
        // A conversion to shared mode has changed nothing if its first read got no answer.
        boolean isUntouched =
            mode == HoldMode.SHARED
                && Reason.isNoAnswer(e)
                && resource
                    .open()
                    .flatMap(it -> it.lease().hold())
                    .filter(it -> it.mode() != mode)
                    .isPresent();
        if (!isUntouched) {
          resource.conversionFailed(mode, e.retract().isPresent());
        }
        e.retract().ifPresent(pending -> releaser.undoConversion(resource, pending));
        throw e;
      } finally {
        resource.giveDisk();
      }
    }
  }
}
