// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.host.Mode;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.daemon.failover.AutostartService;
import dev.leasehold.daemon.failover.FailoverService;
import dev.leasehold.daemon.fence.FencingService;
import dev.leasehold.daemon.http.HttpService;
import dev.leasehold.daemon.libvirt.ClusterService;
import dev.leasehold.daemon.libvirt.HistoryPublisher;
import dev.leasehold.daemon.libvirt.LibvirtService;
import dev.leasehold.daemon.libvirt.MountService;
import dev.leasehold.daemon.libvirt.UnprotectedLibvirt;
import dev.leasehold.daemon.sanlock.SanlockService;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.OpenServices;
import dev.leasehold.daemon.startup.Settings;
import dev.leasehold.daemon.status.DaemonView;
import dev.leasehold.daemon.status.StatusProvider;
import dev.leasehold.report.status.GuestSource;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;

/**
 * Creates the services that a daemon's settings ask for, and starts them in order. In the daemon,
 * only this class asks for the {@link Mode} of the host.
 */
record ServiceWiring(DaemonContext context, OpenServices.Starter starter, DaemonView view) {

  void start(Settings settings) throws IOException {
    if (settings.leases().isEmpty()) {
      starter.start(() -> new SanlockService(context, StatusProvider.withoutStore(view)));
      return;
    }
    Settings.Leases leases = settings.leases().get();
    StatusProvider status =
        leases.config().virtlockdSocket().isPresent()
            ? startWithLibvirt(leases.config())
            : startWithoutLibvirt(leases.config());
    if (leases.http().isPresent()) {
      starter.start(() -> new HttpService(leases.http().get(), status));
    }
  }

  private StatusProvider startWithLibvirt(LeaseholdConfig config) throws IOException {
    ClusterService cluster = new ClusterService(context, config, view.version());
    context.problems().mutes().follow(cluster.cluster()::mutes);
    // A daemon that runs beside the host's own daemon must leave that member's state alone.
    Mode mode =
        context.environment().ownsState() ? Mode.of(config, ClusterKey.FILE) : Mode.LOCKS_ONLY;
    return switch (mode) {
      case LOCKS_ONLY -> startLocksOnly(config, cluster);
      case CLUSTER -> startMember(config, cluster);
    };
  }

  private StatusProvider startLocksOnly(LeaseholdConfig config, ClusterService cluster)
      throws IOException {
    AutostartService autostart = new AutostartService(context, config, cluster);
    StatusProvider status = startSanlock(config, Optional.empty());
    starter.start(() -> cluster);
    starter.start(autostart::guestWatch);
    starter.start(() -> autostart);
    starter.start(() ->
        new LibvirtService(
            context, config, cluster, autostart.startListener(), autostart.guestWatch().libvirt()));
    starter.start(cluster::unprotected);
    starter.start(() -> new MountService(context, config.diskLeaseDir()));
    Optional<FencingService> _ = startFencing(config);
    return status;
  }

  private StatusProvider startMember(LeaseholdConfig config, ClusterService cluster)
      throws IOException {
    FailoverService failover = new FailoverService(context, config, cluster);
    StatusProvider status = startSanlock(config, Optional.of(failover));
    starter.start(() -> cluster);
    // The controllers of guests come before libvirt's socket, because they judge the autostarts.
    starter.start(failover::guestWatch);
    starter.start(() -> failover);
    starter.start(() -> newLibvirtService(config, cluster, failover));
    starter.start(cluster::unprotected);
    starter.start(() -> new MountService(context, config.diskLeaseDir()));
    startFencing(config).ifPresent(fencing -> failover.fenceBy(fencing::wanted));
    starter.start(() -> new HistoryPublisher(context, cluster.cluster()));
    return status;
  }

  private LibvirtService newLibvirtService(
      LeaseholdConfig config, ClusterService cluster, FailoverService failover) {
    LibvirtService libvirt =
        new LibvirtService(
            context, config, cluster, failover.startListener(), failover.guestWatch().libvirt());
    failover.leftPausedBy(libvirt::leftPaused);
    return libvirt;
  }

  private StatusProvider startWithoutLibvirt(LeaseholdConfig config) throws IOException {
    StatusProvider status = startSanlock(config, Optional.empty());
    starter.start(() -> new UnprotectedLibvirt(context, config));
    Optional<FencingService> _ = startFencing(config);
    return status;
  }

  /** A daemon that does not read leasehold.conf has its lease store in the default directory. */
  static DaemonView view(DaemonContext context, Settings settings) {
    Path usual = Path.of(new StoreAddress(LeaseholdConfig.DEFAULT_DIRECTORY).lockspacePath());
    return settings
        .leases()
        .map(it -> new DaemonView(context, Path.of(it.config().lockspacePath()), it.version()))
        .orElse(new DaemonView(context, usual, ""));
  }

  private StatusProvider startSanlock(LeaseholdConfig config, Optional<GuestSource> guests)
      throws IOException {
    StatusProvider status = new StatusProvider(view, guests);
    if (config.sanlockSocket().isPresent()) {
      starter.start(() -> new SanlockService(context, status));
    }
    return status;
  }

  private Optional<FencingService> startFencing(LeaseholdConfig config) throws IOException {
    Optional<FencingService> fencing =
        config.fenceCommand().map(command -> new FencingService(context, config, command));
    if (fencing.isPresent()) {
      starter.start(fencing::get);
    }
    return fencing;
  }
}
