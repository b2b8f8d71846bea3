// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.lease.DeviceStorage;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.linux.io.LeaseFile;
import dev.leasehold.ondisk.DeviceLayout;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Outcome;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import org.jspecify.annotations.Nullable;

/**
 * The lockspace of the lease directory: made if it is missing, complete or not at all, and given to
 * the configured user and group (docs/spec/libvirt-sanlock.md 3, steps 1 and 2). What is in an
 * existing file is left to the join to judge.
 */
final class LockspaceFile {
  private static final int GROUP_MAY = 0060;
  private static final int AS_IT_IS = -1;
  private static final int EAGAIN = 11;
  private static final int SECTOR = 4096;

  /** For a read that is waited for elsewhere. */
  private static final Duration UNLIMITED = Duration.ofDays(365);

  private final LeaseholdConfig config;
  private final Place place;
  private final Storage storage;

  /** A read that hangs cannot be ended: as long as it does, no other is begun. */
  private final TimedCalls reads = new TimedCalls(Duration.ofSeconds(10), 1);

  LockspaceFile(LeaseholdConfig config, Place place, Storage storage) {
    this.place = place;
    this.config = config;
    this.storage = storage;
  }

  /**
   * Asks the storage for a little of it, directly: what the kernel knows of a file, and has in its
   * cache, it tells also while the storage hangs.
   */
  void requireAnswer() throws LeaseFailure {
    boolean answered;
    try {
      answered = reads.get(place.lockspacePath(), this::answers);
    } catch (LeaseFailure e) {
      if (e.kind() != LeaseFailure.Kind.HANGS) {
        throw e;
      }
      answered = false;
    }
    if (!answered) {
      throw new LeaseFailure(
          LeaseFailure.Kind.HANGS,
          ("the storage of the lease directory %s does not answer; look at that storage: until it"
                  + " answers no guest %scan be started on this host")
              .formatted(place.path(), place.isFirst() ? "" : "with a lease there "));
    }
  }

  /** Whatever else is wrong, whoever uses it next says it. */
  private boolean answers() {
    try (BlockStore store = storage.openReadOnly(place.lockspacePath(), UNLIMITED);
        Block head = store.block(SECTOR)) {
      return !(store.read(0, head, UNLIMITED) instanceof Outcome.Unknown);
    } catch (StorageException e) {
      return e.errno() != StorageException.TIMED_OUT && e.errno() != EAGAIN;
    }
  }

  /** Whether it is there; then it has the owner that it should have. */
  boolean isReady() throws LeaseFailure {
    Path file = Path.of(place.lockspacePath());
    if (Files.exists(file) && !Place.isBelowDev(place.path())) {
      adjust(file);
      return true;
    }
    return isOnDevice();
  }

  /** Nothing is ever made on a device here: its name may be mistyped. */
  private boolean isOnDevice() throws LeaseFailure {
    Optional<String> missing = LeaseDevices.missing(place.path());
    if (missing.isPresent()) {
      throw LeaseFailure.unavailable(missing.get());
    }
    if (!LeaseDevices.is(place.path())) {
      return false;
    }
    if (new LeaseDevices(storage, place.path()).layout().isEmpty()) {
      throw LeaseFailure.unavailable(DeviceStorage.unformatted(place.path()));
    }
    if (config.hostId().orElse(0) > DeviceLayout.HOSTS) {
      throw LeaseFailure.unavailable(
          "the leases on %s have room for host ids 1 to %s; set a lower host_id in leasehold.conf"
              .formatted(place.path(), DeviceLayout.HOSTS));
    }
    return true;
  }

  /** Makes it. */
  void make() throws LeaseFailure {
    String directory = place.path();
    if (!Files.isDirectory(Path.of(directory))) {
      throw LeaseFailure.unavailable(
          ("the lease directory %s does not exist or is no directory; mount the shared storage"
                  + " there, or set disk_lease_dir")
              .formatted(directory));
    }
    try {
      new NewLockspace(storage, directory)
          .make(
              config.ioTimeout(),
              image -> NewFile.of(image, config.fileMode(), config.uid(), config.gid()));
    } catch (StorageException e) {
      throw LeaseFailure.unavailable("the lockspace cannot be made: " + e.getMessage());
    } catch (IOException e) {
      throw LeaseFailure.unavailable(
          "the lease directory " + directory + " cannot be written to: " + remedied(Reason.of(e)));
    }
  }

  /** Java has the system's words, in the language of the C locale, as the reason. */
  private static String remedied(String reason) {
    return switch (reason) {
      case "Read-only file system" -> reason + "; mount it read-write";
      case "No space left on device", "Disk quota exceeded" -> reason + "; free some space there";
      default ->
          reason + "; give the daemon's user the right to write there (on NFS: no_root_squash)";
    };
  }

  /**
   * Owner, group and the group's right to write, as the C plugin corrects them. Not through a link:
   * whoever may write to the directory could give away any file by one.
   */
  private void adjust(Path file) throws LeaseFailure {
    if (!Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)) {
      return;
    }
    int wanted = config.gid().isPresent() ? GROUP_MAY : 0;
    try {
      Map<String, Object> is =
          Files.readAttributes(file, "unix:uid,gid,mode", LinkOption.NOFOLLOW_LINKS);
      if (!isAsWanted(config.uid(), is.get("uid"))
          || !isAsWanted(config.gid(), is.get("gid"))
          || !(is.get("mode") instanceof Integer mode && (mode & wanted) == wanted)) {
        LeaseFile.give(
            file.toString(), config.uid().orElse(AS_IT_IS), config.gid().orElse(AS_IT_IS), wanted);
      }
    } catch (StorageException | IOException e) {
      throw LeaseFailure.unavailable(
          e.getMessage() + "; or remove the keys user and group from leasehold.conf");
    }
  }

  private static boolean isAsWanted(OptionalInt wanted, @Nullable Object found) {
    return wanted.isEmpty() || Objects.equals(found, wanted.getAsInt());
  }
}
