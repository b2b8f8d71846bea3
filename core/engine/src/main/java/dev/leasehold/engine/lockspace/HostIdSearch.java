// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.AutoHostId;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.lockspace.HostIdChooser.Slot;
import dev.leasehold.engine.spi.StopSwitch;
import dev.leasehold.lease.DeltaRecords;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import java.time.Duration;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;

/**
 * Joins a lockspace with a host id that is chosen automatically. A held id is considered only if
 * the existing leases have room for none of the free ids. The area is then watched for one renewal
 * interval, and an id whose record did not change is taken over by an ordinary join, which waits
 * until the owner counts as dead (docs/decisions/0032-which-host-id-is-taken.md).
 */
final class HostIdSearch {

  private final Services services;
  private final LockspaceSpec location;
  private final JoinOptions options;
  private final Duration ioTimeout;
  private final AutoHostId.Claims claims;
  private final HostIdChooser chooser;
  private final LockspaceManager lockspaces;
  private final StopSwitch stop;

  /**
   * @param location the lockspace's name, path and offset; its host id is ignored
   */
  HostIdSearch(
      Services services,
      LockspaceSpec location,
      AutoHostId choice,
      JoinOptions options,
      LockspaceManager lockspaces) {
    this.services = services;
    this.location = location;
    this.options = options;
    this.ioTimeout = Duration.ofSeconds(services.config().ioTimeoutOr(options.ioTimeout()));
    this.claims = choice.claims();
    this.chooser = new HostIdChooser(choice, services.ports().random());
    this.lockspaces = lockspaces;
    this.stop = new StopSwitch(services.clock(), services.tasks());
  }

  /** Whether this search is for that name, path and offset; the host id is ignored. */
  boolean isFor(LockspaceSpec wanted) {
    return location.matches(wanted.withHostId(0));
  }

  /** Cancels the search. A join that is under way is ended by leaving its lockspace. */
  void cancel() {
    stop.cancel();
  }

  LockspaceView run() throws LeaseException {
    while (true) {
      long hostId = choose();
      checkCancelled();
      try {
        return lockspaces.join(location.withHostId(hostId), options, stop);
      } catch (LeaseException e) {
        if (e.code() != ErrorCode.HOSTID_BUSY) {
          throw e;
        }
        chooser.busy(hostId);
      }
    }
  }

  private void checkCancelled() throws LeaseException {
    if (stop.isCancelled()) {
      throw ErrorCode.ERROR.fault("the join of lockspace " + location.name() + " was cancelled");
    }
  }

  private long choose() throws LeaseException {
    try (BlockStore store = services.open(location.path(), true, ioTimeout)) {
      Geometry geometry = DeltaRecords.probe(store, location.offset(), 0, ioTimeout);
      LeaseArea area = new LeaseArea(store, location.offset(), geometry);
      List<Slot> slots = read(area);
      OptionalLong free = claims.claim(claimed -> freeWithRoom(slots, claimed));
      return free.isPresent() ? free.getAsLong() : chooseStale(area, slots);
    } catch (LeaseException e) {
      services.notifyListeners(listener -> listener.joinFailed(location, e));
      throw e;
    }
  }

  private OptionalLong freeWithRoom(List<Slot> slots, Set<Long> claimed) {
    OptionalLong free = chooser.next(slots, claimed);
    return free.isPresent() && !chooser.outgrowsLeases(slots, free.getAsLong())
        ? free
        : OptionalLong.empty();
  }

  private List<Slot> read(LeaseArea area) throws LeaseException {
    try (Block block = area.read(0, area.geometry().alignSize(), ioTimeout)) {
      return chooser.slots(block.bytes(), area.geometry(), location.name(), options.predecessor());
    }
  }

  private long chooseStale(LeaseArea area, List<Slot> before) throws LeaseException {
    int longest = HostIdChooser.maxIoTimeout(before, (int) ioTimeout.toSeconds());
    services.note(
        "no free host id in "
            + location.name()
            + " for which every lease has room: searching for an abandoned host id");
    stop.sleep(Duration.ofSeconds(2L * longest + 2));
    checkCancelled();
    List<Slot> after = read(area);
    return claims
        .claim(claimed -> freeOrStale(before, after, claimed))
        .orElseThrow(() ->
            ErrorCode.HOSTID_BUSY.fault(
                "every one of the %s host ids that may be used in lockspace %s at %s is in use"
                    .formatted(after.size(), location.name(), location.path())));
  }

  private OptionalLong freeOrStale(List<Slot> before, List<Slot> after, Set<Long> claimed) {
    OptionalLong free = chooser.next(after, claimed);
    OptionalLong stale = chooser.nextStale(before, after, claimed);
    return free.isPresent() && (stale.isEmpty() || !chooser.outgrowsLeases(after, free.getAsLong()))
        ? free
        : stale;
  }
}
