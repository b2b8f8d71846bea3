// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.cleanup;

import dev.leasehold.cluster.cleanup.Item.DiskState;
import dev.leasehold.cluster.cleanup.Item.Outcome;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.cluster.store.LeaseRemover;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.StoreEntry;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.IntConsumer;
import java.util.function.Supplier;

/**
 * Scans one lease store, and removes its unused leases and leftover files. An instance serves one
 * cleanup.
 */
public final class Cleaner {
  /** How many entries are inspected or removed at once, at the most. */
  public static final int WIDTH = 32;

  private final LeaseStore store;
  private final CleanupOptions options;
  private final KnownDisks disks;
  private final Clock clock;
  private final LeaseRemover remover;
  private final Set<String> reserved = ConcurrentHashMap.newKeySet();
  private final List<Item> items = Collections.synchronizedList(new ArrayList<>());
  private final List<Surveyed> candidates = Collections.synchronizedList(new ArrayList<>());

  /**
   * An entry of the store.
   *
   * @param disk the disk that the lease is for, if that is known
   */
  private record Surveyed(StoreEntry entry, Optional<String> disk, DiskState state) {
    String name() {
      return entry.name();
    }
  }

  /**
   * Creates the cleaner, without reading the store yet.
   *
   * @param ioTimeout the limit for each transfer
   * @param clock the wall clock, for the age of entries
   */
  public Cleaner(
      LeaseStore store, CleanupOptions options, KnownDisks disks, Duration ioTimeout, Clock clock) {
    this.store = store;
    this.options = options;
    this.disks = disks;
    this.clock = clock;
    this.remover = store.remover(ioTimeout);
  }

  /**
   * Inspects every entry, and removes the leftover files that no host can hold.
   *
   * <p>The leases that a failover needs are kept. A failover recognizes a guest of a failed host by
   * its leases, so a guest whose leases were removed would not be restarted.
   *
   * @param forFailover gives the names of those leases; it is asked once the store has been listed
   * @return how many leases may be removed; if there are none, no lease has to be taken
   * @throws StorageException if the store cannot be listed
   */
  public int survey(Supplier<Set<String>> forFailover) throws StorageException {
    List<String> names = store.names();
    reserved.addAll(forFailover.get());
    inParallel(names, Collections.nCopies(WIDTH, this::inspect));
    return candidates.size();
  }

  private void inspect(String name) {
    try {
      store.inspect(name).ifPresent(this::classify);
    } catch (IOException e) {
      String message = "cannot be inspected: " + Reason.of(e);
      items.add(new Item(name, Outcome.FAILED, Optional.empty(), DiskState.UNKNOWN, 0, message));
    }
  }

  private void classify(StoreEntry entry) {
    Optional<String> disk = disks.of(entry.name(), entry.notedDisk());
    Surveyed found = new Surveyed(entry, disk, KnownDisks.state(disk));
    switch (entry.content()) {
      case LEASE, HALF_REMOVED -> surveyLease(found);
      case TEMPORARY -> removeLeftover(found, "remains of an incomplete file");
      case UNFINISHED -> removeLeftover(found, "empty: its creation was interrupted");
      case CLEARED -> {
        if (isYounger(found, CleanupOptions.LEFTOVER_AGE)) {
          addItem(found, Outcome.RECENT, "about to be removed by another cleanup");
        } else {
          removeLeftover(found, "cleared, and its removal was interrupted");
        }
      }
      case OTHER ->
          addItem(
              found,
              Outcome.FAILED,
              "not a lease; inspect it with leasehold dump, and remove it if no host uses it");
    }
  }

  private void surveyLease(Surveyed lease) {
    boolean owned = lease.entry().owned();
    if (LeaseName.isNamed(lease.name())) {
      // A new file would begin with version 0 again, and holders use the version as
      // a fencing token.
      addItem(
          lease, owned ? Outcome.IN_USE : Outcome.KEPT, "a named lease keeps its fencing token");
    } else if (isYounger(lease, options.olderThan())) {
      addItem(lease, owned ? Outcome.IN_USE : Outcome.RECENT, "last written " + age(lease));
    } else if (reserved.contains(lease.name())) {
      addItem(lease, owned ? Outcome.IN_USE : Outcome.KEPT, "its guest has high availability");
    } else if (isNeededForRestore(lease)) {
      addItem(lease, owned ? Outcome.IN_USE : Outcome.KEPT, "the memory of its guest is saved");
    } else if (options.onlyGone() && lease.state() != DiskState.GONE) {
      addItem(lease, Outcome.KEPT, "unused, but its disk may still exist");
    } else if (options.dryRun() && owned) {
      addItem(lease, Outcome.IN_USE, "held, as far as its file says");
    } else if (options.dryRun()) {
      addItem(lease, Outcome.REMOVED, "");
    } else {
      candidates.add(lease);
    }
  }

  /** Without the lease, a restore could not tell whether the disk was used since the save. */
  private static boolean isNeededForRestore(Surveyed lease) {
    return lease.entry().hasSavedMemory()
        && !KnownDisks.isGone(lease.disk().orElse(lease.entry().notedDisk()));
  }

  private void removeLeftover(Surveyed file, String message) {
    if (isYounger(file, options.olderThan()) || isYounger(file, CleanupOptions.LEFTOVER_AGE)) {
      addItem(file, Outcome.RECENT, message + ", " + age(file));
      return;
    }
    try {
      if (options.dryRun() || store.removeLeftover(file.entry())) {
        addItem(file, Outcome.LEFTOVER_REMOVED, message);
      }
    } catch (StorageException e) {
      if (e.toLeaseException().code() != ErrorCode.ENOENT) {
        addItem(file, Outcome.FAILED, String.valueOf(e.getMessage()));
      }
    } catch (IOException e) {
      addItem(file, Outcome.FAILED, "cannot be removed: " + Reason.of(e));
    }
  }

  private void addItem(Surveyed file, Outcome outcome, String message) {
    items.add(
        new Item(file.name(), outcome, file.disk(), file.state(), file.entry().bytes(), message));
  }

  private boolean isYounger(Surveyed file, Duration age) {
    return !age.isZero() && sinceWritten(file).compareTo(age) < 0;
  }

  private Duration sinceWritten(Surveyed file) {
    return Duration.between(file.entry().written(), Instant.now(clock));
  }

  private String age(Surveyed file) {
    return Math.max(0, sinceWritten(file).toSeconds()) + " s ago";
  }

  /**
   * Removes the leases that {@link #survey} has found, unless they are held.
   *
   * @param hostId the host id with which the leases are taken
   * @param claims one claim for each lease that may be removed at the same time; closed at the end
   * @param done is told after each lease how many have been dealt with
   */
  public void remove(long hostId, List<? extends Claim> claims, IntConsumer done) {
    AtomicInteger count = new AtomicInteger();
    List<Consumer<Surveyed>> workers = new ArrayList<>();
    for (Claim claim : claims.subList(0, Math.min(claims.size(), remover.width()))) {
      workers.add(lease -> {
        remove(lease, hostId, claim);
        done.accept(count.incrementAndGet());
      });
    }
    inParallel(List.copyOf(candidates), workers);
    claims.forEach(Claim::close);
  }

  private void remove(Surveyed lease, long hostId, Claim claim) {
    try {
      if (lease.entry().content() == StoreEntry.Content.HALF_REMOVED
          && !remover.revive(lease.name(), claim)) {
        addItem(lease, Outcome.FAILED, "its slot has another lease; run leasehold check");
        return;
      }
    } catch (LeaseException | StorageException e) {
      addItem(lease, Outcome.FAILED, String.valueOf(e.getMessage()));
      return;
    }
    try {
      claim.take(store.address().lease(lease.name()));
    } catch (LeaseException e) {
      if (e.code().isInUse()) {
        addItem(lease, Outcome.IN_USE, e.detail());
      } else if (e.code() != ErrorCode.ENOENT) {
        addItem(lease, Outcome.FAILED, e.detail() + " (" + e.code() + ")");
      }
      return;
    }
    try {
      remover.remove(lease.name(), hostId, claim);
      addItem(lease, Outcome.REMOVED, "");
    } catch (LeaseException e) {
      addItem(lease, Outcome.FAILED, e.detail() + " (" + e.code() + ")");
    } catch (StorageException e) {
      addItem(lease, Outcome.FAILED, String.valueOf(e.getMessage()));
    } finally {
      claim.drop();
    }
  }

  /** Returns what has become of every entry. Call this at the end. */
  public CleanupReport report() {
    List<Item> sorted = new ArrayList<>(items);
    sorted.sort(Comparator.comparing(Item::name));
    return new CleanupReport(sorted);
  }

  private static <T> void inParallel(List<T> work, List<Consumer<T>> workers) {
    AtomicInteger next = new AtomicInteger();
    try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
      for (Consumer<T> worker : workers) {
        threads.execute(() -> {
          for (int at = next.getAndIncrement(); at < work.size(); at = next.getAndIncrement()) {
            worker.accept(work.get(at));
          }
        });
      }
    }
  }
}
