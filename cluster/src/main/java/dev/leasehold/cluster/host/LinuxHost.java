// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.host;

import dev.leasehold.cluster.host.HostSystem.FileType;
import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.lease.Clock;
import dev.leasehold.linux.ConfiguredMounts;
import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.Target;
import dev.leasehold.linux.io.LeaseFile;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.ZoneId;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * The {@link HostSystem} of a real Linux host. Thread-safe.
 *
 * @param state this host's local state directory
 * @param root the directory that contains {@code /etc}, {@code /proc} and {@code /sys}: {@code /}
 *     outside of tests
 */
public record LinuxHost(Storage storage, Clock clock, Path state, Path root) implements HostSystem {
  /** The name prefix of the temporary files that test what a file system can do. */
  public static final String PROBE = ".leasehold-probe-";

  private static final Duration TIMEOUT = Duration.ofSeconds(60);
  private static final int GROUP_READS_AND_WRITES = 0060;
  private static final int UNCHANGED = -1;

  /**
   * The largest record, the same as on a device. The daemon keeps up to 2,000 of them in memory.
   */
  private static final int MAX_RECORD_BYTES = 4096;

  /** The host that this program runs on. */
  public LinuxHost(Storage storage, Clock clock, Path state) {
    this(storage, clock, state, Path.of("/"));
  }

  @Override
  public ZoneId zone() {
    return ZoneId.systemDefault();
  }

  @Override
  public UUID randomId() {
    return UUID.randomUUID();
  }

  @Override
  public BoundedCalls calls(Duration limit, int max) {
    return new TimedCalls(limit, max);
  }

  @Override
  public Records memory(String topic) {
    return RecordDirectory.readableByAll(state.resolve(topic));
  }

  @Override
  public Records records(String directory) {
    return RecordDirectory.onStorage(Path.of(directory), MAX_RECORD_BYTES);
  }

  @Override
  public FileType typeOf(String path) {
    try {
      return switch (Target.of(Path.of(path))) {
        case Target.Block _ -> FileType.BLOCK_DEVICE;
        case Target.Regular _ -> FileType.FILE;
        case Target.Other _ ->
            Files.isDirectory(Path.of(path)) ? FileType.DIRECTORY : FileType.FILE;
      };
    } catch (IOException | InvalidPathException e) {
      return FileType.MISSING;
    }
  }

  @Override
  public boolean exists(String path) throws IOException {
    try {
      var _ = Target.of(Path.of(path));
      return true;
    } catch (NoSuchFileException e) {
      return false;
    }
  }

  @Override
  public long sizeOf(String path) throws IOException {
    try (FileChannel channel = FileChannel.open(Path.of(path))) {
      return channel.size();
    }
  }

  @Override
  public boolean isSameDevice(String one, String other) {
    try {
      return isBelowDev(one)
          && isBelowDev(other)
          && Target.of(Path.of(one)) instanceof Target.Block device
          && device.equals(Target.of(Path.of(other)));
    } catch (IOException | InvalidPathException e) {
      return false;
    }
  }

  /** Whether a path can only be meant as that of a device, whether the device is there or not. */
  public static boolean isBelowDev(String path) {
    return path.startsWith("/dev/") && !(path + "/").startsWith("/dev/shm/");
  }

  @Override
  public Optional<String> fileSystemType(String path) {
    try {
      return Optional.of(Mounts.typeOf(Path.of(path)));
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  @Override
  public Optional<String> inodeOf(String file) {
    try {
      return Optional.of(Files.getAttribute(Path.of(file), "unix:ino").toString());
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  @Override
  public Optional<String> deviceIdOf(String device) {
    return new DiskFacts().key(device);
  }

  @Override
  public Optional<ConfiguredMounts.Missing> missingMount(String path) {
    String real;
    try {
      real = Path.of(path).toRealPath().toString();
    } catch (IOException e) {
      real = path;
    }
    return new ConfiguredMounts(root).missingAbove(real);
  }

  @Override
  public Optional<Share> shareAround(String directory) throws IOException {
    return Share.around(root, directory);
  }

  @Override
  public int ioUnitIn(String directory) throws IOException, StorageException {
    String probe = PROBE + randomId();
    try (OpenDirectory leases = OpenDirectory.onStorage(Path.of(directory))) {
      leases.create(probe, 0600).close();
      try (BlockStore store = storage.openReadOnly(directory + "/" + probe, TIMEOUT)) {
        return store.ioUnit();
      } finally {
        leases.remove(probe);
      }
    }
  }

  /**
   * Follows no link, because a user who may write to the directory could otherwise be given any
   * file.
   */
  @Override
  public void changeOwner(String file, OptionalInt uid, OptionalInt gid)
      throws IOException, StorageException {
    if (!Files.isRegularFile(Path.of(file), LinkOption.NOFOLLOW_LINKS)) {
      return;
    }
    int credentials = gid.isPresent() ? GROUP_READS_AND_WRITES : 0;
    Map<String, Object> now =
        Files.readAttributes(Path.of(file), "unix:uid,gid,mode", LinkOption.NOFOLLOW_LINKS);
    boolean isRight =
        uid.stream().allMatch(id -> Objects.equals(now.get("uid"), id))
            && gid.stream().allMatch(id -> Objects.equals(now.get("gid"), id))
            && now.get("mode") instanceof Integer mode
            && (mode & credentials) == credentials;
    if (!isRight) {
      LeaseFile.give(file, uid.orElse(UNCHANGED), gid.orElse(UNCHANGED), credentials);
    }
  }

  /**
   * Returns the addresses of the cards that are hardware or come from a hypervisor. Cards on USB
   * are left out: many servers have such a card for their management controller, with the same
   * address for a whole model.
   */
  @Override
  public Set<String> networkCards() {
    return ProcFile.entries(root.resolve("sys/class/net"), "*").stream()
        .filter(card -> Files.exists(card.resolve("device")) && !isOnUsb(card))
        .map(card -> ProcFile.textOrEmpty(card.resolve("address")))
        .filter(address -> !address.isEmpty())
        .collect(Collectors.toCollection(TreeSet::new));
  }

  private static boolean isOnUsb(Path card) {
    try {
      return card.resolve("device/subsystem").toRealPath().endsWith("usb");
    } catch (IOException e) {
      return false;
    }
  }

  @Override
  public Placeholder startPlaceholder() throws IOException {
    Process process = new ProcessBuilder("/bin/sh", "-c", "read -r end").start();
    return new Placeholder(Math.toIntExact(process.pid()), process::destroyForcibly);
  }
}
