// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Findings;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.lease.DeviceStorage;
import dev.leasehold.lease.LeaseDisk;
import dev.leasehold.lease.LeaseOwners;
import dev.leasehold.ondisk.DeviceLayout;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.StorageException;
import java.util.List;
import java.util.Optional;

/** Checks that a device is formatted, has room, and has sound leases. It only reads. */
record DeviceCheck(DeviceStore device) {
  private static final String NO_GUEST = "until then no guest can be started on this host";

  /** Checks the device, and returns whether the lockspace can be checked next. */
  boolean check(LeaseholdConfig config, Findings found) {
    Optional<String> absence = device.absence();
    if (absence.isPresent()) {
      found.warning(Topic.DIRECTORY, absence.get(), "until then no guest can be started");
      return false;
    }
    try {
      Optional<DeviceLayout> layout = device.layout();
      if (layout.isEmpty()) {
        found.warning(Topic.DIRECTORY, DeviceStorage.unformatted(device.path()), NO_GUEST);
        return false;
      }
      long needed = DeviceRecords.start(layout.get()) + DeviceRecords.BYTES;
      if (device.size() < needed) {
        found.warning(
            Topic.DIRECTORY,
            "the lease device %s has shrunk: it was formatted for %s MiB"
                .formatted(device.path(), needed >> 20),
            "guests whose leases were cut off cannot be started; " + device.replacement());
        return true;
      }
      found.ok(
          Topic.DIRECTORY,
          "the lease device %s is there, with room for %s leases"
              .formatted(device.path(), layout.get().slots()));
      device.full().ifPresent(found::add);
      if (device.address().equals(config.store())
          && device.size() < needed + RecordCatalog.RECORD_STRIPE * RecordCopies.STRIPE) {
        found.warning(
            Topic.DIRECTORY,
            "the lease device %s has no room for the records of guests, which a cluster needs"
                .formatted(device.path()),
            CatalogedRecords.enlargement(device.path()));
      }
      if (config.hostId().orElse(0) > DeviceLayout.HOSTS) {
        found.warning(
            Topic.HOST_ID,
            "host_id is beyond what the leases on a device have room for",
            "use one from 1 to " + DeviceLayout.HOSTS);
      }
      return true;
    } catch (LeaseFailure e) {
      found.warning(Topic.DIRECTORY, e.message(), NO_GUEST);
      return false;
    }
  }

  /** A warning about the first lease that cannot be used, or a finding that all are intact. */
  CheckResult leases() {
    try {
      List<String> leases = device.leases();
      for (String name : leases) {
        Optional<CheckResult> fault = faultOf(name);
        if (fault.isPresent()) {
          return fault.get();
        }
      }
      return Topic.LEASES.ok(leases.size() + " leases, all of them sound");
    } catch (StorageException e) {
      return Topic.LEASES.warning(String.valueOf(e.getMessage()), NO_GUEST);
    }
  }

  private Optional<CheckResult> faultOf(String name) throws StorageException {
    String lockspace = LeaseholdConfig.LOCKSPACE;
    try (BlockStore slot = device.open(name, LeaseStore.TIMEOUT)) {
      try {
        LeaseOwners.readLeader(
            new LeaseDisk(slot, 0), Name.of(lockspace), Name.of(name), LeaseStore.TIMEOUT);
        return Optional.empty();
      } catch (LeaseException e) {
        return Optional.of(
            Topic.LEASES.warning(
                "a lease cannot be used, and blocks the start of its disk's guest: " + e.detail(),
                "check the storage; if it is healthy, make sure on every host that nothing uses that disk, because this frees the lease of a running guest, too: sanlock direct init -r %s:%s:%s:%s -n %s -Z %s -A 1M"
                    .formatted(
                        lockspace,
                        name,
                        device.path(),
                        slot.origin(),
                        DeviceLayout.HOSTS,
                        slot.ioUnit())));
      }
    } catch (StorageException e) {
      if (e.toLeaseException().code() != ErrorCode.ENOENT) {
        throw e;
      }
    }
    if (!device.leases().contains(name)) {
      return Optional.empty(); // A cleanup has just removed the lease.
    }
    return Optional.of(
        Topic.LEASES.warning(
            "the index of %s names the lease %s, but its slot no longer holds that lease"
                .formatted(device.path(), name),
            "\"leasehold cleanup\" finishes a removal that was interrupted. If that fails, a write"
                + " has landed late: "
                + device.replacement()));
  }
}
