// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import dev.leasehold.sanlock.client.SanlockClient;
import dev.leasehold.storage.Reason;
import java.io.IOException;

/** Opens the records of guests for a command, and words the errors of their use. */
public final class GuestStores {
  private GuestStores() {}

  /** Returns the guest records of a lease store, for a command that changes none. */
  public static GuestStore readOnly(String path) {
    return GuestStore.of(HostPorts.system(), StateDirectory.path(), path);
  }

  /**
   * Returns the guest records of the configured lease store. On a lease device, a new record needs
   * this host's daemon.
   */
  public static GuestStore writable(LeaseholdConfig config) {
    return writable(config.diskLeaseDir(), config);
  }

  /** Like {@link #writable(LeaseholdConfig)}, for a store that a command line may have named. */
  public static GuestStore writable(String path, LeaseholdConfig config) {
    return GuestStore.of(HostPorts.system(), StateDirectory.path(), path, () -> claim(config));
  }

  /**
   * Returns the failure of a command that could not use sealed records.
   *
   * @param message what to say unless the cluster key is at fault
   */
  public static Failure failure(IOException e, String message) {
    return e instanceof ClusterKeyException
        ? new Failure(ExitCode.BAD_CONFIGURATION, Reason.of(e), e)
        : new Failure(ExitCode.IO_ERROR, message, e);
  }

  /** Like {@link #failure(IOException, String)}, with the usual advice. */
  public static Failure failure(IOException e, LeaseholdConfig config) {
    return failure(
        e,
        "the guests in %s: %s%nRun this as root, with the lease directory mounted."
            .formatted(config.diskLeaseDir(), Reason.of(e)));
  }

  /** Asks this host's daemon for the claim with which records are added to a lease device. */
  public static Claim claim(LeaseholdConfig config) throws LeaseFailure {
    try {
      return new DaemonClaim(SanlockClient.of(DaemonSocket.environment(config)));
    } catch (IOException e) {
      throw LeaseFailure.unavailable(
          "records on the lease device %s are added and removed through this host's daemon, which does not answer: %s; start it: systemctl start leasehold"
              .formatted(config.diskLeaseDir(), Reason.of(e)));
    }
  }
}
