// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.DeviceLayout;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.ResourceIndex;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Outcome;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.Supplier;

/**
 * Storage in which a {@link LeaseDevice} can be read like a lease directory: {@code DEVICE/NAME} is
 * the area of that name, as if it were a file. So the code that opens, lists and checks leases
 * works on a device unchanged. A path is tried as a device only after the underlying storage has
 * failed with ENOTDIR. A call then makes several transfers, and its timeout applies to each of
 * them.
 *
 * <p>Leases on a device cannot be created or removed through this port (ENOTDIR), because that
 * needs the guard lease: see {@link LeaseDevice#add} and {@link LeaseDevice#remove}. Thread-safe.
 */
public final class DeviceStorage implements Storage {

  /**
   * The file name of the lockspace on a device, as in a directory, whatever name its records have.
   */
  public static final String LOCKSPACE = "__LIBVIRT__DISKS__";

  private static final int ENOENT = 2;
  private static final int EBUSY = 16;
  private static final int ENOTDIR = 20;
  private static final int NO_SLOT = -1;

  private final Storage files;

  /**
   * The areas of each slot that are open for writing, or are closed but still have writes in
   * flight.
   */
  private final Map<Slot, List<Area>> writers = new HashMap<>();

  /** Identifies a slot. The device is named by its lockspace, because it may have several paths. */
  private record Slot(Name lockspace, int number) {}

  /**
   * @param files the underlying storage, which opens both devices and ordinary files
   */
  public DeviceStorage(Storage files) {
    this.files = files;
  }

  /** The error message, with advice, for a device that is not formatted as a lease device. */
  public static String unformatted(String device) {
    return ("%s is not a lease device; check the name. If it is a new volume for leases: leasehold"
            + " setup %s")
        .formatted(device, ShellWord.of(device));
  }

  @Override
  public BlockStore open(String path, Duration timeout) throws StorageException {
    try {
      return files.open(path, timeout);
    } catch (StorageException e) {
      return enter(area(path, true, timeout, e));
    }
  }

  @Override
  public BlockStore openReadOnly(String path, Duration timeout) throws StorageException {
    try {
      return files.openReadOnly(path, timeout);
    } catch (StorageException e) {
      return area(path, false, timeout, e);
    }
  }

  private Area area(String path, boolean writing, Duration timeout, StorageException asFile)
      throws StorageException {
    int slash = path.lastIndexOf('/');
    LeaseDevice device = device(path.substring(0, Math.max(0, slash)), writing, timeout, asFile);
    try {
      return area(device, path, path.substring(slash + 1));
    } catch (LeaseException e) {
      device.store().close();
      throw fault(path, e);
    }
  }

  private Area area(LeaseDevice device, String path, String name) throws LeaseException {
    if (name.equals(LOCKSPACE)) {
      return new Area(device, path, Name.EMPTY, NO_SLOT, 0);
    }
    if (name.equals(ResourceIndex.LEASE_NAME.toString())) {
      return new Area(device, path, Name.EMPTY, NO_SLOT, DeviceLayout.guardOffset(0));
    }
    boolean fits = name.getBytes(StandardCharsets.UTF_8).length <= Name.SIZE;
    Name lease = fits ? Name.of(name) : Name.EMPTY;
    OptionalInt slot = device.find(lease);
    if (slot.isEmpty() || device.isUnready(lease, slot.getAsInt())) {
      throw ErrorCode.ENOENT.fault(device.store().path() + " has no lease " + name);
    }
    return new Area(device, path, lease, slot.getAsInt(), DeviceLayout.slotOffset(slot.getAsInt()));
  }

  /**
   * Opens a path that turned out not to be a directory as a lease device.
   *
   * @param asFile the error of the first attempt; it is rethrown unless the path is a device
   */
  private LeaseDevice device(
      String path, boolean writing, Duration timeout, StorageException asFile)
      throws StorageException {
    if (asFile.errno() != ENOTDIR) {
      throw asFile;
    }
    BlockStore store;
    try {
      store = writing ? files.open(path, timeout) : files.openReadOnly(path, timeout);
    } catch (StorageException e) {
      ErrorCode why = ErrorCode.ofErrno(e.errno());
      throw why == ErrorCode.EINVAL || why == ErrorCode.ENOTDIR ? asFile : e;
    }
    Optional<LeaseDevice> device = Optional.empty();
    try {
      device = LeaseDevice.on(store, timeout);
      return device.orElseThrow(() ->
          store.blockDevice() ? new StorageException(ENOENT, path, unformatted(path)) : asFile);
    } catch (LeaseException e) {
      throw fault(path, e);
    } finally {
      if (device.isEmpty()) {
        store.close();
      }
    }
  }

  private static StorageException fault(String path, LeaseException e) {
    int errno =
        switch (e.code()) {
          case AIO_TIMEOUT -> StorageException.TIMED_OUT;
          case RINDEX_MAGIC, RINDEX_VERSION, RINDEX_LOCKSPACE, RINDEX_OFFSET ->
              -ErrorCode.EIO.number();
          default -> -e.code().number();
        };
    return new StorageException(errno, path, e.detail());
  }

  /**
   * Registers a writer of a slot, and refuses it with EBUSY while this host uses the slot under
   * another name. A host has only one sector in a slot for its ballots and its shared mark, so
   * users of the old and the new name must not write there at the same time.
   */
  private Area enter(Area area) throws StorageException {
    if (area.slot == NO_SLOT) {
      return area;
    }
    synchronized (writers) {
      List<Area> others = writers.computeIfAbsent(area.key(), _ -> new ArrayList<>());
      others.removeIf(Area::isOver);
      if (others.stream().allMatch(other -> other.lease.sameName(area.lease))) {
        others.add(area);
        return area;
      }
    }
    area.close();
    throw new StorageException(
        EBUSY, area.path, area.path + ": this host still uses its area by another name; try again");
  }

  private void leave(Area area) {
    synchronized (writers) {
      writers.computeIfPresent(
          area.key(),
          (_, others) -> {
            others.removeIf(Area::isOver);
            return others.isEmpty() ? null : others;
          });
    }
  }

  @Override
  public boolean leadsTo(String path, BlockStore store, Duration timeout) throws StorageException {
    if (!(store instanceof Area area)) {
      return files.leadsTo(path, store, timeout);
    }
    int slash = path.lastIndexOf('/');
    try {
      return area.path.endsWith(path.substring(slash))
          && files.leadsTo(path.substring(0, Math.max(1, slash)), area.store, timeout)
          && (area.slot == NO_SLOT
              || new LeaseDevice(area.store, area.layout, timeout).isAt(area.lease, area.slot));
    } catch (LeaseException e) {
      throw fault(path, e);
    }
  }

  @Override
  public List<String> list(String directory, Duration timeout) throws StorageException {
    try {
      return files.list(directory, timeout);
    } catch (StorageException asFile) {
      LeaseDevice device = device(directory, false, timeout, asFile);
      try (BlockStore _ = device.store()) {
        List<String> names = new ArrayList<>(List.of(LOCKSPACE));
        device.names().stream().filter(n -> !n.isEmpty()).forEach(n -> names.add(n.toString()));
        return names;
      } catch (LeaseException e) {
        throw fault(directory, e);
      }
    }
  }

  @Override
  public Publication publish(String path, NewFile file, Duration timeout) {
    return files.publish(path, file, timeout);
  }

  @Override
  public boolean unlink(String path, BlockStore expected, Duration timeout)
      throws StorageException {
    if (expected instanceof Area) {
      throw new StorageException(ENOTDIR, path, path + " is not a file; use leasehold cleanup");
    }
    return files.unlink(path, expected, timeout);
  }

  /** One area of a device, which ends where the next area begins. */
  private final class Area implements BlockStore {
    private final BlockStore store;
    private final DeviceLayout layout;
    private final String path;
    private final Name lease;
    private final int slot;
    private final long origin;
    private volatile boolean closed;

    Area(LeaseDevice device, String path, Name lease, int slot, long origin) {
      this.store = device.store();
      this.layout = device.layout();
      this.path = path;
      this.lease = lease;
      this.slot = slot;
      this.origin = origin;
    }

    Slot key() {
      return new Slot(layout.lockspace(), slot);
    }

    boolean isOver() {
      return closed && store.unsettledWrites() == 0;
    }

    @Override
    public String path() {
      return path;
    }

    @Override
    public int ioUnit() {
      return store.ioUnit();
    }

    @Override
    public boolean blockDevice() {
      return store.blockDevice();
    }

    @Override
    public String fileId() {
      return store.fileId();
    }

    @Override
    public long origin() {
      return origin;
    }

    @Override
    public Block block(int length) {
      return store.block(length);
    }

    @Override
    public Outcome read(long offset, Block into, Duration timeout) {
      return isInside(offset, into)
          ? store.read(origin + offset, into, timeout)
          : new Outcome.Failed(Outcome.Failed.SHORT, "read at " + offset);
    }

    @Override
    public Outcome write(long offset, Block from, Duration timeout) {
      return isInside(offset, from)
          ? store.write(origin + offset, from, timeout)
          : new Outcome.Failed(Outcome.Failed.SHORT, "write at " + offset);
    }

    private static boolean isInside(long offset, Block block) {
      return offset >= 0 && offset <= DeviceLayout.AREA - block.length();
    }

    @Override
    public <T> T series(Supplier<T> work, Duration timeout) {
      return store.series(work, timeout);
    }

    @Override
    public int unsettledWrites() {
      return store.unsettledWrites();
    }

    @Override
    public boolean awaitWritesSettled(Duration timeout) {
      return store.awaitWritesSettled(timeout);
    }

    @Override
    public void close() {
      store.close();
      closed = true;
      leave(this);
    }
  }
}
