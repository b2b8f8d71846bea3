// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.lease.DeviceStorage;
import dev.leasehold.lease.LeaseDisk;
import dev.leasehold.lease.LeaseOwners;
import dev.leasehold.libvirt.check.Finding.Topic;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.disklease.LeaseDevices;
import dev.leasehold.libvirt.disklease.LeaseFailure;
import dev.leasehold.libvirt.naming.LeaseName;
import dev.leasehold.ondisk.DeviceLayout;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.StorageException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** A place that is a block device: formatted, with room, and with sound leases. Only reads. */
record DeviceCheck(Surroundings host, LeaseholdConfig config, String device, Findings found) {
  private static final Duration TIMEOUT = Duration.ofSeconds(10);
  private static final String NO_GUEST = "until then no guest can be started on this host";

  /** Says whether the rest can be looked at. */
  boolean look() {
    try {
      LeaseDevices leases = new LeaseDevices(host.storage(), device);
      Optional<DeviceLayout> layout = leases.layout();
      if (layout.isEmpty()) {
        found.warning(Topic.DIRECTORY, DeviceStorage.unformatted(device), NO_GUEST);
        return false;
      }
      long needed = DeviceLayout.slotOffset(layout.get().slots() - 1) + DeviceLayout.AREA;
      if (leases.size() < needed) {
        found.warning(
            Topic.DIRECTORY,
            "the lease device %s has shrunk: it was formatted for %s MiB"
                .formatted(device, needed >> 20),
            "guests whose leases were cut off cannot be started; make a new lease device, and"
                + " change over to it");
        return true;
      }
      found.ok(
          Topic.DIRECTORY,
          "the lease device %s is there, with room for %s leases"
              .formatted(device, layout.get().slots()));
      LeaseStorage.full(device, host.storage()).ifPresent(found::add);
      if (config.hostId().orElse(0) > DeviceLayout.HOSTS) {
        found.warning(
            Topic.HOST_ID,
            "host_id is beyond what the leases on a device have room for",
            "use one from 1 to " + DeviceLayout.HOSTS);
      }
      found.add(leases(layout.get().lockspace()));
      return true;
    } catch (LeaseFailure | StorageException e) {
      found.warning(Topic.DIRECTORY, String.valueOf(e.getMessage()), NO_GUEST);
      return false;
    }
  }

  private Finding leases(Name lockspace) throws StorageException {
    List<String> leases =
        host.storage().list(device, TIMEOUT).stream().filter(LeaseName::is).toList();
    for (String name : leases) {
      try (BlockStore store = host.storage().openReadOnly(device + "/" + name, TIMEOUT)) {
        try {
          LeaseOwners.readLeader(new LeaseDisk(store, 0), lockspace, Name.of(name), TIMEOUT);
        } catch (LeaseException e) {
          return Finding.warning(
              Topic.LEASES,
              "a lease cannot be used, and blocks the start of its disk's guest: " + e.detail(),
              "look at the storage; if it is well, and no host uses the lease: sanlock direct init"
                  + " -r %s:%s:%s:%s -n %s -Z %s -A 1M"
                      .formatted(
                          lockspace,
                          name,
                          device,
                          store.origin(),
                          DeviceLayout.HOSTS,
                          store.ioUnit()));
        }
      } catch (StorageException e) {
        if (e.toLeaseException().code() != ErrorCode.ENOENT) {
          throw e;
        }
        if (host.storage().list(device, TIMEOUT).contains(name)) { // else it was just removed
          return Finding.warning(
              Topic.LEASES,
              "the index of %s names the lease %s, and its slot has it no more"
                  .formatted(device, name),
              "\"leasehold cleanup\" finishes a removal that was interrupted. If that fails, a"
                  + " write has landed late: make a new lease device, and change over to it");
        }
      }
    }
    return Finding.ok(Topic.LEASES, leases.size() + " leases, all of them sound");
  }
}
