// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.engine.Lease;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LeaseSession;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.LeaseException;
import java.util.List;

/** A claim that takes leases with an engine in this process, which has joined the lockspace. */
public final class EngineClaim implements Claim {
  private final LeaseSession session;
  private List<Lease> held = List.of();

  /**
   * Opens a session of the engine for this process.
   *
   * @throws LeaseException if this process cannot be registered
   */
  public EngineClaim(LeaseManager manager) throws LeaseException {
    this.session = manager.session(HolderLabel.command(HOLDER));
  }

  @Override
  public void take(ResourceLocation lease) throws LeaseException {
    LeaseRequest request = LeaseRequest.of(lease, HoldMode.EXCLUSIVE);
    held = session.acquire(List.of(request), AcquireOptions.DEFAULT.withoutWaiting());
  }

  @Override
  public void ensureValid() throws LeaseException {
    held.getFirst().ensureValid();
  }

  @Override
  public void drop() {
    try {
      session.releaseAll();
    } catch (LeaseException e) {
      // A cleared lease needs no release. Any other release continues in the background.
    }
  }

  @Override
  public void close() {
    session.close();
  }
}
