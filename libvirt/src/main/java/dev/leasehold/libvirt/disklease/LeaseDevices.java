// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.lease.Clock;
import dev.leasehold.lease.DeviceFormat;
import dev.leasehold.lease.DeviceStorage;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.LeaseDevice;
import dev.leasehold.lease.Timing;
import dev.leasehold.lease.ValidityCheck;
import dev.leasehold.libvirt.cleanup.KnownDisks;
import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.linux.Target;
import dev.leasehold.ondisk.DeviceLayout;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.RindexHeader;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.LongConsumer;

/**
 * A place that is a block device (docs/devices.md): what cannot be done there as in a directory.
 * Every method blocks for as long as the storage does.
 *
 * @param path of the device
 */
public record LeaseDevices(Storage storage, String path) {

  private static final Duration TIMEOUT = Duration.ofSeconds(10);

  /** The note is the end of the lockspace's area, where sanlock keeps nothing. */
  private static final int NOTE = 4096;

  private static final long NOTE_AT = DeviceLayout.AREA - NOTE;

  /** So much is read before anybody is asked: what holds data has some there, as a rule. */
  private static final long FIRST_LOOK = 64L << 20;

  /** Whether a place is a block device, formatted or not, or a file with the content of one. */
  public static boolean is(String place) {
    try {
      return switch (Target.of(Path.of(place))) {
        case Target.Block _ -> true;
        case Target.Regular _ -> hasIndex(Path.of(place));
        case Target.Other _ -> false;
      };
    } catch (IOException | InvalidPathException e) {
      return false;
    }
  }

  /** Whether it is a real one. */
  public static boolean isBlockDevice(String place) {
    try {
      return Target.of(Path.of(place)) instanceof Target.Block;
    } catch (IOException | InvalidPathException e) {
      return false;
    }
  }

  private static boolean hasIndex(Path file) throws IOException {
    try (FileChannel channel = FileChannel.open(file)) {
      ByteBuffer magic = ByteBuffer.allocate(Integer.BYTES).order(ByteOrder.LITTLE_ENDIAN);
      return channel.read(magic, DeviceLayout.indexOffset(0)) == Integer.BYTES
          && magic.getInt(0) == RindexHeader.MAGIC;
    }
  }

  /** Whether two paths below {@code /dev} lead to one block device. Waits for no storage. */
  public static boolean areOne(String one, String other) {
    try {
      return Place.isBelowDev(one)
          && Place.isBelowDev(other)
          && Target.of(Path.of(one)) instanceof Target.Block device
          && device.equals(Target.of(Path.of(other)));
    } catch (IOException | InvalidPathException e) {
      return false;
    }
  }

  /**
   * What is wrong with a place below {@code /dev} that is no device, or with a device by a name
   * elsewhere: while that is away, nobody could tell that it was one. Empty for any other.
   */
  public static Optional<String> missing(String place) {
    if (!Place.isBelowDev(place) && isBlockDevice(place)) {
      return Optional.of(place + " leads to a block device; name that by its path below /dev");
    }
    return !Place.isBelowDev(place) || is(place)
        ? Optional.empty()
        : Optional.of(
            "there is no block device "
                + place
                + "; check the name, and that this host sees it: activate the volume (lvchange"
                + " -ay), or log in to its storage");
  }

  /**
   * How it is laid out; empty if it is not formatted.
   *
   * @throws LeaseFailure if it cannot be read
   */
  public Optional<DeviceLayout> layout() throws LeaseFailure {
    return look(store -> LeaseDevice.on(store, TIMEOUT).map(LeaseDevice::layout));
  }

  /**
   * How many more leases there is room for.
   *
   * @throws LeaseFailure if it cannot be read, or is not formatted
   */
  public long room() throws LeaseFailure {
    return look(store -> formatted(store).names().stream().filter(Name::isEmpty).count());
  }

  private LeaseDevice formatted(BlockStore store) throws LeaseException, LeaseFailure {
    return LeaseDevice.on(store, TIMEOUT)
        .orElseThrow(() -> LeaseFailure.unavailable(DeviceStorage.unformatted(path)));
  }

  // ---- formatting ----

  /**
   * What {@link #format} would make of it, as far as its beginning tells. Writes nothing.
   *
   * @throws LeaseFailure if it would be refused
   */
  public DeviceLayout plan(Name lockspace, Timing timing, Clock clock) throws LeaseFailure {
    return look(
        store -> {
          DeviceLayout layout = layout(store, lockspace);
          long first = Math.min(size(), FIRST_LOOK);
          requireEmpty(new DeviceFormat(store, first, layout, timing, clock), _ -> {});
          return layout;
        });
  }

  /**
   * Reads all of it, and makes it a lease device if it is all zero. One that is a lease device
   * already, or becomes one meanwhile, stays as it is.
   *
   * @param progress told how many percent were read
   * @throws LeaseFailure if it holds anything else, is too small, or fails
   */
  public void format(
      Name lockspace, LockspaceIdentity identity, Timing timing, Clock clock, LongConsumer progress)
      throws LeaseFailure {
    DeviceLayout layout =
        look(
            store -> {
              long size = size();
              DeviceLayout wanted = layout(store, lockspace);
              requireEmpty(
                  new DeviceFormat(store, size, wanted, timing, clock),
                  read -> progress.accept(100 * read / size));
              return wanted;
            });
    try (BlockStore store = storage.open(path, TIMEOUT)) {
      new DeviceFormat(store, size(), layout, timing, clock).write(identity);
    } catch (StorageException e) {
      throw LeaseFailure.unavailable(String.valueOf(e.getMessage()));
    } catch (LeaseException e) {
      throw LeaseFailure.unavailable(
          "%s is not formatted: %s; %s"
              .formatted(
                  path,
                  e.detail(),
                  e.code() == ErrorCode.AIO_TIMEOUT
                      ? "a write may still land, and would wipe out what hosts have written: start"
                          + " no guest with leases there before this command has ended, then run it"
                          + " again"
                      : "look at the storage, then run this again"));
    }
  }

  private DeviceLayout layout(BlockStore store, Name lockspace) throws LeaseFailure {
    if (KnownDisks.ofThisHost().any(disk -> areOne(disk, path))) {
      throw LeaseFailure.unavailable(
          path + " is a disk of a guest of this host, so it is left alone; check the name");
    }
    DeviceLayout layout = DeviceLayout.of(lockspace, store.ioUnit(), size());
    if (layout.slots() == 0) {
      throw LeaseFailure.unavailable(
          path + " is too small for leases; it needs 3 MiB, and 1 MiB for each disk");
    }
    return layout;
  }

  private void requireEmpty(DeviceFormat format, LongConsumer progress)
      throws LeaseException, LeaseFailure {
    OptionalLong foreign = format.firstForeign(progress);
    if (foreign.isPresent() && LeaseDevice.on(format.store(), TIMEOUT).isEmpty()) {
      throw LeaseFailure.unavailable(
          ("%s holds data (at byte %s) and is no lease device, so it is left alone; check the name."
               + " Only if it is a new volume, which no host uses and on which nothing is needed,"
               + " fill it with zeros first: blkdiscard --zeroout %s")
              .formatted(path, foreign.getAsLong(), ShellWord.of(path)));
    }
  }

  /**
   * In bytes.
   *
   * @throws LeaseFailure if that cannot be told
   */
  public long size() throws LeaseFailure {
    try (FileChannel channel = FileChannel.open(Path.of(path))) {
      return channel.size();
    } catch (IOException e) {
      throw LeaseFailure.unavailable(
          "the size of " + path + " cannot be told: " + Reason.of(e) + "; look at the device");
    }
  }

  // ---- the note for hosts that come back ----

  /** The note; empty if there is none. */
  Optional<String> note() throws LeaseFailure {
    return look(
        store -> {
          try (Block block = whole(store).read(NOTE_AT, NOTE, TIMEOUT)) {
            byte[] bytes = new byte[NOTE];
            block.bytes().asByteBuffer().get(bytes);
            String text = new String(bytes, StandardCharsets.UTF_8);
            return Optional.of(text.substring(0, Math.max(0, text.indexOf('\0'))))
                .filter(note -> !note.isEmpty());
          }
        });
  }

  /** Leaves a note; an empty one removes it. */
  void note(String text) throws LeaseFailure {
    try (BlockStore store = storage.open(path, TIMEOUT)) {
      whole(store)
          .write(NOTE_AT, NOTE, to -> to.setString(0, text), TIMEOUT, TIMEOUT, ValidityCheck.NONE);
    } catch (StorageException | LeaseException e) {
      throw LeaseFailure.unavailable(String.valueOf(e.getMessage()));
    }
  }

  /** The command that removes the note. */
  String withoutNote() {
    return "dd if=/dev/zero of=%s bs=%s seek=%s count=1 oflag=direct conv=notrunc"
        .formatted(ShellWord.of(path), NOTE, NOTE_AT / NOTE);
  }

  private LeaseArea whole(BlockStore store) throws LeaseException, LeaseFailure {
    return new LeaseArea(store, 0, formatted(store).layout().geometry());
  }

  private interface Look<T> {
    T at(BlockStore store) throws LeaseException, LeaseFailure;
  }

  private <T> T look(Look<T> look) throws LeaseFailure {
    try (BlockStore store = storage.openReadOnly(path, TIMEOUT)) {
      return look.at(store);
    } catch (StorageException e) {
      throw LeaseFailure.unavailable(String.valueOf(e.getMessage()));
    } catch (LeaseException e) {
      throw Refusals.unavailable("the lease device cannot be read", e);
    }
  }
}
