// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.holder.Stopper;
import dev.leasehold.engine.spi.MemberLockspace;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.HolderRequests;
import dev.leasehold.lease.LeaseDisk;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.RequestRecord;
import dev.leasehold.storage.BlockStore;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * Asks the holder of a lease to give it up, and handles such requests from other hosts
 * (docs/spec/algorithms.md 3.9). Thread-safe.
 */
record RequestCommand(EngineContext context, Stopper stopper) {

  /** Writes a request, and notifies the owner so that it reads the request. */
  void request(ResourceLocation where, OptionalLong lver, ForceMode mode) throws LeaseException {
    LeaseFiles.checkDisks(where);
    MemberLockspace member = context.directory().usable(where.id().lockspace());
    DiskLocation disk = where.disks().getFirst();
    try (BlockStore store = context.ports().open(disk.path(), true, member.timing().io())) {
      LeaseDisk open = new LeaseDisk(store, disk.offset());
      HolderRequests requests =
          new HolderRequests(where.id().resource(), open, member.geometry(), member.environment());
      OptionalLong owner = requests.request(lver.orElse(0), lver.isEmpty(), mode.number());
      if (owner.isPresent()) {
        member.notifyHost(owner.getAsLong());
        // This host never reads its own notification bit, so a local holder is asked directly.
        context.table().find(where.id()).ifPresent(this::examine);
      }
    }
  }

  /**
   * Checks in the background whether another host has requested this lease. At most one check is
   * queued at a time.
   */
  void examine(Resource resource) {
    if (!context.waits().stopped() && resource.queueRequestCheck()) {
      context.start("examine", resource, () -> examineNow(resource));
    }
  }

  private void examineNow(Resource resource) {
    if (!resource.takeDiskIfKept()) {
      return;
    }
    resource.requestCheckBegins();
    // Only an exclusive holder can be asked, because a shared lease looks free to
    // the requesting host.
    Optional<Resource.InUse> lease;
    Optional<RequestRecord> request;
    try {
      lease = resource.inUse().filter(held -> held.mode() == HoldMode.EXCLUSIVE);
      request = lease.flatMap(held -> readRequest(resource, held));
    } finally {
      resource.giveDisk();
    }
    request.ifPresent(found -> act(resource, lease.orElseThrow().token(), found));
  }

  private Optional<RequestRecord> readRequest(Resource resource, Resource.InUse lease) {
    try {
      HolderRequests requests =
          new HolderRequests(
              resource.id().resource(),
              lease.open().disks().getFirst(),
              lease.hold().geometry(),
              resource.member().environment());
      return requests.examine(lease.hold().lver());
    } catch (LeaseException e) {
      context.note("resource " + resource.id() + ": its request record: " + e.getMessage());
      return Optional.empty();
    }
  }

  private void act(Resource resource, Token token, RequestRecord request) {
    boolean force = request.forceMode() == RequestRecord.FORCE;
    if (!force && request.forceMode() != RequestRecord.GRACEFUL) {
      return;
    }
    context.note(
        "resource %s: another host asks for it; process %s is %s"
            .formatted(resource.id(), token.pid, force ? "killed" : "told to stop"));
    stopper.requested(token.holder, force, token.killPath, token.restrictions);
  }
}
