// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.store.PlaceholderClaim;
import dev.leasehold.daemon.libvirt.ClusterService;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.linux.Threads;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/**
 * Cleans up on a host on which high availability has been turned off. The guests that still run
 * here have records which nobody keeps up to date any more. This service {@linkplain
 * GuestStore#withdraw withdraws} them, so that no other host restarts a guest with the disks that
 * it had back then. Thread-safe.
 */
public final class RecordWithdrawal extends Service {
  private static final Duration JOINING_INTERVAL = Duration.ofSeconds(1);
  private static final Duration RETRY_DELAY = Duration.ofSeconds(20);

  private final LeaseholdConfig config;
  private final ClusterService cluster;

  /** Creates the service for a configuration without {@code restart_guests}. */
  public RecordWithdrawal(DaemonContext context, LeaseholdConfig config, ClusterService cluster) {
    super(context, "withdrawal from failover");
    this.cluster = cluster;
    this.config = config;
  }

  @Override
  public void start() {
    // This is a platform thread, because file calls would block the carrier of a virtual one.
    Threads.start("leasehold-withdrawal", this::withdrawOnceJoined);
  }

  private void withdrawOnceJoined() {
    Path state = context.environment().stateDirectory();
    HostSystem host = cluster.host();
    GuestStore store =
        GuestStore.of(
            host,
            state,
            config.diskLeaseDir(),
            () -> new PlaceholderClaim(context.manager(), host));
    while (!isClosed()) {
      if (cluster.cluster().watch().member().isEmpty()) {
        context.tasks().sleep(JOINING_INTERVAL);
        continue;
      }
      try {
        for (GuestFiles guest : runningGuests()) {
          store.withdraw(guest.uuid());
        }
        return;
      } catch (IOException e) {
        context
            .log()
            .warn(
                ("high availability is off on this host, but its guests cannot be withdrawn from"
                        + " failover in %s: %s; check the storage")
                    .formatted(config.diskLeaseDir(), Reason.of(e)));
        context.tasks().sleep(RETRY_DELAY);
      }
    }
  }

  /**
   * Returns the guests that run here. A guest that is only starting or arriving is left out,
   * because it may still belong to another host.
   */
  private static List<GuestFiles> runningGuests() {
    return LibvirtFiles.names(ConfigFiles.RUNNING_GUESTS).stream()
        .flatMap(name -> GuestFiles.of(name).stream())
        .filter(guest -> !guest.status().isStarting())
        .toList();
  }
}
