// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.engine.Leases;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestRecord.End;
import dev.leasehold.guests.failover.GuestStore;
import dev.leasehold.guests.failover.Policy;
import dev.leasehold.guests.failover.Restarter;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.simulator.host.SimProcess;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/** The port of the real restarter on a simulated host, in place of {@code FailoverService}. */
record SimSite(FailoverRun run, SimDaemon daemon) implements Restarter.Site {
  @Override
  public long nanos() {
    return daemon.clock().bootNanos();
  }

  @Override
  public Instant now() {
    return run.now();
  }

  @Override
  public int fireTimeout() {
    return run.timing().watchdogFire();
  }

  @Override
  public String shown(Instant at) {
    return at.toString();
  }

  @Override
  public List<GuestRecord> records() throws IOException {
    return daemon.records().all();
  }

  @Override
  public Optional<GuestRecord> record(UUID guest) throws IOException {
    return daemon.records().read(guest);
  }

  @Override
  public boolean replace(GuestRecord before, GuestRecord after) throws IOException {
    return daemon.keeper().replace(before, after);
  }

  @Override
  public Optional<Restarter.Leader> leader(GuestRecord.RecordedLease lease) throws IOException {
    return daemon.lives().leader(lease);
  }

  @Override
  public Optional<Restarter.LeaseState> wholeLease(GuestRecord.RecordedLease lease)
      throws IOException {
    return daemon.lives().wholeLease(lease);
  }

  @Override
  public Policy policy(String guestOrMachine) throws IOException {
    return daemon.records().policy(guestOrMachine);
  }

  @Override
  public Map<String, Policy> policies() throws IOException {
    return daemon.records().policies();
  }

  @Override
  public List<GuestStore.Offer> offers() throws IOException {
    return daemon.records().offers();
  }

  @Override
  public Duration rebootWait() {
    return Duration.ofMinutes(3);
  }

  @Override
  public boolean endedOnPurpose(GuestRecord guest) {
    return guest.run().end() == End.NONE && daemon.host().endOf(guest) == End.ON_PURPOSE;
  }

  @Override
  public long room() {
    return daemon.host().room();
  }

  @Override
  public void wanted(String lockspace, Member unresponsive) {}

  @Override
  public Optional<Restarter.Start> claim(GuestRecord record) throws IOException {
    if (daemon.isShuttingDown()) {
      return Optional.empty();
    }
    Claim claim =
        new Claim(
            run.guest(record.uuid()), daemon.processes().start("claim", SimProcess.Temper.MEEK));
    run.ambush(daemon.host(), claim.guest);
    boolean isHeld = false;
    try {
      isHeld = claim.acquire();
      return isHeld ? Optional.of(claim) : Optional.empty();
    } catch (LeaseException e) {
      throw new IOException(e.getMessage(), e);
    } finally {
      if (!isHeld) {
        claim.close();
      }
    }
  }

  /** The lease with which a process of this host may restart a guest. */
  private final class Claim implements Restarter.Start {
    private final Vm guest;
    private final SimProcess process;

    Claim(Vm guest, SimProcess process) {
      this.guest = guest;
      this.process = process;
      guest.claimed(1);
    }

    boolean acquire() throws LeaseException {
      Leases leases = daemon.manager().leases();
      HolderId holder =
          leases.register(process.id().pid(), Lifetime.PROCESS, HolderLabel.command("restart"));
      LeaseRequest request =
          LeaseRequest.of(run.stores().getFirst().lease("restart-" + guest), HoldMode.EXCLUSIVE)
              .creating(SimLibvirt.CREATION);
      AcquireResult result =
          leases.acquire(
              holder,
              new AcquireRequest(List.of(request), AcquireOptions.DEFAULT.withoutWaiting()));
      if (result instanceof AcquireResult.Refused(Refusal refusal) && !refusal.code().isInUse()) {
        throw new LeaseException(refusal.code(), refusal.message());
      }
      return result instanceof AcquireResult.Granted;
    }

    @Override
    public Optional<String> run(GuestRecord begun) throws IOException {
      if (!daemon.records().read(begun.uuid()).equals(Optional.of(begun))) {
        throw new IOException("its record was changed meanwhile");
      }
      try {
        daemon.libvirt().start(guest, AcquireOptions.DEFAULT, Optional.of(begun));
        return Optional.empty();
      } catch (IOException | LeaseException e) {
        daemon.host().say("the restart of " + guest + " has failed: " + e.getMessage());
        guest.awaitsPutBack(true);
        daemon.keeper().putBack(begun);
        guest.awaitsPutBack(false);
        return Optional.of(String.valueOf(e.getMessage()));
      }
    }

    @Override
    public void close() {
      guest.claimed(-1);
      process.end();
    }
  }

  @Override
  public void restarted(GuestRecord guest) {}

  @Override
  public void notRestarted(GuestRecord guest, String why) {
    daemon.host().say(guest.guest().name() + " is reported as down: " + why);
  }

  @Override
  public void settled(GuestRecord guest) {}
}
