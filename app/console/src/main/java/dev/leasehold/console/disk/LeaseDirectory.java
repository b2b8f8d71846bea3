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
 * @param origin why it is this one
 * @param lockspace its name: an additional store has one of its own
 */
public record LeaseDirectory(String path, Origin origin, String lockspace) {
  /** Why a command uses a directory. */
  public enum Origin {
    /** The command line names it. */
    NAMED,
    /** None is named: this user's own on this machine. */
    DEFAULT,
    /** None is named, and this host's daemon is configured to use it. */
    DAEMON
  }

  /** Name of the lockspace and of its file, as libvirt's plugin has it. */
  public static final String LOCKSPACE = LeaseholdConfig.LOCKSPACE;

  private static final int SET_GROUP_ID = 02000;
  private static final int GROUP_WRITES = 0020;
  private static final int OWNER = 0600;
  private static final int GROUP = 0060;

  /** The primary store of a cluster. */
  public LeaseDirectory(String path, Origin origin) {
    this(path, origin, LOCKSPACE);
  }

  /** One that is named, or the user's own. */
  public LeaseDirectory(String path, boolean isDefault) {
    this(path, isDefault ? Origin.DEFAULT : Origin.NAMED);
  }

  /** Whether it is this user's own on this machine, which is used when none is named. */
  public boolean isDefault() {
    return origin == Origin.DEFAULT;
  }

  /** Another store of the same cluster. */
  public LeaseDirectory at(StoreAddress store) {
    return new LeaseDirectory(store.path(), origin, store.lockspace());
  }

  /** The address of the store. */
  public StoreAddress address() {
    return new StoreAddress(path, lockspace);
  }

  /** The store, as this host reaches it. Looks at nothing. */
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
   * The permission bits of files that are made in it. If the directory's group may write there, and
   * new files are that group's, its members use the leases together: this user need not be the only
   * one to keep off a disk.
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

  /** The path, safe to show. */
  public String shown() {
    return Printable.line(path);
  }
}
