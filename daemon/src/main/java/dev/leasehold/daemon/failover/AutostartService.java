// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.daemon.libvirt.ClusterService;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.ha.control.DelayedAutostart;
import dev.leasehold.ha.host.DefinitionFiles;
import dev.leasehold.ha.host.LocalGuests;
import dev.leasehold.ha.ports.GuestNotes;
import dev.leasehold.libvirt.check.LockSocket;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.leases.DiskLeases;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.linux.Threads;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;

/** Runs the {@link DelayedAutostart} of a host that has only locks. Thread-safe. */
public final class AutostartService extends Service {
  private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

  private final LeaseholdConfig config;
  private final ClusterService cluster;
  private final GuestWatchService libvirt;
  private volatile DiskLeases.StartListener listener = DiskLeases.StartListener.NONE;
  private volatile boolean isRetired;

  /** Creates the service of a daemon that serves libvirt. */
  public AutostartService(DaemonContext context, LeaseholdConfig config, ClusterService cluster) {
    super(context, "autostart");
    this.config = config;
    this.cluster = cluster;
    this.libvirt = new GuestWatchService(context, config, (_, _) -> false, DiskRemedy.BY_HAND);
  }

  /** A failure is only logged, because guests need their leases more than this service. */
  @Override
  public void start() {
    try {
      LocalGuests guests =
          new LocalGuests(
              config,
              context.ports().processes(),
              context.clock(),
              libvirt.watch(),
              Set::of,
              context.log()::info);
      DelayedAutostart autostart = new DelayedAutostart(host(guests));
      listener = new Starts(autostart, guests);
      Threads.start("leasehold-autostart", () -> startAll(autostart));
    } catch (IOException e) {
      context.log().warn("the autostart of guests does not wait for the storage: " + Reason.of(e));
    }
  }

  private DelayedAutostart.Host host(LocalGuests guests) throws IOException {
    Path state = context.environment().stateDirectory();
    Records notes = FailoverService.notesUntilBoot(context);
    return new DelayedAutostart.Host(
        () -> cluster.cluster().watch().member().isPresent(),
        () -> LockSocket.unasked(config).isEmpty(),
        new GuestNotes(notes, notes), // No note of an autostart outlasts a boot.
        new DefinitionFiles(config, state, context.clock(), context.log()::info),
        FailoverService.guestStarter(context, config, libvirt, cluster, this::isClosed),
        guests::hasProcess,
        context.tasks(),
        FailoverService.autostartDelay(),
        () -> isRetired || isClosed(),
        context.events()::add,
        context.log()::warn);
  }

  private record Starts(DelayedAutostart autostart, LocalGuests guests)
      implements DiskLeases.StartListener {
    @Override
    public void admit(Guest guest) throws LeaseFailure {
      autostart.admit(guest);
    }

    @Override
    public void starts(Guest guest, DomainStatus status) throws LeaseFailure {
      autostart.checkFiles(guest, Optional.of(guests.processOf(guest.name(), status)));
    }

    @Override
    public void startsUnchecked(Guest guest) throws LeaseFailure {
      autostart.checkFiles(guest, Optional.empty());
    }
  }

  private void startAll(DelayedAutostart autostart) {
    while (autostart.isPending() && !isClosed()) {
      try {
        autostart.startDue();
      } catch (RuntimeException e) {
        context.log().warn(Reason.ofBug("the autostart of guests", e));
      }
      context.tasks().sleep(POLL_INTERVAL);
    }
  }

  /** Returns the connection to libvirt, which must be started before this service. */
  public GuestWatchService guestWatch() {
    return libvirt;
  }

  /** Returns the listener for starts of guests. Call {@link #start} first. */
  public DiskLeases.StartListener startListener() {
    return listener;
  }

  @Override
  public void retire() {
    isRetired = true;
  }
}
