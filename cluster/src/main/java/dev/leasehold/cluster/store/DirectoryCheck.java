// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Findings;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.OpenDirectory.DirectoryEntry;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Outcome;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Stream;

/** Checks a lease directory: its file system, its permissions, direct I/O, and its clock. */
record DirectoryCheck(
    Storage storage,
    VerifiedStorage verified,
    LeaseholdConfig config,
    String directory,
    Findings found) {
  /** The least space that a lease needs, in bytes. */
  private static final long ONE_LEASE = 1 << 20;

  private static final int PROBE_SIZE = 4096;
  private static final long MAX_SKEW_SECONDS = 5;
  private static final int OTHERS_WRITE = 0002;
  private static final int GROUP_WRITE = 0020;
  private static final int STICKY = 01000;
  private static final Path DIRECTORY_DELEGATIONS =
      Path.of("/sys/module/nfsv4/parameters/directory_delegations");

  /** Checks the directory, and returns whether the lockspace can be checked next. */
  boolean check() {
    try (OpenDirectory leases = OpenDirectory.onStorage(Path.of(directory))) {
      found.ok(Topic.DIRECTORY, "the lease directory " + directory + " is there");
      fileSystem(directory, verified).forEach(found::add);
      delegations(leases).ifPresent(found::add);
      permissions(leases);
      probe(leases);
      return true;
    } catch (IOException e) {
      String fault =
          e instanceof NotDirectoryException
              ? "is not a directory"
              : "does not exist or is not visible";
      found.warning(
          Topic.DIRECTORY,
          "the lease directory %s %s: no guest can be started".formatted(directory, fault),
          "mount the storage that all hosts share there, or set disk_lease_dir");
      return false;
    }
  }

  /** Whether other hosts see the file system of a directory, and whether it has room. */
  static List<CheckResult> fileSystem(String directory, VerifiedStorage verified) {
    try (OpenDirectory leases = OpenDirectory.onStorage(Path.of(directory))) {
      CheckResult sharing = sharing(directory, leases.fileSystemType(), verified);
      return Stream.concat(Stream.of(sharing), full(directory).stream()).toList();
    } catch (IOException e) {
      return List.of(
          Topic.SHARED
              .unsafe(
                  ProblemKind.STORE_NOT_SHARED,
                  "the file system of " + directory + " cannot be determined: " + Reason.of(e),
                  "check /proc/mounts")
              .with(Field.STORE, directory));
    }
  }

  private static Optional<Problem> delegations(OpenDirectory leases) {
    try {
      return delegations(leases.fileSystemType(), DIRECTORY_DELEGATIONS);
    } catch (IOException e) {
      return Optional.empty(); // The check of the file system has reported the error.
    }
  }

  /**
   * Warns if the NFS client asks for delegations of directories (docs/spec/nfs.md 4).
   *
   * @param parameter the kernel's parameter for those delegations, which older kernels lack
   */
  static Optional<Problem> delegations(String fileSystemType, Path parameter) {
    if (!fileSystemType.equals("nfs4") || !ProcFile.textOrEmpty(parameter).equals("Y")) {
      return Optional.empty();
    }
    return Optional.of(
        Topic.DIRECTORY.warning(
            "NFS directory delegations are on, so if this host dies, the other hosts may be unable"
                + " to create leases and restart its guests for 90 s or longer",
            "run \"echo 0 >%s\", and set \"options nfsv4 directory_delegations=0\" in /etc/modprobe.d"
                .formatted(parameter)));
  }

  /** A warning if there is no room for another lease. */
  static Optional<Problem> full(String directory) {
    try (OpenDirectory leases = OpenDirectory.onStorage(Path.of(directory))) {
      return LeaseStore.full(directory, leases.usableSpace() < ONE_LEASE);
    } catch (IOException e) {
      return Optional.empty(); // The next reader of the directory reports the error.
    }
  }

  static CheckResult sharing(String directory, String type, VerifiedStorage verified) {
    Sharing sharing = Sharing.of(type);
    String message = directory + " is on " + type + ", " + sharing.description();
    return switch (sharing) {
      case SHARED -> Topic.SHARED.ok(message);
      case LOCAL ->
          Topic.SHARED
              .unsafe(
                  ProblemKind.STORE_NOT_SHARED,
                  message + ": the leases protect on this host only",
                  "mount storage there that all hosts share (NFS, GFS2, OCFS2 …); if this host is"
                      + " alone, add --accept shared")
              .with(Field.STORE, directory);
      case UNKNOWN ->
          verified.has(directory)
              ? Topic.SHARED.ok(
                  "%s is on %s, and has passed verify-storage with another host"
                      .formatted(directory, type))
              : Topic.SHARED
                  .warning(
                      ProblemKind.STORAGE_UNSUITABLE,
                      message,
                      "run \"leasehold verify-storage --hosts 2\" there as root, on two hosts at"
                          + " the same time")
                  .with(Field.STORE, directory);
    };
  }

  private void permissions(OpenDirectory leases) {
    try {
      DirectoryEntry self = leases.self();
      if ((self.mode() & OTHERS_WRITE) != 0) {
        found.unsafe(
            Topic.PERMISSIONS,
            "every user of this host may write to " + directory + ", and remove leases",
            "chmod o-w " + directory);
      } else {
        found.ok(Topic.PERMISSIONS, "only its owner and group may write to it");
      }
      replaceableFromAbove(leases.path(), self).forEach(found::add);
      int group = self.gid();
      boolean groupWrites = (self.mode() & GROUP_WRITE) != 0;
      // Group 0 is skipped: root needs no rights of a group.
      if (config.gid().orElse(0) != 0 && (group != config.gid().getAsInt() || !groupWrites)) {
        found.warning(
            Topic.PERMISSIONS,
            "group is set to %s, and that group may not create files in %s"
                .formatted(config.gid().getAsInt(), directory),
            "chgrp " + config.gid().getAsInt() + " and chmod g+rwx " + directory);
      }
    } catch (IOException e) {
      found.warning(
          Topic.PERMISSIONS,
          "the permissions of " + directory + " cannot be determined: " + Reason.of(e),
          "check its owner and mode");
    }
  }

  /**
   * Warns of each directory above the leases in which a user who may not write the lease directory
   * itself can rename entries. That user can put another directory in its place.
   */
  static List<Problem> replaceableFromAbove(Path leases, DirectoryEntry self) throws IOException {
    Set<Path> above = new TreeSet<>();
    for (Path named = leases.getParent(); named != null; named = named.getParent()) {
      // A link on the way has directories of its own above its target.
      for (Path real = named.toRealPath(); real != null; real = real.getParent()) {
        above.add(real);
      }
    }
    for (Path real = leases.toRealPath().getParent(); real != null; real = real.getParent()) {
      above.add(real);
    }
    List<Problem> findings = new ArrayList<>();
    for (Path path : above) {
      try (OpenDirectory directory = OpenDirectory.onStorage(path)) {
        foreignAccessIn(path, directory.self(), self).ifPresent(findings::add);
      }
    }
    return findings;
  }

  private static Optional<Problem> foreignAccessIn(
      Path path, DirectoryEntry above, DirectoryEntry leases) {
    String shown = ShellWord.of(path.toString());
    // With the sticky bit, only the owners of the directory and of a name can rename that name.
    int writers = (above.mode() & STICKY) == 0 ? above.mode() : 0;
    boolean groupHasLeases = above.gid() == leases.gid() && (leases.mode() & GROUP_WRITE) != 0;
    if ((writers & OTHERS_WRITE) != 0) {
      return replaceableBy("every user", path, "chmod o-w " + shown + ", or chmod +t " + shown);
    }
    if ((writers & GROUP_WRITE) != 0 && above.gid() != 0 && !groupHasLeases) {
      return replaceableBy(
          "group " + above.gid(), path, "chmod g-w " + shown + ", or chmod +t " + shown);
    }
    if (above.uid() != 0 && above.uid() != leases.uid()) {
      return replaceableBy("user " + above.uid(), path, "chown root " + shown);
    }
    return Optional.empty();
  }

  private static Optional<Problem> replaceableBy(String who, Path above, String remedy) {
    return Optional.of(
        Topic.PERMISSIONS.warning(
            "%s may write to %s, and so can replace the lease directory".formatted(who, above),
            remedy));
  }

  /** Makes a file as leases are made, writes, reads it back, and removes it. */
  private void probe(OpenDirectory leases) {
    byte[] random = new byte[16];
    ThreadLocalRandom.current().nextBytes(random);
    String name = LinuxHost.PROBE + HexFormat.of().formatHex(random);
    String path = directory + "/" + name;
    Duration timeout = Duration.ofSeconds(config.ioTimeout());
    NewFile file = NewFile.zeros(PROBE_SIZE);
    switch (storage.publish(path, file, timeout)) {
      case Publication.Created(BlockStore store) -> {
        try (store) {
          transfer(store, timeout);
          clock(leases, name);
        } finally {
          remove(leases, name);
        }
      }
      case Publication.Failed(StorageException e) ->
          found.warning(
              e.errno() == 1 || e.errno() == 13 || e.errno() == 30
                  ? Topic.PERMISSIONS
                  : Topic.DIRECT_IO,
              "no lease can be created: " + e.getMessage(),
              "until then no guest can be started that has no lease yet");
      case Publication.NameTaken _, Publication.Unknown _ ->
          found.warning(
              Topic.DIRECT_IO,
              "the storage did not create a file within " + timeout.toSeconds() + " s",
              "check the storage; io_timeout must be longer than it ever stalls");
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
            "check the storage");
      } else if (millis > timeout.toMillis() / 4) {
        found.warning(
            Topic.DIRECT_IO,
            "a write and a read took %s ms; io_timeout is %s s"
                .formatted(millis, timeout.toSeconds()),
            "check the storage, or raise io_timeout on all hosts");
      } else {
        found.ok(Topic.DIRECT_IO, "direct I/O works; a write and a read took " + millis + " ms");
      }
    }
  }

  /**
   * Compares the storage's clock with ours. It does not matter for safety, but it dates the files.
   */
  private void clock(OpenDirectory leases, String probe) {
    try {
      DirectoryEntry file = leases.find(probe).orElseThrow(() -> new NoSuchFileException(probe));
      long skew = Duration.between(file.modified(), Instant.now()).abs().toSeconds();
      if (skew > MAX_SKEW_SECONDS) {
        found.warning(
            Topic.CLOCK,
            "this host's clock and the storage's are " + skew + " s apart",
            "synchronise them (NTP): times in messages are wrong, and cleanup misjudges ages");
      } else {
        found.ok(Topic.CLOCK, "this host's clock agrees with the storage's");
      }
    } catch (IOException e) {
      // The probe has already reported the fault.
    }
  }

  private static void remove(OpenDirectory leases, String name) {
    try {
      leases.remove(name);
    } catch (IOException e) {
      // Cleanup removes such files.
    }
  }
}
