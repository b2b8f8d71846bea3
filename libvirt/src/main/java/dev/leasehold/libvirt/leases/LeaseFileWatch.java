// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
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
 * Has the engine put back the lease files of this host's disks if somebody has removed or replaced
 * them. The file of a long-running guest is never written, so a job that tidies old files away
 * takes it for unused.
 *
 * <p>A store is checked only after a successful renewal, and only until the first timeout. So the
 * checks do not pile up in an outage, in which the renewals need the threads. Not thread-safe.
 */
public final class LeaseFileWatch {

  /** The pause between two calls of {@link #poll}. Renewals are usually 20 s apart. */
  public static final Duration INTERVAL = Duration.ofSeconds(10);

  private final LeaseManager manager;
  private final CreatePolicy creation;

  /** The time of the renewal after which each lockspace was checked last. */
  private final Map<Name, Long> checkedAfter = new HashMap<>();

  private final Set<ResourceId> unrestored = new HashSet<>();

  /**
   * A lease whose file was removed or replaced.
   *
   * @param fault why this host does not hold the file that has the name now; empty if it does
   */
  public record Loss(LeaseSnapshot lease, Optional<LeaseException> fault) {
    String message() {
      return "the lease file %s of disk %s was removed or replaced"
          .formatted(lease.where().disks().getFirst().path(), lease.diskPath().orElseThrow());
    }
  }

  /** Creates a watch that gives new files the owner and the permissions of this policy. */
  public LeaseFileWatch(LeaseManager manager, CreatePolicy creation) {
    this.manager = manager;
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
    List<LeaseSnapshot> leases = manager.leases().snapshot().leases();
    unrestored.retainAll(leases.stream().map(it -> it.where().id()).collect(Collectors.toSet()));
    for (LeaseSnapshot lease : leases) {
      try {
        if (lease.where().id().lockspace().sameName(lockspace) && lease.diskPath().isPresent()) {
          check(lease).ifPresent(losses::add);
        }
      } catch (LeaseException e) {
        if (e.code() == ErrorCode.AIO_TIMEOUT || e.code() == ErrorCode.EAGAIN) {
          return; // The storage hangs, which the renewals report.
        }
      }
    }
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
