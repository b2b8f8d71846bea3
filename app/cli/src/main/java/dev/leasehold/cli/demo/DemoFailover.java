// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.demo;

import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HostPorts;
import dev.leasehold.guests.failover.GuestArchive;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestStore;
import dev.leasehold.guests.failover.Policy;
import dev.leasehold.guests.failover.Restarter;
import dev.leasehold.guests.failover.StoreLives;
import dev.leasehold.lease.Member;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/**
 * Runs the daemon's {@link Restarter} on a demo host. The decisions, the records and the leases are
 * those of a real failover; only the start of the guest does not go through libvirt.
 */
final class DemoFailover implements Restarter.Site {
  /** The factor by which the restarter's clock is sped up, to match the demo's short timeouts. */
  private static final int SPEED = 10;

  private final GuestStore store;
  private final StoreLives lives;
  private final Restarter.Start start;
  private final Restarter restarter;
  private volatile Optional<String> outcome = Optional.empty();

  DemoFailover(String host, GuestStore store, StoreLives lives, Restarter.Start start) {
    this.store = store;
    this.lives = lives;
    this.start = start;
    this.restarter = new Restarter(this, host, _ -> 0);
  }

  /** Polls once for lost guests, and restarts them. Only one thread may call this. */
  void poll() throws IOException {
    Optional<Restarter.Cluster> hosts = lives.cluster();
    if (hosts.isPresent()) {
      restarter.poll(hosts.get()).forEach(restarter::attempt);
    }
  }

  /** Says what the restarter has reported last; empty before its first report. */
  Optional<String> outcome() {
    return outcome;
  }

  @Override
  public void restarted(GuestRecord guest) {
    outcome =
        Optional.of(
            "has restarted guest %s, which was lost with host %s"
                .formatted(guest.guest().name(), guest.run().host()));
  }

  @Override
  public void notRestarted(GuestRecord guest, String why) {
    outcome = Optional.of("has not restarted the guest: " + why);
  }

  @Override
  public void settled(GuestRecord guest) {
    outcome = Optional.of("has cancelled the failover");
  }

  /** Takes no lease for the claim, because the only other host of the demo is dead. */
  @Override
  public Optional<Restarter.Start> claim(GuestRecord guest) {
    return Optional.of(start);
  }

  @Override
  public void wanted(String lockspace, Member unresponsive) {
    // The demo has no fence command, and waits until the leases expire.
  }

  @Override
  public long nanos() {
    return HostPorts.clock().bootNanos() * SPEED;
  }

  @Override
  public Instant now() {
    return HostPorts.clock().wallTime();
  }

  @Override
  public int fireTimeout() {
    return DemoHost.WATCHDOG;
  }

  @Override
  public String shown(Instant at) {
    return ClockTime.of(at, now());
  }

  @Override
  public List<GuestRecord> records() throws IOException {
    return store.records();
  }

  @Override
  public Optional<GuestRecord> record(UUID guest) throws IOException {
    return store.record(guest);
  }

  @Override
  public boolean replace(GuestRecord before, GuestRecord after) throws IOException {
    boolean isCurrent = record(before.uuid()).equals(Optional.of(before));
    if (isCurrent) {
      store.keep(after, GuestArchive.EMPTY);
    }
    return isCurrent;
  }

  @Override
  public Optional<Restarter.Leader> leader(GuestRecord.RecordedLease lease) throws IOException {
    return lives.leader(lease);
  }

  @Override
  public Optional<Restarter.LeaseState> wholeLease(GuestRecord.RecordedLease lease)
      throws IOException {
    return lives.wholeLease(lease);
  }

  @Override
  public Policy policy(String guestOrMachine) throws IOException {
    return store.policy(guestOrMachine);
  }

  @Override
  public Map<String, Policy> policies() throws IOException {
    return store.policies();
  }

  @Override
  public List<GuestStore.Offer> offers() throws IOException {
    return store.offers();
  }

  @Override
  public boolean endedOnPurpose(GuestRecord guest) {
    return false;
  }

  /** The demo's guest needs no memory. */
  @Override
  public long room() {
    return 0;
  }
}
