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
import java.util.ArrayList;
import java.util.Comparator;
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
 * What other hosts hold of the leases of guests' disks, as the files in the lease directory tell.
 * Looks only while somebody asks, on a thread of its own that storage may block: one file at a
 * time, few in a second, and none while the host lease itself waits for the storage. Decides
 * nothing. Thread-safe.
 */
final class Neighbours implements AutoCloseable {
  /** Files that are looked at. */
  static final int MOST = 1000;

  /** Names that are read: nobody can fill the memory by filling the directory. */
  static final int MOST_NAMES = 20_000;

  private static final String LIVE = "alive";

  /** Of a host whose leases are free. */
  static final String DEAD = "dead";

  private static final String UNKNOWN = "unknown";
  private static final Duration LISTING = Duration.ofSeconds(10);
  private static final Duration BETWEEN_FILES = Duration.ofMillis(50);
  private static final Duration BETWEEN_ROUNDS = Duration.ofSeconds(3);
  private static final Comparator<ResourceId> ORDER = Comparator.comparing(ResourceId::toString);
  private static final long WATCHED_NANOS = Duration.ofSeconds(10).toNanos();

  private final LeaseManager manager;
  private final Path lockspace;
  private final Supplier<List<StoreAddress>> further;
  private final Map<ResourceId, List<Held>> found = new ConcurrentSkipListMap<>(ORDER);
  private long asked;
  private Optional<Thread> looking = Optional.empty();
  private volatile boolean closed;
  private volatile int leftOut;
  private volatile boolean complete;

  /**
   * A lease that another host holds, or never gave back.
   *
   * @param state of that host: {@code alive}, {@code dead} or {@code unknown}
   */
  record Held(ResourceId lease, LeaseHolder holding, String state) {}

  /**
   * @param lockspace the configured one, in the lease directory. A client of the sanlock socket may
   *     join others, but root does not look around in directories that a client names
   * @param further the other places of the cluster
   */
  Neighbours(LeaseManager manager, Path lockspace, Supplier<List<StoreAddress>> further) {
    this.further = further;
    this.manager = manager;
    this.lockspace = lockspace;
  }

  /** What is known by now; somebody looks, so it is looked at again. */
  List<Held> held() {
    watch();
    return found.values().stream().flatMap(List::stream).toList();
  }

  /** Whether every lease was looked at: who is not found until then may run all the same. */
  boolean isComplete() {
    return complete;
  }

  /** How many files of the directories are not looked at, because there are too many. */
  int leftOut() {
    return leftOut;
  }

  /** Whether its thread runs. */
  synchronized boolean isLooking() {
    return looking.isPresent();
  }

  private synchronized void watch() {
    asked = System.nanoTime();
    if (!isLooking() && !closed) {
      looking = Optional.of(Threads.start("leasehold-neighbours", this::look));
    }
  }

  private synchronized boolean watched() {
    return !closed && System.nanoTime() - asked < WATCHED_NANOS;
  }

  private void look() {
    while (goOn()) {
      try {
        round();
        Thread.sleep(BETWEEN_ROUNDS);
      } catch (InterruptedException e) {
        // Closed: goOn says so.
      }
    }
  }

  /** What is known grows old when nobody looks, so it is forgotten. */
  private synchronized boolean goOn() {
    if (watched()) {
      return true;
    }
    found.clear();
    complete = false;
    looking = Optional.empty();
    return false;
  }

  private void round() throws InterruptedException {
    List<ResourceId> seen = new ArrayList<>();
    int tooMany = 0;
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
        seen.add(lease);
        if (ours.contains(name)) {
          found.remove(lease);
        } else if (!watched() || !look(lease, directory.get().resolve(name))) {
          return;
        }
      }
    }
    leftOut = tooMany;
    complete = true;
    found.keySet().retainAll(Set.copyOf(seen));
  }

  /** Where the leases of guests' disks are: beside the lockspace. */
  Optional<Path> directory(LockspaceView view) {
    Path area = Path.of(view.spec().path());
    boolean usable = view.state() == LockspaceState.JOINED && !view.dead();
    String name = view.spec().name().toString();
    boolean ofDisks =
        view.spec().offset() == 0
            && ((area.equals(lockspace) && area.endsWith(name))
                || further.get().contains(StoreAddress.of(area.toString(), name)));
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

  /** Nobody else can have these. */
  private Set<String> ours(Name lockspace) {
    return manager.leases().snapshot().leases().stream()
        .filter(lease -> lease.where().id().lockspace().sameName(lockspace))
        .filter(lease -> lease.mode() == HoldMode.EXCLUSIVE && lease.state() == ResourceState.HELD)
        .map(lease -> lease.where().id().resource().toString())
        .collect(Collectors.toSet());
  }

  /** Looks at one; false if the storage has other worries. */
  private boolean look(ResourceId lease, Path file) throws InterruptedException {
    if (!atEase(lease.lockspace())) {
      return false;
    }
    try {
      ResourceLocation where = ResourceLocation.of(lease, DiskLocation.of(file.toString()));
      List<Held> others =
          manager.leases().whoHolds(where).stream()
              .filter(holding -> !holding.local())
              .map(holding -> new Held(lease, holding, state(lease.lockspace(), holding)))
              .filter(held -> held.holding().mode() != HoldMode.SHARED || held.state().equals(LIVE))
              .toList();
      if (others.isEmpty()) {
        found.remove(lease);
      } else {
        found.put(lease, others);
      }
    } catch (LeaseException e) {
      if (e.code() == ErrorCode.AIO_TIMEOUT) {
        return false; // what was known stays the best that is known
      }
      found.remove(lease);
    }
    Thread.sleep(BETWEEN_FILES);
    return true;
  }

  /** Sharers that are gone leave their mark (decision 0031): only those that live are shown. */
  private String state(Name lockspace, LeaseHolder holding) {
    if (holding.alive().isPresent()) {
      return holding.alive().get() ? LIVE : DEAD;
    }
    try {
      List<HostView> now = manager.lockspaces().hosts(lockspace, OptionalLong.of(holding.hostId()));
      boolean joinedAnew =
          now.stream()
              .anyMatch(it -> Long.compareUnsigned(it.generation(), holding.generation()) > 0);
      return joinedAnew ? DEAD : UNKNOWN;
    } catch (LeaseException e) {
      return UNKNOWN; // nobody has looked at the hosts yet
    }
  }

  /** Whether the renewals are in time: then more than half of the time is left. */
  private boolean atEase(Name lockspace) {
    return manager
        .lockspaces()
        .find(lockspace)
        .filter(view -> view.remaining().toSeconds() >= 4L * view.ioTimeout())
        .isPresent();
  }

  @Override
  public void close() {
    closed = true;
    synchronized (this) {
      looking.ifPresent(Thread::interrupt);
    }
  }
}
