// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.naming.LeaseName;
import dev.leasehold.ondisk.LeaseException;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.BooleanSupplier;

/**
 * The migration lease of a guest is an ordinary lease without a disk, in the primary store. The
 * guest's incoming QEMU holds it from before it is executed until it has the guest's disks for
 * itself (docs/decisions/0081). It tells the source where the guest goes, and it tells everybody
 * else to keep off the disks. Thread-safe; the questions block on storage.
 *
 * @param isUsable whether this host can reach the primary store
 */
record MigrationLeases(LeaseManager manager, LeaseholdConfig config, BooleanSupplier isUsable) {

  /** The migration lease of a guest. Its name looks like a disk's, so that a cleanup removes it. */
  Need of(UUID guest) {
    return new Need(
        config.first().lease(LeaseName.ofPath("migration of " + guest)),
        HoldMode.EXCLUSIVE,
        Optional.of(config.creation()),
        Optional.empty());
  }

  /** The incoming QEMU of a guest, if one holds the guest's migration lease. */
  Optional<LeaseHolder> destination(UUID guest) {
    return isUsable.getAsBoolean()
        ? holders(of(guest).where()).stream().findFirst()
        : Optional.empty();
  }

  /** Who holds a lease, without hosts that are known to be dead or to have joined anew since. */
  List<LeaseHolder> holders(ResourceLocation lease) {
    try {
      return manager.leases().whoHolds(lease).stream()
          .filter(holder -> holder.alive().orElseGet(() -> !isReplaced(holder, lease)))
          .toList();
    } catch (LeaseException e) {
      return List.of(); // the lease was never made, or its acquisition will say what is wrong
    }
  }

  private boolean isReplaced(LeaseHolder holder, ResourceLocation lease) {
    try {
      return manager.lockspaces().hostStatus(lease.id().lockspace()).stream()
          .anyMatch(it -> it.hostId() == holder.hostId() && it.generation() > holder.generation());
    } catch (LeaseException e) {
      return false;
    }
  }
}
