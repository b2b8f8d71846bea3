// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import dev.leasehold.sanlock.client.SanlockClient;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.Optional;

/** Opens the records of guests for a command that changes them. */
public final class WritableGuests {
  private WritableGuests() {}

  /**
   * Returns the guest records of the configured lease store. On a lease device, a new record needs
   * this host's daemon.
   */
  public static GuestStore of(LeaseholdConfig config) {
    return GuestStore.of(
        HostPorts.system(), StateDirectory.path(), config.diskLeaseDir(), () -> claim(config));
  }

  /** Like {@link #of}, for a lease store that a command line may have named. */
  public static GuestStore at(String path) throws Failure {
    return at(path, Configuration.read(Optional.empty()).config());
  }

  /** Like {@link #at(String)}, with the configuration that a command line has named. */
  static GuestStore at(String path, LeaseholdConfig config) {
    return GuestStore.of(HostPorts.system(), StateDirectory.path(), path, () -> claim(config));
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
