// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.libvirt.GuestDisks;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;

/**
 * Knows which images of one process are local (docs/guide/libvirt.md, "Local guests"). Each has a
 * {@linkplain LocalLocks local lock}. If the guest also has a shared disk, they have leases too, so
 * that the guest's record covers all its disks. Only one call may run at a time, but any thread may
 * call the queries.
 */
final class LocalImages {
  private final GuestServices services;
  private final HeldLeases held;
  private final BooleanSupplier isAlive;
  private final LocalDisks disks;
  private volatile Set<Wanted.Key> local = Set.of();
  private volatile boolean isLocalGuest;

  LocalImages(GuestServices services, HeldLeases held, BooleanSupplier isAlive) {
    this.services = services;
    this.held = held;
    this.isAlive = isAlive;
    this.disks = services.config().localDisks();
  }

  /** Examines all images anew, and returns those that were local and no longer are. */
  Set<Wanted.Key> examine(GuestNeeds needs) {
    Set<Wanted.Key> exposed = new HashSet<>(local);
    local = needs.wanted().keySet().stream().filter(this::isLocalNow).collect(Collectors.toSet());
    exposed.retainAll(needs.wanted().keySet());
    exposed.removeAll(local);
    for (Wanted.Key key : exposed) {
      if (key instanceof Wanted.DiskKey(String path)) {
        String why = disks.exposure(path).orElse("outside of local_directories");
        String message =
            "disk %s of guest %s is no longer local, because it is %s; the guest takes the cluster's lease, and now depends on the lease store"
                .formatted(path, held.guest().name(), why);
        services.log().diskShared(held.guest(), message);
      }
    }
    // A process that has leases for its local images keeps them, because its record names them.
    isLocalGuest =
        services.config().autoDiskLeases()
            && needs.status().filter(it -> GuestDisks.isLocal(it.domain(), disks)).isPresent()
            && local.stream().allMatch(it -> held.leasesFor(it).isEmpty());
    return exposed;
  }

  private boolean isLocalNow(Wanted.Key key) {
    return key instanceof Wanted.DiskKey(String path) && disks.isLocal(path);
  }

  boolean hasAny() {
    return !local.isEmpty();
  }

  boolean isLocalGuest() {
    return isLocalGuest;
  }

  /**
   * Whether an image or a lease element needs a lease. A local guest needs one for the target of a
   * backup to the share.
   */
  boolean needsLease(Wanted wanted) {
    return !isLocalGuest || !local.contains(wanted.key());
  }

  /** Locks those of these images that a local guest may use, also under another path. */
  void lock(Collection<Wanted> images) throws LeaseFailure {
    List<Wanted> own = images.stream().filter(this::mayBeOfLocalGuest).toList();
    if (!own.isEmpty()) {
      services.localLocks().lock(held.guest(), isAlive, own);
    }
  }

  private boolean mayBeOfLocalGuest(Wanted image) {
    return image.key() instanceof Wanted.DiskKey(String path) && disks.mayBeOfLocalGuest(path);
  }

  /** Unlocks the images that the guest no longer needs. */
  void follow(GuestNeeds needs) {
    services.localLocks().keepOnly(held.guest(), needs.wanted().values());
  }
}
