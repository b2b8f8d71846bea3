// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.console.HostPorts;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.engine.resource.ResourceState;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.linux.Threads;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Finds the disk leases that other hosts hold, by reading the leases on the storage. The result is
 * shown on the status page and decides nothing.
 *
 * <p>The scan runs only while somebody reads the page, on a thread of its own that the storage may
 * block. It reads one lease at a time, at most 20 in a second, and none while a renewal of this
 * host's delta lease is late. Thread-safe.
 */
final class RemoteLeaseScanner implements AutoCloseable {
  /** The most leases of one store that are read. */
  static final int MOST = 1000;

  /**
   * The most holders that are kept, of all stores together. A lease can have 2,000 holders if it is
   * shared.
   */
  static final int MOST_HOLDERS = 4000;

  /** The most names that are listed, so that a full directory cannot fill the memory. */
  static final int MOST_NAMES = 20_000;

  private static final Duration LISTING = Duration.ofSeconds(10);
  private static final Duration BETWEEN_FILES = Duration.ofMillis(50);
  private static final Duration BETWEEN_ROUNDS = Duration.ofSeconds(3);
  private static final Comparator<ResourceId> ORDER = Comparator.comparing(ResourceId::toString);

  /** The scan ends this long after the last request. */
  private static final long IDLE_NANOS = Duration.ofSeconds(10).toNanos();

  private final LeaseManager manager;
  private final Path lockspace;
  private final Supplier<List<StoreAddress>> additionalStores;
  private final Map<ResourceId, List<RemoteLease>> found = new ConcurrentSkipListMap<>(ORDER);
  private long lastRequest;
  private Optional<Thread> thread = Optional.empty();
  private volatile boolean closed;
  private volatile int leftOut;

  /**
   * How many leases of this round were left out because of {@link #MOST_HOLDERS}. Only the scanning
   * thread uses this field.
   */
  private int withoutRoom;

  private volatile boolean complete;

  /** A lease that another host holds, or has never released. */
  record RemoteLease(ResourceId lease, LeaseHolder holding, HolderState state) {}

  /** The state of the host that holds a lease. The leases of a dead host are free. */
  enum HolderState {
    ALIVE,
    DEAD,
    UNKNOWN
  }

  /**
   * @param lockspace the path of the primary store's lockspace. A client of the sanlock socket may
   *     join other lockspaces, but root does not list directories that a client names
   */
  RemoteLeaseScanner(
      LeaseManager manager, Path lockspace, Supplier<List<StoreAddress>> additionalStores) {
    this.manager = manager;
    this.lockspace = lockspace;
    this.additionalStores = additionalStores;
  }

  /** Returns the leases that were found so far, and starts or prolongs the scan. */
  List<RemoteLease> held() {
    request();
    return found.values().stream().flatMap(List::stream).toList();
  }

  /** Whether every lease was read once. Until then, a guest that was not found may still run. */
  boolean isComplete() {
    return complete;
  }

  /** How many leases are not shown because of {@link #MOST} or {@link #MOST_HOLDERS}. */
  int leftOut() {
    return leftOut;
  }

  synchronized boolean isScanning() {
    return thread.isPresent();
  }

  private synchronized void request() {
    lastRequest = System.nanoTime();
    if (!isScanning() && !closed) {
      thread = Optional.of(Threads.start("leasehold-remote-leases", this::scan));
    }
  }

  private synchronized boolean isWanted() {
    return !closed && System.nanoTime() - lastRequest < IDLE_NANOS;
  }

  private void scan() {
    while (!stopIfIdle()) {
      try {
        round();
        Thread.sleep(BETWEEN_ROUNDS);
      } catch (InterruptedException e) {
        // The scanner was closed, which ends the loop.
      }
    }
  }

  /** Forgets the results when the scan stops, because they would become stale. */
  private synchronized boolean stopIfIdle() {
    if (isWanted()) {
      return false;
    }
    found.clear();
    complete = false;
    thread = Optional.empty();
    return true;
  }

  private void round() throws InterruptedException {
    Set<ResourceId> gone = new HashSet<>(found.keySet());
    int tooMany = 0;
    withoutRoom = 0;
    for (LockspaceView view : manager.lockspaces().all()) {
      Optional<Path> directory = directory(view);
      if (directory.isEmpty()) {
        continue;
      }
      List<String> names = leases(directory.get());
      tooMany += Math.max(0, names.size() - MOST);
      Set<String> ours = ours(view.spec().name());
      for (String name : names.subList(0, Math.min(MOST, names.size()))) {
        ResourceId lease = ResourceId.of(view.spec().name().toString(), name);
        gone.remove(lease);
        if (ours.contains(name)) {
          found.remove(lease);
        } else if (!isWanted() || !read(lease, directory.get().resolve(name))) {
          return;
        }
      }
    }
    leftOut = tooMany + withoutRoom;
    complete = true;
    found.keySet().removeAll(gone);
  }

  /** The store of a lockspace; empty unless it is a joined store of this cluster. */
  Optional<Path> directory(LockspaceView view) {
    Path area = Path.of(view.spec().path());
    boolean usable = view.state() == LockspaceState.JOINED && !view.dead();
    String name = view.spec().name().toString();
    boolean ofDisks =
        view.spec().offset() == 0
            && ((area.equals(lockspace) && area.endsWith(name))
                || additionalStores.get().contains(StoreAddress.of(area.toString(), name)));
    return usable && ofDisks ? Optional.ofNullable(area.getParent()) : Optional.empty();
  }

  static List<String> leases(Path directory) {
    try (Stream<Path> files = Files.list(directory)) {
      return files
          .map(file -> String.valueOf(file.getFileName()))
          .limit(MOST_NAMES)
          .filter(LeaseName::is)
          .sorted()
          .toList();
    } catch (NotDirectoryException e) {
      return leasesOn(directory);
    } catch (IOException | java.io.UncheckedIOException e) {
      return List.of();
    }
  }

  private static List<String> leasesOn(Path device) {
    try {
      return HostPorts.storage().list(device.toString(), LISTING).stream()
          .filter(LeaseName::is)
          .sorted()
          .toList();
    } catch (StorageException e) {
      return List.of();
    }
  }

  /** The leases that this host holds exclusively, and that therefore need no read. */
  private Set<String> ours(Name lockspace) {
    return manager.leases().snapshot().leases().stream()
        .filter(lease -> lease.where().id().lockspace().sameName(lockspace))
        .filter(lease -> lease.mode() == HoldMode.EXCLUSIVE && lease.state() == ResourceState.HELD)
        .map(lease -> lease.where().id().resource().toString())
        .collect(Collectors.toSet());
  }

  /** Reads one lease. Returns false if the storage is slow, which ends the round. */
  private boolean read(ResourceId lease, Path file) throws InterruptedException {
    if (!renewsInTime(lease.lockspace())) {
      return false;
    }
    try {
      ResourceLocation where = ResourceLocation.of(lease, DiskLocation.of(file.toString()));
      List<RemoteLease> others =
          manager.leases().whoHolds(where).stream()
              .filter(holding -> !holding.local())
              .map(holding -> new RemoteLease(lease, holding, state(lease.lockspace(), holding)))
              // A host that is gone leaves its shared-mode flag in the lease
              // (docs/decisions/0031-dead-sharers-sectors-stay.md).
              .filter(
                  held ->
                      held.holding().mode() != HoldMode.SHARED || held.state() == HolderState.ALIVE)
              .toList();
      keep(lease, others);
    } catch (LeaseException e) {
      if (e.code() == ErrorCode.AIO_TIMEOUT) {
        return false; // keep the last result
      }
      found.remove(lease);
    }
    Thread.sleep(BETWEEN_FILES);
    return true;
  }

  /** Replaces the holders of a lease, or leaves the lease out if there is no room for them. */
  void keep(ResourceId lease, List<RemoteLease> holders) {
    int ofOtherLeases =
        found.values().stream().mapToInt(List::size).sum()
            - found.getOrDefault(lease, List.of()).size();
    if (holders.isEmpty()) {
      found.remove(lease);
    } else if (ofOtherLeases + holders.size() > MOST_HOLDERS) {
      found.remove(lease);
      withoutRoom++;
    } else {
      found.put(lease, holders);
    }
  }

  private HolderState state(Name lockspace, LeaseHolder holding) {
    if (holding.alive().isPresent()) {
      return holding.alive().get() ? HolderState.ALIVE : HolderState.DEAD;
    }
    try {
      List<HostView> now = manager.lockspaces().hosts(lockspace, OptionalLong.of(holding.hostId()));
      boolean joinedAnew =
          now.stream()
              .anyMatch(it -> Long.compareUnsigned(it.generation(), holding.generation()) > 0);
      return joinedAnew ? HolderState.DEAD : HolderState.UNKNOWN;
    } catch (LeaseException e) {
      return HolderState.UNKNOWN; // the delta leases have not been read yet
    }
  }

  /** Whether no renewal of this host is overdue, by the times that are in effect. */
  private boolean renewsInTime(Name lockspace) {
    return manager.outages().view(lockspace).filter(view -> !view.isOverdue()).isPresent();
  }

  @Override
  public void close() {
    closed = true;
    synchronized (this) {
      thread.ifPresent(Thread::interrupt);
    }
  }
}
