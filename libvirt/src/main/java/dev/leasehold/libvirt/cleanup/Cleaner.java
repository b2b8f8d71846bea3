// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.cleanup;

import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.LeaseRemoval;
import dev.leasehold.libvirt.cleanup.Item.DiskState;
import dev.leasehold.libvirt.cleanup.Item.Outcome;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.disklease.LeaseDevices;
import dev.leasehold.libvirt.naming.LeaseName;
import dev.leasehold.ondisk.DeviceLayout;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import dev.leasehold.storage.TemporaryName;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.IntConsumer;

/** Looks through a lease directory and removes what nobody uses. For one cleanup. */
public final class Cleaner {
  private static final Duration LIST = Duration.ofSeconds(60);
  private static final int ENOENT = 2;

  private static final String PROBE = ".leasehold-probe-";

  /** How many files at once keep the storage busy. */
  public static final int WIDTH = 32;

  private final CleanupOptions options;
  private final Storage storage;
  private final KnownDisks disks;
  private final Clock clock;
  private final Duration ioTimeout;
  private final LeaseRemoval removal;

  /** If the place is a device; known after the survey. */
  private Optional<DeviceRemoval> device = Optional.empty();

  /** Listed on a device, and not there: their removal was interrupted, or is under way. */
  private final Set<String> unready = ConcurrentHashMap.newKeySet();

  private final List<Item> items = Collections.synchronizedList(new ArrayList<>());
  private final List<Seen> candidates = Collections.synchronizedList(new ArrayList<>());

  /**
   * A file of the directory.
   *
   * @param disk that it is the lease of, if that is known
   */
  private record Seen(
      String name, long bytes, Instant written, Optional<String> disk, DiskState state) {
    Seen(String name, BasicFileAttributes status, Optional<String> disk, DiskState state) {
      this(name, status.size(), status.lastModifiedTime().toInstant(), disk, state);
    }
  }

  /**
   * @param ioTimeout of each transfer
   * @param clock wall clock, for the age of files
   */
  public Cleaner(
      CleanupOptions options, Storage storage, KnownDisks disks, Duration ioTimeout, Clock clock) {
    this.options = options;
    this.storage = storage;
    this.disks = disks;
    this.clock = clock;
    this.ioTimeout = ioTimeout;
    this.removal = new LeaseRemoval(storage, Name.of(options.place().lockspace()), ioTimeout);
  }

  /**
   * Looks at every file, and removes leftovers.
   *
   * @return how many leases may be removed; if there are none, no lease need be taken
   * @throws StorageException if the directory cannot be read
   */
  public int survey() throws StorageException {
    List<String> names = storage.list(options.directory(), LIST);
    if (LeaseDevices.is(options.directory())) {
      device = Optional.of(new DeviceRemoval(storage, options.directory(), ioTimeout));
    }
    inParallel(
        names, Collections.nCopies(WIDTH, device.isPresent() ? this::lookOnDevice : this::look));
    return candidates.size();
  }

  /** A device keeps no times: a lease is as old as the note of who took it last. */
  private void lookOnDevice(String name) {
    if (!LeaseName.is(name)) {
      return;
    }
    try (BlockStore store = storage.openReadOnly(options.path(name), ioTimeout)) {
      LeaderRecord leader;
      try (Block head =
          new LeaseArea(store, 0, Geometry.SECTOR_512).read(0, store.ioUnit(), ioTimeout)) {
        leader = LeaderRecord.decode(head.bytes(), 0);
      }
      Geometry sizes = Geometry.ofLeader(leader.flags(), leader.sectorSize());
      try (Block block = new LeaseArea(store, 0, sizes).readSector(sizes.noteOffset(), ioTimeout)) {
        Optional<HolderNote> note = HolderNote.decode(block.bytes(), 0);
        Optional<String> disk = disks.of(name, note.map(HolderNote::diskPath).orElse(""));
        Instant taken = Instant.ofEpochSecond(note.map(HolderNote::acquiredAt).orElse(0L));
        Seen lease = new Seen(name, sizes.alignSize(), taken, disk, KnownDisks.state(disk));
        leaseOf(lease, !leader.isFree());
      }
    } catch (StorageException | LeaseException e) {
      if (e instanceof StorageException gone && gone.errno() == ENOENT) {
        unready.add(name);
        Seen lease =
            new Seen(name, DeviceLayout.AREA, Instant.EPOCH, Optional.empty(), DiskState.UNKNOWN);
        leaseOf(lease, false);
      } else {
        String words = "cannot be looked at: " + e.getMessage();
        items.add(new Item(name, Outcome.FAILED, Optional.empty(), DiskState.UNKNOWN, 0, words));
      }
    }
  }

  private void look(String name) {
    boolean leftover = isOfAFileInTheMaking(name);
    if (!leftover && !LeaseName.is(name)) {
      return;
    }
    Path path = Path.of(options.path(name));
    try {
      BasicFileAttributes status =
          Files.readAttributes(path, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
      if (leftover && status.isRegularFile()) {
        Seen file = new Seen(name, status, Optional.empty(), DiskState.UNKNOWN);
        leftover(file, status, "left of a file that was being made");
      } else if (status.isRegularFile()) {
        LeasePeek peek = LeasePeek.at(path);
        Optional<String> disk = disks.of(name, peek.disk());
        lease(new Seen(name, status, disk, KnownDisks.state(disk)), status, peek);
      }
    } catch (NoSuchFileException e) {
      // Somebody else removed it.
    } catch (IOException e) {
      String words = "cannot be looked at: " + Reason.of(e);
      items.add(new Item(name, Outcome.FAILED, Optional.empty(), DiskState.UNKNOWN, 0, words));
    }
  }

  private void tell(Seen file, Outcome outcome, String words) {
    items.add(new Item(file.name(), outcome, file.disk(), file.state(), file.bytes(), words));
  }

  private static boolean isOfAFileInTheMaking(String name) {
    return TemporaryName.is(name) || name.startsWith(PROBE);
  }

  private void lease(Seen file, BasicFileAttributes status, LeasePeek peek) {
    if (peek.isSignpostIn(options.place())) {
      return; // it stays for as long as its place does
    }
    if (peek.content() == LeasePeek.Content.LEASE) {
      leaseOf(file, peek.owned());
    } else if (peek.content() == LeasePeek.Content.UNFINISHED && mayBecomeALease()) {
      leftover(file, status, "empty: its making was interrupted");
    } else if (peek.content() != LeasePeek.Content.CLEARED) {
      tell(
          file,
          Outcome.FAILED,
          "not a lease; look at it with leasehold dump, and remove it if no host uses it");
    } else if (isYounger(file, CleanupOptions.LEFTOVER_AGE)) {
      tell(file, Outcome.RECENT, "about to be removed by another cleanup");
    } else {
      // Whoever cleared it was interrupted before the removal. Nobody can hold it.
      leftover(file, status, "cleared, and its removal was interrupted");
    }
  }

  /** A file without content in some other directory may be a new image of a disk. */
  private boolean mayBecomeALease() {
    return Files.isRegularFile(Path.of(options.path(LeaseholdConfig.LOCKSPACE)));
  }

  private void leaseOf(Seen file, boolean owned) {
    if (isYounger(file, options.olderThan())) {
      tell(file, owned ? Outcome.IN_USE : Outcome.RECENT, "last written " + age(file));
    } else if (options.onlyGone() && file.state() != DiskState.GONE) {
      tell(file, Outcome.KEPT, "nobody need use it, but its disk may exist");
    } else if (options.dryRun() && owned) {
      tell(file, Outcome.IN_USE, "held, as far as its file says");
    } else if (options.dryRun()) {
      tell(file, Outcome.REMOVED, "");
    } else {
      candidates.add(file);
    }
  }

  private void leftover(Seen file, BasicFileAttributes status, String words) {
    if (isYounger(file, options.olderThan()) || isYounger(file, CleanupOptions.LEFTOVER_AGE)) {
      tell(file, Outcome.RECENT, words + ", " + age(file));
      return;
    }
    try {
      if (options.dryRun() || removeUnchanged(file.name(), status)) {
        tell(file, Outcome.LEFTOVER_REMOVED, words);
      }
    } catch (StorageException e) {
      if (e.errno() != ENOENT) {
        tell(file, Outcome.FAILED, String.valueOf(e.getMessage()));
      }
    } catch (IOException e) {
      tell(file, Outcome.FAILED, "cannot be removed: " + Reason.of(e));
    }
  }

  /**
   * Nobody can hold such a file, and whoever was making it has long given up; so no lease protects
   * its removal. That the name still leads to what was looked at is asked of the storage itself.
   */
  private boolean removeUnchanged(String name, BasicFileAttributes before)
      throws IOException, StorageException {
    String path = options.path(name);
    if (isOfAFileInTheMaking(name)) {
      return Files.deleteIfExists(Path.of(path));
    }
    try (BlockStore store = storage.open(path, LIST)) {
      LeasePeek.Content content = LeasePeek.at(Path.of(path)).content();
      BasicFileAttributes now =
          Files.readAttributes(Path.of(path), BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
      boolean same =
          now.lastModifiedTime().equals(before.lastModifiedTime())
              && now.size() == before.size()
              && Objects.equals(now.fileKey(), before.fileKey())
              && content != LeasePeek.Content.LEASE;
      return same && storage.unlink(path, store, LIST);
    } catch (NoSuchFileException e) {
      return false;
    }
  }

  private boolean isYounger(Seen file, Duration age) {
    return !age.isZero() && sinceWritten(file).compareTo(age) < 0;
  }

  private Duration sinceWritten(Seen file) {
    return Duration.between(file.written(), Instant.now(clock));
  }

  private String age(Seen file) {
    return Math.max(0, sinceWritten(file).toSeconds()) + " s ago";
  }

  /**
   * Removes what {@link #survey} found and nobody holds.
   *
   * @param hostId with which the leases are taken
   * @param claims for as many leases at once; closed at the end
   * @param done told after each file how many there were
   */
  public void remove(long hostId, List<? extends Claim> claims, IntConsumer done) {
    AtomicInteger count = new AtomicInteger();
    List<Consumer<Seen>> workers = new ArrayList<>();
    // On a device each removal needs its one guard.
    for (Claim claim : device.isPresent() ? claims.subList(0, 1) : claims) {
      workers.add(
          file -> {
            remove(file, hostId, claim);
            done.accept(count.incrementAndGet());
          });
    }
    inParallel(List.copyOf(candidates), workers);
    claims.forEach(Claim::close);
  }

  private void remove(Seen file, long hostId, Claim claim) {
    String path = options.path(file.name());
    try {
      if (unready.contains(file.name()) && !device.orElseThrow().revive(file.name(), claim)) {
        tell(file, Outcome.FAILED, "its slot has another lease; ask leasehold check");
        return;
      }
    } catch (LeaseException | StorageException e) {
      tell(file, Outcome.FAILED, String.valueOf(e.getMessage()));
      return;
    }
    try {
      claim.take(
          ResourceLocation.of(
              ResourceId.of(options.place().lockspace(), file.name()), DiskLocation.of(path)));
    } catch (LeaseException e) {
      if (e.code().isInUse()) {
        tell(file, Outcome.IN_USE, e.detail());
      } else if (e.code() != ErrorCode.ENOENT) {
        tell(file, Outcome.FAILED, e.detail() + " (" + e.code() + ")");
      }
      return;
    }
    try {
      if (device.isPresent()) {
        device.get().remove(file.name(), hostId, claim);
      } else {
        removal.remove(path, Name.of(file.name()), hostId, claim::ensureValid);
      }
      tell(file, Outcome.REMOVED, "");
    } catch (LeaseException e) {
      tell(file, Outcome.FAILED, e.detail() + " (" + e.code() + ")");
    } catch (StorageException e) {
      tell(file, Outcome.FAILED, String.valueOf(e.getMessage()));
    } finally {
      claim.drop();
    }
  }

  /** What came of every file; to be asked at the end. */
  public CleanupReport report() {
    List<Item> sorted = new ArrayList<>(items);
    sorted.sort(Comparator.comparing(Item::name));
    return new CleanupReport(sorted);
  }

  private static <T> void inParallel(List<T> work, List<Consumer<T>> workers) {
    AtomicInteger next = new AtomicInteger();
    try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
      for (Consumer<T> worker : workers) {
        threads.execute(
            () -> {
              for (int at = next.getAndIncrement(); at < work.size(); at = next.getAndIncrement()) {
                worker.accept(work.get(at));
              }
            });
      }
    }
  }
}
