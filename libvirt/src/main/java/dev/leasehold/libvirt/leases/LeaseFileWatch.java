// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Has the engine put back the files of the leases that it holds in the store, if somebody has
 * removed or replaced them. The file of a long-running guest or {@code leasehold run} is never
 * written, so a job that tidies old files away takes it for unused.
 *
 * <p>A store is checked only after a successful renewal, and only until the first timeout. So the
 * checks do not pile up in an outage, in which the renewals need the threads. Not thread-safe.
 */
public final class LeaseFileWatch {

  /** The pause between two calls of {@link #poll}. Renewals are usually 20 s apart. */
  public static final Duration INTERVAL = Duration.ofSeconds(10);

  private final LeaseManager manager;
  private final StoreAddress address;
  private final CreatePolicy creation;

  /** The time of the renewal after which each lockspace was checked last. */
  private final Map<Name, Long> checkedAfter = new HashMap<>();

  private final Set<ResourceId> unrestored = new HashSet<>();

  /** When each lease was acquired that the previous check has found. */
  private Map<ResourceId, Optional<Instant>> acquiredAt = Map.of();

  /**
   * A lease whose file was removed or replaced.
   *
   * @param fault why this host does not hold the file that has the name now; empty if it does
   */
  public record Loss(LeaseSnapshot lease, Optional<LeaseException> fault) {
    String message() {
      String user = lease.diskPath().map(it -> " of disk " + it).or(this::holder).orElse("");
      return "the lease file %s%s was removed or replaced"
          .formatted(lease.where().disks().getFirst().path(), user);
    }

    private Optional<String> holder() {
      return lease.holders().stream().findFirst().map(it -> " of process " + it.pid());
    }
  }

  /**
   * @param address the configured store
   * @param creation gives the owner and the permissions of new files
   */
  public LeaseFileWatch(LeaseManager manager, StoreAddress address, CreatePolicy creation) {
    this.manager = manager;
    this.address = address;
    this.creation = creation;
  }

  /** Checks the lockspaces that are due. Blocks on storage. */
  public List<Loss> poll() {
    List<Loss> losses = new ArrayList<>();
    for (LockspaceView store : manager.lockspaces().all()) {
      Name name = store.spec().name();
      if (StoreAddress.isStore(name.toString())
          && !store.missing()
          && store.lastResult().isEmpty()
          && !Objects.equals(checkedAfter.put(name, store.lastSuccess()), store.lastSuccess())) {
        check(name, losses);
      }
    }
    return losses;
  }

  private void check(Name lockspace, List<Loss> losses) {
    ResourceSnapshot now = manager.leases().snapshot();
    List<LeaseSnapshot> leases = now.leases();
    Set<HolderId> clients =
        now.holders().stream()
            .filter(it -> it.lifetime() == Lifetime.CONNECTION)
            .map(HolderSnapshot::id)
            .collect(Collectors.toSet());
    List<LeaseSnapshot> watched =
        leases.stream()
            .filter(it -> it.where().id().lockspace().sameName(lockspace))
            .filter(it -> it.diskPath().isPresent() || isOfRun(it, clients))
            .toList();
    acquiredAt =
        leases.stream().collect(Collectors.toMap(it -> it.where().id(), LeaseSnapshot::since));
    unrestored.retainAll(acquiredAt.keySet());
    for (LeaseSnapshot lease : watched) {
      try {
        check(lease).ifPresent(losses::add);
      } catch (LeaseException e) {
        if (e.code() == ErrorCode.AIO_TIMEOUT || e.code() == ErrorCode.EAGAIN) {
          return; // The storage hangs, which the renewals report.
        }
      }
    }
  }

  /**
   * Whether a run, or another client of the sanlock socket, holds this lease. A cleanup is such a
   * client too, but holds a lease only for a moment, to remove its file. So a lease counts only
   * from its second check on. Its path is the client's choice, and must not lead out of the store.
   */
  private boolean isOfRun(LeaseSnapshot lease, Set<HolderId> clients) {
    String name = lease.where().id().resource().toString();
    return lease.holders().stream().anyMatch(it -> clients.contains(it.holder()))
        && lease.since().equals(acquiredAt.get(lease.where().id()))
        && !name.contains("/")
        && lease.where().disks().equals(List.of(DiskLocation.of(address.leasePath(name))));
  }

  private Optional<Loss> check(LeaseSnapshot lease) throws LeaseException {
    if (manager.leases().hasLostFile(lease.where().id())) {
      return restore(lease);
    }
    // Somebody may have moved the old file back.
    return unrestored.remove(lease.where().id())
        ? Optional.of(new Loss(lease, Optional.empty()))
        : Optional.empty();
  }

  private Optional<Loss> restore(LeaseSnapshot lease) {
    try {
      if (!manager.leases().restoreFile(lease.where().id(), creation)) {
        return Optional.empty();
      }
      unrestored.remove(lease.where().id());
      return Optional.of(new Loss(lease, Optional.empty()));
    } catch (LeaseException e) {
      unrestored.add(lease.where().id());
      return Optional.of(new Loss(lease, Optional.of(e)));
    }
  }
}
