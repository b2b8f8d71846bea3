// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cluster.store.Claim;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.sanlock.client.RegisteredProcess;
import dev.leasehold.sanlock.client.SanlockClient;
import dev.leasehold.sanlock.client.SanlockException;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireResource;
import java.io.IOException;
import java.util.List;

/**
 * A claim that takes leases through this host's daemon, Leasehold's or sanlock's, over the sanlock
 * socket. If the lockspace is lost meanwhile, the daemon ends this process.
 */
final class DaemonClaim implements Claim {
  private final RegisteredProcess process;

  /** Registers this process on a new connection. */
  DaemonClaim(SanlockClient client) throws IOException {
    this.process = client.register();
  }

  @Override
  public void take(ResourceLocation lease) throws LeaseException {
    WireResource resource =
        WireResource.of(
            lease.id().lockspace(),
            lease.id().resource(),
            List.of(WireDisk.of(lease.disks().getFirst().path(), 0)));
    try {
      process.acquire(List.of(resource), Flags.OWNER_NOWAIT, HOLDER);
    } catch (SanlockException e) {
      ErrorCode code = e.code().orElse(ErrorCode.ERROR);
      boolean here = code == ErrorCode.EEXIST || code == ErrorCode.EAGAIN;
      throw new LeaseException(code, here ? "held on this host" : code.sentence(), e);
    } catch (IOException e) {
      throw mute(e);
    }
  }

  /**
   * Checks that the lease is still held, by asking the daemon, which does not list a lost lease.
   */
  @Override
  public void ensureValid() throws LeaseException {
    try {
      if (process.inquire().isEmpty()) {
        throw new LeaseException(ErrorCode.ENOENT, "the daemon has taken the lease away");
      }
    } catch (IOException | SanlockException e) {
      throw mute(e);
    }
  }

  private static LeaseException mute(Exception e) {
    return new LeaseException(ErrorCode.EIO, "the daemon does not answer: " + e.getMessage(), e);
  }

  @Override
  public void drop() {
    try {
      process.releaseAll();
    } catch (SanlockException | IOException e) {
      // The lease was cleared, so there is nothing to release.
    }
  }

  @Override
  public void close() {
    process.close();
  }
}
