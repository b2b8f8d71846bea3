// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import java.nio.file.Path;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;

/**
 * Keeps two guests of this host off one local image, without any lease store. The locks are kept
 * only in memory: a restarted daemon finds the users of an image in libvirt's status files.
 * Thread-safe, and never touches shared storage.
 */
final class LocalLocks {
  private final LocalDisks disks;
  private final Planner planner;
  private final LeaseManager manager;
  private final Path statusFiles;

  /** What each process has been granted, which its status file may not list yet. */
  private final Map<Guest, Grant> grants = new HashMap<>();

  /**
   * @param images the file that each image was when it was locked, because it may be renamed
   */
  private record Grant(BooleanSupplier isAlive, Map<Wanted, Object> images) {}

  LocalLocks(LocalDisks disks, Planner planner, LeaseManager manager, Path statusFiles) {
    this.disks = disks;
    this.planner = planner;
    this.manager = manager;
    this.statusFiles = statusFiles;
  }

  /**
   * Locks all of these images for a process, or none. Locks that the process has already are not
   * checked again.
   */
  synchronized void lock(Guest guest, BooleanSupplier isAlive, Collection<Wanted> images)
      throws LeaseFailure {
    grants.values().removeIf(it -> !it.isAlive().getAsBoolean());
    Grant own = grants.computeIfAbsent(guest, _ -> new Grant(isAlive, new HashMap<>()));
    Map<Wanted, Object> added = new HashMap<>();
    for (Wanted image : images) {
      if (!own.images().containsKey(image) && image.key() instanceof Wanted.DiskKey(String path)) {
        Optional<String> user =
            otherGuest(guest, path, image.shared()).or(() -> command(path, image.shared()));
        if (user.isPresent()) {
          throw new LeaseFailure(
              LeaseFailure.Kind.BUSY,
              "disk %s is in use by %s on this host".formatted(path, user.get()));
        }
        added.put(image, disks.identityOf(path));
      }
    }
    own.images().putAll(added);
  }

  /** Ends the locks of a process on all but these images. */
  synchronized void keepOnly(Guest guest, Collection<Wanted> images) {
    Optional.ofNullable(grants.get(guest)).ifPresent(it -> it.images().keySet().retainAll(images));
  }

  private Optional<String> otherGuest(Guest guest, String path, boolean isShared) {
    Map<Guest, Set<Wanted>> users = new HashMap<>();
    grants.forEach((user, grant) -> users.put(user, new HashSet<>(grant.images().keySet())));
    for (String name : LibvirtFiles.names(statusFiles)) {
      Optional<DomainStatus> status = DomainStatus.read(statusFiles, name);
      if (status.filter(DomainStatus::hasProcess).isPresent()) {
        Guest user = new Guest(status.get().domain().uuid(), name, status.get().pid());
        users
            .computeIfAbsent(user, _ -> new HashSet<>())
            .addAll(planner.wanted(status.get()).values());
      }
    }
    Object file = disks.identityOf(path);
    Predicate<Wanted> conflicts =
        used ->
            !(isShared && used.shared())
                && used.key() instanceof Wanted.DiskKey(String other)
                && (disks.identityOf(other).equals(file)
                    || grants.values().stream().anyMatch(it -> file.equals(it.images().get(used))));
    return users.entrySet().stream()
        .filter(
            it -> it.getKey().pid() != guest.pid() && it.getValue().stream().anyMatch(conflicts))
        .map(it -> "guest %s (pid %d)".formatted(it.getKey().name(), it.getKey().pid()))
        .findFirst();
  }

  /**
   * Finds a {@code leasehold run} that has the lease of an image. Such a run looks for guests once
   * it has that lease.
   */
  private Optional<String> command(String path, boolean isShared) {
    String name = disks.leaseName(path);
    Predicate<LeaseSnapshot> conflicts =
        it ->
            it.where().id().resource().toString().equals(name)
                && !(isShared && it.mode() == HoldMode.SHARED);
    return manager.leases().snapshot().holdersOf(conflicts).stream()
        .filter(it -> it.label().guestUuid().isEmpty())
        .map(it -> "a command (pid %d)".formatted(it.process().pid()))
        .findFirst();
  }
}
