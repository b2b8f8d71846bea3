// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.ha.control.GuestScheduler;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.leases.DiskLeases;
import dev.leasehold.libvirt.leases.Guest;

/** Passes libvirt's requests for leases to the {@link ProcessGate} of each guest. Thread-safe. */
public record ControlledStarts(GuestScheduler scheduler, LocalGuests guests)
    implements DiskLeases.StartListener {

  @Override
  public void admit(Guest guest) throws LeaseFailure {
    scheduler.gateOf(guest).admit(guest);
  }

  @Override
  public void arrives(Guest guest) {
    scheduler.gateOf(guest).arrives(guest);
  }

  @Override
  public void beforeArrival(Guest guest) throws LeaseFailure {
    scheduler.gateOf(guest).beforeArrival(guest);
  }

  @Override
  public void starts(Guest guest, DomainStatus status) throws LeaseFailure {
    scheduler.gateOf(guest).starts(guest, guests.processOf(guest.name(), status));
  }

  @Override
  public void continues(Guest guest, DomainStatus status) throws LeaseFailure {
    scheduler.gateOf(guest).continues(guest, guests.processOf(guest.name(), status));
  }

  @Override
  public void startsUnchecked(Guest guest) throws LeaseFailure {
    throw scheduler.gateOf(guest).refuseUnchecked(guest);
  }

  @Override
  public void beforeExec(Guest guest, DomainStatus status) throws LeaseFailure {
    scheduler.gateOf(guest).beforeExec(guest, guests.processOf(guest.name(), status));
  }

  @Override
  public void onAcquired(Guest guest, String disk) throws LeaseFailure {
    scheduler.gateOf(guest).onAcquired(guest, disk);
  }

  @Override
  public void gaveUpLeases() {
    scheduler.leasesHaveChanged();
  }
}
