// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.Finding;
import dev.leasehold.cluster.fault.Finding.Topic;
import dev.leasehold.cluster.fault.Findings;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Outcome;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.time.Instant;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Stream;

/** Checks a lease directory: its file system, its permissions, direct I/O, and its clock. */
record DirectoryCheck(Storage storage, LeaseholdConfig config, String directory, Findings found) {
  /** What a lease takes at least. */
  private static final long ONE_LEASE = 1 << 20;

  private static final int PROBE_SIZE = 4096;
  private static final long MOST_SKEW_SECONDS = 5;

  /** Returns whether the lockspace can be checked next. */
  boolean look() {
    Path path = Path.of(directory);
    if (!Files.isDirectory(path)) {
      found.warning(
          Topic.DIRECTORY,
          "the lease directory %s%s: no guest can be started"
              .formatted(
                  directory,
                  Files.exists(path) ? " is no directory" : " does not exist or is not visible"),
          "mount the storage that all hosts share there, or set disk_lease_dir");
      return false;
    }
    found.ok(Topic.DIRECTORY, "the lease directory " + directory + " is there");
    fileSystem(directory).forEach(found::add);
    permissions(path);
    probe();
    return true;
  }

  /** Whether other hosts see the file system of a directory, and whether it has room. */
  static List<Finding> fileSystem(String directory) {
    try {
      Finding sharing = sharing(directory, Files.getFileStore(Path.of(directory)).type());
      return Stream.concat(Stream.of(sharing), full(directory).stream()).toList();
    } catch (IOException e) {
      return List.of(
          Finding.unsafe(
              Topic.SHARED,
              "the file system of " + directory + " cannot be told: " + Reason.of(e),
              "look at /proc/mounts"));
    }
  }

  /** A warning if there is no room for another lease. */
  static Optional<Finding> full(String directory) {
    try {
      return LeaseStore.full(
          directory, Files.getFileStore(Path.of(directory)).getUsableSpace() < ONE_LEASE);
    } catch (IOException e) {
      return Optional.empty(); // whoever reads the directory says what is wrong with it
    }
  }

  static Finding sharing(String directory, String type) {
    Sharing sharing = Sharing.of(type);
    String words = directory + " is on " + type + ", " + sharing.words();
    return switch (sharing) {
      case SHARED -> Finding.ok(Topic.SHARED, words);
      case LOCAL ->
          Finding.unsafe(
              Topic.SHARED,
              words + ": the leases protect on this host only",
              "mount storage there that all hosts share (NFS, GFS2, OCFS2 …); if this host is"
                  + " alone, say --accept shared");
      case UNKNOWN ->
          Finding.warning(
              Topic.SHARED,
              words,
              "run \"leasehold verify-storage\" there on two hosts at the same time");
    };
  }

  private void permissions(Path path) {
    try {
      Set<PosixFilePermission> permissions = Files.getPosixFilePermissions(path);
      if (permissions.contains(PosixFilePermission.OTHERS_WRITE)) {
        found.unsafe(
            Topic.PERMISSIONS,
            "every user of this host may write to " + directory + ", and remove leases",
            "chmod o-w " + directory);
      } else {
        found.ok(Topic.PERMISSIONS, "only its owner and group may write to it");
      }
      int group = ((Number) Files.getAttribute(path, "unix:gid")).intValue();
      boolean groupWrites = permissions.contains(PosixFilePermission.GROUP_WRITE);
      // Whoever has root's group is root, and needs no rights of a group.
      if (config.gid().orElse(0) != 0 && (group != config.gid().getAsInt() || !groupWrites)) {
        found.warning(
            Topic.PERMISSIONS,
            "group is set to %s, and that group may not make files in %s"
                .formatted(config.gid().getAsInt(), directory),
            "chgrp " + config.gid().getAsInt() + " and chmod g+rwx " + directory);
      }
    } catch (IOException | UnsupportedOperationException e) {
      found.warning(
          Topic.PERMISSIONS,
          "the permissions of " + directory + " cannot be told: " + Reason.of(e),
          "look at them");
    }
  }

  /** Makes a file as leases are made, writes, reads it back, and removes it. */
  private void probe() {
    byte[] random = new byte[16];
    ThreadLocalRandom.current().nextBytes(random);
    String path = directory + "/" + LinuxHost.PROBE + HexFormat.of().formatHex(random);
    Duration timeout = Duration.ofSeconds(config.ioTimeout());
    NewFile file = NewFile.zeros(PROBE_SIZE);
    switch (storage.publish(path, file, timeout)) {
      case Publication.Created(BlockStore store) -> {
        try (store) {
          transfer(store, timeout);
          clock(Path.of(path));
        } finally {
          remove(path);
        }
      }
      case Publication.Failed(StorageException e) ->
          found.warning(
              e.errno() == 1 || e.errno() == 13 || e.errno() == 30
                  ? Topic.PERMISSIONS
                  : Topic.DIRECT_IO,
              "no lease can be made: " + e.getMessage(),
              "until then no guest can be started that has no lease yet");
      case Publication.NameTaken _, Publication.Unknown _ ->
          found.warning(
              Topic.DIRECT_IO,
              "the storage did not make a file within " + timeout.toSeconds() + " s",
              "look at the storage; io_timeout must be longer than it ever stalls");
    }
  }

  private void transfer(BlockStore store, Duration timeout) {
    long start = System.nanoTime();
    try (var block = store.block(PROBE_SIZE)) {
      block.bytes().fill((byte) 0x5a);
      boolean done = store.write(0, block, timeout) instanceof Outcome.Done;
      try (var back = store.block(PROBE_SIZE)) {
        done &= store.read(0, back, timeout) instanceof Outcome.Done;
        done = done && back.bytes().mismatch(block.bytes()) < 0;
      }
      long millis = (System.nanoTime() - start) / 1_000_000;
      if (!done) {
        found.unsafe(
            Topic.DIRECT_IO,
            "what was written to " + directory + " could not be read back",
            "look at the storage");
      } else if (millis > timeout.toMillis() / 4) {
        found.warning(
            Topic.DIRECT_IO,
            "a write and a read took %s ms; io_timeout is %s s"
                .formatted(millis, timeout.toSeconds()),
            "look at the storage, or raise io_timeout on all hosts");
      } else {
        found.ok(Topic.DIRECT_IO, "direct I/O works; a write and a read took " + millis + " ms");
      }
    }
  }

  /**
   * The storage's clock against ours: of no account for safety, but ages of files are told by it.
   */
  private void clock(Path probe) {
    try {
      long skew =
          Duration.between(Files.getLastModifiedTime(probe).toInstant(), Instant.now())
              .abs()
              .toSeconds();
      if (skew > MOST_SKEW_SECONDS) {
        found.warning(
            Topic.CLOCK,
            "this host's clock and the storage's are " + skew + " s apart",
            "synchronise them (NTP): times in messages are wrong, and cleanup misjudges ages");
      } else {
        found.ok(Topic.CLOCK, "this host's clock agrees with the storage's");
      }
    } catch (IOException e) {
      // The probe itself has told what is wrong.
    }
  }

  private static void remove(String path) {
    try {
      Files.deleteIfExists(Path.of(path));
    } catch (IOException e) {
      // Cleanup removes such files.
    }
  }
}
