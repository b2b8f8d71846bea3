// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * A claim of the daemon itself. Its leases are held in the name of a placeholder process, because a
 * holder is killed when its lease is lost, and the daemon must not be.
 */
public final class PlaceholderClaim implements Claim {
  private static final HolderLabel LABEL = HolderLabel.command(HOLDER);

  private final LeaseManager manager;
  private final HostSystem.Placeholder process;
  private final HolderId holder;
  private final List<ResourceId> held = new ArrayList<>();

  /**
   * Starts the placeholder process, and registers it.
   *
   * @throws LeaseException if the process cannot be started, or the engine refuses it
   */
  public PlaceholderClaim(LeaseManager manager, HostSystem host) throws LeaseException {
    this.manager = manager;
    try {
      this.process = host.startPlaceholder();
    } catch (IOException e) {
      throw ErrorCode.EAGAIN.fault("no process can be started: " + Reason.of(e));
    }
    try {
      this.holder = manager.leases().register(process.pid(), Lifetime.PROCESS, LABEL);
    } catch (LeaseException e) {
      process.end().run();
      throw e;
    }
  }

  @Override
  public void take(ResourceLocation lease) throws LeaseException {
    AcquireRequest request =
        new AcquireRequest(
            List.of(LeaseRequest.of(lease, HoldMode.EXCLUSIVE)),
            AcquireOptions.DEFAULT.withoutWaiting().named(LABEL));
    if (manager.leases().acquire(holder, request) instanceof AcquireResult.Refused(Refusal why)) {
      throw why.code().fault(why.message());
    }
    held.add(lease.id());
  }

  @Override
  public Duration latency(Name lockspace) {
    return manager.lockspaces().latency(lockspace);
  }

  @Override
  public void ensureValid() throws LeaseException {
    for (ResourceId lease : held) {
      manager.lockspaces().ensureValid(lease.lockspace());
      if (manager.leases().modeOf(holder, lease).isEmpty()) {
        throw ErrorCode.ESRCH.fault("the holder of lease " + lease + " has ended");
      }
    }
  }

  @Override
  public void drop() {
    held.clear();
    try {
      manager.leases().releaseAll(holder);
    } catch (LeaseException e) {
      // A lease that was removed needs no release. Any other release continues in the background.
    }
  }

  @Override
  public void close() {
    drop();
    manager.leases().unregister(holder);
    process.end().run();
  }
}
