// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.disk;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * A directory with a lockspace and a lease for every disk in it.
 *
 * @param path absolute
 * @param origin why the command uses this directory
 */
public record LeaseDirectory(String path, Origin origin) {
  /** Why a command uses a directory. */
  public enum Origin {
    /** The command line names the directory. */
    NAMED,
    /** No directory is named, so only the {@code leasehold run} processes of this machine count. */
    DEFAULT,
    /** No directory is named, and this host's daemon is configured to use this one. */
    DAEMON
  }

  /** Name of the lockspace and of its file, as libvirt's plugin has it. */
  public static final String LOCKSPACE = LeaseholdConfig.LOCKSPACE;

  private static final int SET_GROUP_ID = 02000;
  private static final int GROUP_WRITES = 0020;
  private static final int OWNER = 0600;
  private static final int GROUP = 0060;

  /** Creates a directory whose origin is {@link Origin#DEFAULT} or {@link Origin#NAMED}. */
  public LeaseDirectory(String path, boolean isDefault) {
    this(path, isDefault ? Origin.DEFAULT : Origin.NAMED);
  }

  /** Returns the directory at a path that this host's daemon is configured to use. */
  public static LeaseDirectory ofDaemon(String path) {
    return new LeaseDirectory(path, Origin.DAEMON);
  }

  /** Whether this is the placeholder that is used when no lease directory is named. */
  public boolean isDefault() {
    return origin == Origin.DEFAULT;
  }

  /** The address of the store. */
  public StoreAddress address() {
    return new StoreAddress(path);
  }

  /** Returns the store as this host reaches it, without accessing the storage. */
  public LeaseStore store() {
    return LeaseStore.at(HostPorts.system(), address());
  }

  /** Where the lockspace is. */
  public String lockspacePath() {
    return address().lockspacePath();
  }

  /** Where the lease of that name is. */
  public String leasePath(String leaseName) {
    return address().leasePath(leaseName);
  }

  /**
   * Returns the permission bits for new files in the directory. They include the group if the
   * directory's group may write there and owns new files, so that its members can share the leases.
   */
  public int permissions() {
    try {
      Path directory = Path.of(path);
      int mode = (int) Files.getAttribute(directory, "unix:mode");
      boolean groups =
          (mode & SET_GROUP_ID) != 0
              || Files.getAttribute(directory, "unix:gid")
                  .equals(Files.getAttribute(Path.of("/proc/self"), "unix:gid"));
      return groups && (mode & GROUP_WRITES) != 0 ? OWNER | GROUP : OWNER;
    } catch (IOException e) {
      return OWNER;
    }
  }

  /** Returns the path with control characters escaped, for messages. */
  public String displayPath() {
    return Printable.line(path);
  }
}
