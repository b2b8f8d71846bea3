// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.demo;

import dev.leasehold.cluster.StoreWatch;
import dev.leasehold.cluster.config.MaintenanceSettings;
import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HostPorts;
import dev.leasehold.ha.control.GuestScheduler;
import dev.leasehold.ha.ports.GuestEvent;
import dev.leasehold.ha.ports.GuestNotes;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.ports.RecordProblem;
import dev.leasehold.ha.ports.StoreLoss;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Member;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.VirtualTasks;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * Runs the daemon's {@link GuestScheduler} on a demo host. The decisions, the records and the
 * leases are those of a real failover; only the start of the guest does not go through libvirt.
 */
final class DemoFailover implements Ports.DaemonPort {
  /** The factor by which the controllers' clock is sped up, to match the demo's short timeouts. */
  private static final int SPEED = 10;

  private static final RestartPolicy ALL_GUESTS =
      new RestartPolicy(RestartPolicy.Scope.ALL, List.of(), 0);

  private final GuestScheduler scheduler;
  private volatile Optional<String> outcome = Optional.empty();

  /**
   * @param state a directory of this host's own
   */
  DemoFailover(
      String host, Path state, GuestStore store, StoreWatch cluster, DemoLibvirt.Starter starter)
      throws IOException {
    DemoLibvirt libvirt = new DemoLibvirt(starter);
    Ports.Settings settings =
        new Ports.Settings(
            host, host, store.directory(), ALL_GUESTS, MaintenanceSettings.DEFAULT.rebootWait());
    GuestNotes notes =
        new GuestNotes(
            RecordDirectory.readableByAll(state.resolve("notes")),
            RecordDirectory.readableByAll(state.resolve("run")));
    this.scheduler =
        new GuestScheduler(
            new Ports(
                settings,
                new FastClock(),
                new VirtualTasks(HostPorts.clock(), (_, _) -> {}),
                action -> Threads.start("demo-guest", action),
                cluster,
                store,
                notes,
                libvirt,
                libvirt,
                libvirt,
                Optional.empty(),
                this));
  }

  private static final class FastClock implements Clock {
    @Override
    public long monotonicSeconds() {
      return HostPorts.clock().monotonicSeconds();
    }

    @Override
    public long bootNanos() {
      return HostPorts.clock().bootNanos() * SPEED;
    }

    @Override
    public Instant wallTime() {
      return HostPorts.clock().wallTime();
    }
  }

  /** Gives each guest its turn. Only one thread may call this. */
  void poll() throws IOException {
    scheduler.readCluster();
    scheduler.round();
  }

  /** Says what the guest's controller has reported last; empty before its first report. */
  Optional<String> outcome() {
    return outcome;
  }

  @Override
  public void report(GuestEvent event) {
    outcome =
        Optional.of(
            event.kind() == GuestEvent.Kind.RESTARTED
                ? "has restarted guest %s, which was lost with host %s"
                    .formatted(event.facts().get("guest"), event.facts().get("lost_with"))
                : "has not restarted the guest: " + event.message());
  }

  /** Takes no lease for the claim, because the only other host of the demo is dead. */
  @Override
  public Optional<Ports.Claim> claim(GuestRecord guest) {
    return Optional.of(() -> {});
  }

  @Override
  public void reportDown(GuestRecord lost, String cause) {
    outcome = Optional.of("has not restarted the guest: " + cause);
  }

  @Override
  public void wantFencing(Member host, long until) {
    // The demo has no fence command, and waits until the leases expire.
  }

  @Override
  public boolean hasWatchdog() {
    return true;
  }

  @Override
  public int fireTimeout() {
    return DemoHost.WATCHDOG;
  }

  @Override
  public RestartPolicy haDefault() {
    return ALL_GUESTS;
  }

  @Override
  public Optional<FailoverObstacle> obstacle() {
    return Optional.empty();
  }

  @Override
  public List<StoreLoss> losses() {
    return List.of();
  }

  @Override
  public String shown(Instant time) {
    return ClockTime.of(time, HostPorts.clock().wallTime());
  }

  @Override
  public void reportProblem(RecordProblem problem) {
    // The demo host writes the record of its guest itself.
  }

  @Override
  public void log(System.Logger.Level level, String line) {
    // The demo tells its story in its own words.
  }
}
