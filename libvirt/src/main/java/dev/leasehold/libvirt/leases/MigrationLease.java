// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.LastWriter;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;

/**
 * The migration lease of a guest, as one of its processes sees it. It is an ordinary lease without
 * a disk, in the lease store. The guest's incoming QEMU holds it from before it is executed until
 * it has the guest's disks for itself (docs/decisions/0081-leases-belong-to-the-process.md). It
 * tells the source where the guest goes, and it tells everybody else to keep off the disks.
 *
 * <p>A guest that has no other lease in the store does not depend on the store. While that cannot
 * be reached, such a guest migrates without this lease, and its source releases its leases at the
 * switch-over. The methods block on storage.
 */
record MigrationLease(GuestServices services, Guest guest, HeldLeases held) {
  /**
   * A destination that has ended while its daemon was restarted keeps the lease for up to this
   * long.
   */
  private static final Duration AFTER_END = Duration.ofSeconds(15);

  /** The migration lease of a guest. Its name looks like a disk's, so that a cleanup removes it. */
  private Need of(UUID uuid) {
    return new Need(
        services.config().store().lease(LeaseName.ofPath("migration of " + uuid)),
        HoldMode.EXCLUSIVE,
        Optional.of(services.config().creation()),
        Optional.empty());
  }

  ResourceId id() {
    return of(guest.uuid()).id();
  }

  /** Whether this process holds the lease, and so is the destination of a migration. */
  boolean isHeld() {
    return held.mode(id()).isPresent();
  }

  /**
   * Takes the lease for an incoming process.
   *
   * @param own the leases that the guest needs exclusively
   * @param earlier for how long to wait for the destination of an earlier migration
   * @throws LeaseFailure if that destination keeps the lease, or the store does not answer
   */
  void take(List<Need> own, AcquireOptions options, Duration earlier) throws LeaseFailure {
    boolean needsStore = own.stream().map(Need::id).anyMatch(MigrationLease::isInStore);
    if (needsStore || services.cluster().isHealthy()) {
      Optional<Refusal> refusal =
          held.acquire(List.of(of(guest.uuid()).request(HoldMode.EXCLUSIVE)), options, earlier);
      if (refusal.isPresent() && refusal.get().code().isInUse()) {
        throw Refusals.stillMigrating(guest, refusal.get());
      }
      if (needsStore) {
        requireAnswer(refusal);
      }
      refusal.ifPresent(why -> services.log().warn(guest + ": " + why.message()));
    }
  }

  /** Releases the lease if this process holds it. */
  void release() {
    if (isHeld()) {
      held.release(List.of(id()));
    }
  }

  private void requireAnswer(Optional<Refusal> refusal) throws LeaseFailure {
    if (refusal.filter(it -> Refusals.hasNoAnswer(it.code())).isPresent()) {
      throw Refusals.of(refusal.orElseThrow(), guest, List.of(), services.planner());
    }
  }

  private static boolean isInStore(ResourceId lease) {
    return StoreAddress.isStore(lease.lockspace().toString());
  }

  /**
   * Whether a process on another host holds the lease, because this guest migrates to it.
   *
   * @param hostId is told the id of that host, if the store answers
   * @return empty if the store does not answer
   */
  Optional<Boolean> hasDestination(Consumer<Optional<Long>> hostId) {
    try {
      boolean needsStore = held.all().stream().anyMatch(it -> isInStore(it.where().id()));
      Optional<LeaseHolder> other = holder(guest.uuid(), needsStore).filter(it -> !it.local());
      hostId.accept(other.map(LeaseHolder::hostId));
      return Optional.of(other.isPresent());
    } catch (LeaseFailure e) {
      services.log().debug(guest + ": its destination is not known: " + e.message());
      return Optional.empty();
    }
  }

  private Optional<LeaseHolder> holder(UUID uuid, boolean needsStore) throws LeaseFailure {
    return needsStore || services.cluster().isHealthy()
        ? held.holdersOf(of(uuid).where()).stream().findFirst()
        : Optional.empty();
  }

  /**
   * Refuses a disk whose guest is migrating. Its lease may be shared or free for a moment then, but
   * the disk is reserved for that guest.
   *
   * @param last the guest that has run last on the disk
   */
  void requireNotMigrating(Wanted wanted, Need disk, LastWriter last, AcquireOptions options)
      throws LeaseFailure {
    boolean isOnlyRead = wanted.shared() && !last.overlay().isEmpty();
    boolean hasArrived = last.guest().equals(guest.uuid()) && isHeld();
    if (isOnlyRead || hasArrived || holder(last.guest(), isInStore(disk.id())).isEmpty()) {
      return;
    }
    // The destination may be unresponsive or just ending. An acquisition waits until that is known.
    // If nobody has the disk, the migration is either over or about to be.
    Duration limit = held.holdersOf(disk.where()).isEmpty() ? AFTER_END : Duration.ZERO;
    Need migration = of(last.guest());
    Optional<Refusal> refusal =
        held.acquire(List.of(migration.request(HoldMode.SHARED)), options, limit);
    if (refusal.isEmpty()) {
      held.release(List.of(migration.id()));
    } else if (refusal.get().code().isInUse()) {
      throw Refusals.migrating(disk, last, refusal.get());
    }
    requireAnswer(refusal);
  }
}
