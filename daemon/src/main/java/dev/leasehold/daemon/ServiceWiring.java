// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.daemon.failover.FailoverService;
import dev.leasehold.daemon.failover.RecordWithdrawal;
import dev.leasehold.daemon.fence.FencingService;
import dev.leasehold.daemon.http.HttpService;
import dev.leasehold.daemon.libvirt.ClusterService;
import dev.leasehold.daemon.libvirt.HistoryPublisher;
import dev.leasehold.daemon.libvirt.LibvirtService;
import dev.leasehold.daemon.libvirt.UnprotectedLibvirt;
import dev.leasehold.daemon.sanlock.SanlockService;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.OpenServices;
import dev.leasehold.daemon.startup.Settings;
import dev.leasehold.daemon.status.DaemonView;
import dev.leasehold.daemon.status.StatusProvider;
import dev.leasehold.ha.host.ThisMachine;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;

/** Creates the services that a daemon's settings ask for, and starts them in order. */
record ServiceWiring(DaemonContext context, OpenServices.Starter starter) {

  void start(Settings settings) throws IOException {
    if (settings.leases().isEmpty()) {
      starter.start(() -> new SanlockService(context, Optional.empty()));
    } else if (settings.leases().get().config().virtlockdSocket().isPresent()) {
      startWithLibvirt(settings.leases().get());
    } else {
      startWithoutLibvirt(settings.leases().get());
    }
  }

  private void startWithLibvirt(Settings.Leases settings) throws IOException {
    LeaseholdConfig config = settings.config();
    ClusterService cluster = new ClusterService(context, config, settings.version());
    context.problems().mutes().follow(cluster.cluster()::mutes);
    FailoverService failover = new FailoverService(context, config, cluster);
    StatusProvider status = new StatusProvider(view(context, settings), Optional.of(failover));

    startSanlock(config, status);
    starter.start(() -> cluster);
    // The controllers of guests come before libvirt's socket, because they judge the autostarts.
    starter.start(failover::guestWatch);
    starter.start(() -> failover);
    if (!config.restarts().isOn() && ThisMachine.hasId(StateDirectory.path())) {
      starter.start(() -> new RecordWithdrawal(context, config, cluster));
    }
    starter.start(
        () -> {
          LibvirtService libvirt =
              new LibvirtService(
                  context,
                  config,
                  cluster,
                  failover.startListener(),
                  failover.guestWatch().libvirt());
          failover.leftPausedBy(libvirt::leftPaused);
          return libvirt;
        });
    starter.start(cluster::unprotected);
    startFencing(config).ifPresent(fencing -> failover.fenceBy(fencing::wanted));
    starter.start(() -> new HistoryPublisher(context, cluster.cluster()));
    startHttp(settings, status);
  }

  private void startWithoutLibvirt(Settings.Leases settings) throws IOException {
    LeaseholdConfig config = settings.config();
    StatusProvider status = new StatusProvider(view(context, settings), Optional.empty());

    startSanlock(config, status);
    starter.start(() -> new UnprotectedLibvirt(context, config));
    Optional<FencingService> _ = startFencing(config);
    startHttp(settings, status);
  }

  /** A daemon that does not read leasehold.conf has its lease store in the default directory. */
  static DaemonView view(DaemonContext context, Settings settings) {
    Path usual = Path.of(new StoreAddress(LeaseholdConfig.DEFAULT_DIRECTORY).lockspacePath());
    return settings
        .leases()
        .map(it -> view(context, it))
        .orElse(new DaemonView(context, usual, ""));
  }

  private static DaemonView view(DaemonContext context, Settings.Leases settings) {
    return new DaemonView(context, Path.of(settings.config().lockspacePath()), settings.version());
  }

  private void startSanlock(LeaseholdConfig config, StatusProvider status) throws IOException {
    if (config.sanlockSocket().isPresent()) {
      starter.start(() -> new SanlockService(context, Optional.of(status)));
    }
  }

  private Optional<FencingService> startFencing(LeaseholdConfig config) throws IOException {
    Optional<FencingService> fencing =
        config.fenceCommand().map(command -> new FencingService(context, config, command));
    if (fencing.isPresent()) {
      starter.start(fencing::get);
    }
    return fencing;
  }

  private void startHttp(Settings.Leases settings, StatusProvider status) throws IOException {
    if (settings.http().isPresent()) {
      starter.start(() -> new HttpService(settings.http().get(), status));
    }
  }
}
