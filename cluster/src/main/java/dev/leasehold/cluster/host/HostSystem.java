// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.host;

import dev.leasehold.cluster.state.Records;
import dev.leasehold.lease.Clock;
import dev.leasehold.linux.ConfiguredMounts;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.time.Duration;
import java.time.ZoneId;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.UUID;

/**
 * Everything that the cluster needs of this host beside the engine.
 *
 * <p>Thread-safe. A method that takes a path blocks for as long as the storage of that path hangs,
 * so a daemon calls it within {@link #calls}.
 */
public interface HostSystem {

  /** Returns the access to files and devices, whose I/O has deadlines. */
  Storage storage();

  /** The clocks. */
  Clock clock();

  /** The time zone in which people on this host read times. */
  ZoneId zone();

  /** A new random identity. */
  UUID randomId();

  /**
   * Creates a runner for calls that may hang, each with this time limit.
   *
   * @param max how many calls may be under way at once; further calls wait
   */
  BoundedCalls calls(Duration limit, int max);

  /**
   * Records on this host's own disk, which outlive a reboot.
   *
   * @param topic the name of their directory
   */
  Records memory(String topic);

  /** The records in a directory on shared storage. */
  Records records(String directory);

  /** The type of the file that a path leads to. */
  enum FileType {
    /** The path does not exist, or this user may not see it. */
    MISSING,
    DIRECTORY,
    BLOCK_DEVICE,
    /** A regular file, or anything else. */
    FILE
  }

  /** Returns the type of the file at a path, following symbolic links. */
  FileType typeOf(String path);

  /**
   * Whether a file exists. {@link #typeOf} also calls a file missing if its storage fails.
   *
   * @throws IOException if the storage does not tell
   */
  boolean exists(String path) throws IOException;

  /** The size of a file or device in bytes. */
  long sizeOf(String path) throws IOException;

  /** Whether two paths below {@code /dev} lead to one block device. Waits for no storage. */
  boolean isSameDevice(String one, String other);

  /** The type of the file system of a path, such as {@code nfs4}. */
  Optional<String> fileSystemType(String path);

  /** The inode number of a file, which is the same on all hosts and differs for a copy. */
  Optional<String> inodeOf(String file);

  /** The id of a device, which is the same on all hosts and differs for a snapshot. */
  Optional<String> deviceIdOf(String device);

  /** The mount that this host's configuration has above a path, if it is not mounted. */
  Optional<ConfiguredMounts.Missing> missingMount(String path);

  /** The share of a directory, which need not exist yet; empty if no other host seems to see it. */
  Optional<Share> shareAround(String directory) throws IOException;

  /**
   * The smallest transfer, in bytes, that new files in a directory take.
   *
   * @throws IOException if no file can be created there
   */
  int ioUnitIn(String directory) throws IOException, StorageException;

  /**
   * Gives a regular file to a user and a group, and lets that group write to it.
   *
   * @param uid the new owner; empty to keep the owner
   * @param gid the new group; empty to keep the group and its rights
   */
  void changeOwner(String file, OptionalInt uid, OptionalInt gid)
      throws IOException, StorageException;

  /** The addresses of the network cards by which this machine can be told from a clone of it. */
  Set<String> networkCards();

  /**
   * Starts a process that does nothing, and ends when it is closed or this program ends. The daemon
   * holds a lease in the name of such a process, because a holder is killed if its lease is lost.
   */
  Placeholder startPlaceholder() throws IOException;

  /**
   * A process of {@link #startPlaceholder}.
   *
   * @param end kills the process
   */
  record Placeholder(int pid, Runnable end) {}
}
