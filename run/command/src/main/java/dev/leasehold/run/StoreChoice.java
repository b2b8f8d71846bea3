// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.cluster.OneStorePerShare;
import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.TimedFileAccess;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskMode;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.disk.OwnDirectory;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.report.hostdaemon.DaemonReader;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * Keeps the disks of a run in the lease store of this host's daemon, where the guests of all hosts
 * have their leases. A lease in any other place does not keep those guests off a disk.
 */
final class StoreChoice {
  private StoreChoice() {}

  /**
   * Returns the directory for a run that names none. That is the host's store, if it has one. Only
   * disks that no other host reaches fall back to a lock on this machine while the daemon cannot
   * serve the run.
   */
  static LeaseDirectory byDefault(List<Disk> disks, OtherWriters guests) throws Failure {
    if (disks.stream().allMatch(disk -> disk.mode() == DiskMode.READ_ONLY)) {
      return LeaseDirectories.none();
    }
    DaemonAnswer daemon = askDaemon();
    Optional<LeaseDirectory> store =
        mayBeShared(disks)
            ? storeOfHost(daemon)
            : joinedSpace(daemon).filter(StoreChoice::isUsable).map(StoreChoice::directoryOf);
    return store.isEmpty() || isEmulator(guests) ? LeaseDirectories.none() : store.get();
  }

  /**
   * Fails if a run would start a second store for disks that the guests of a cluster may use. Its
   * directory is then probably mistyped, or is meant for named leases. Those and local disks may
   * have any directory.
   *
   * @param isNew whether the directory has no lockspace yet
   */
  static void requireNoOtherStore(LeaseDirectory directory, boolean isNew, List<Disk> disks)
      throws Failure {
    if (!mayBeShared(disks) || !(isNew || hasOnlyNamedLeases(directory))) {
      return;
    }
    Optional<String> other = storeOfHost(askDaemon()).map(LeaseDirectory::path);
    try {
      if (other.isEmpty() || isSameDirectory(other.get(), directory.path())) {
        other = new OneStorePerShare(HostPorts.system(), directory.store()).otherStoreOfDaemons();
      }
    } catch (LeaseFailure e) {
      throw new Failure(ExitCode.IO_ERROR, Printable.line(e.message()), e);
    }
    if (other.isPresent()) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          ("%s has no leases of disks yet, and the guests have their leases in %s, so a lease in"
                  + " another directory would not keep them off the disks; nothing was started\n"
                  + "Give that store as --lease-dir. Only if no guest uses these disks, add %s.")
              .formatted(
                  directory.displayPath(), Printable.line(other.get()), OneStorePerShare.OPTION));
    }
  }

  /** A directory that does not answer counts as a store, since the join then reports that fault. */
  private static boolean hasOnlyNamedLeases(LeaseDirectory directory) {
    return TimedFileAccess.call(
        () -> {
          String[] names = new File(directory.path()).list();
          return names != null
              && OneStorePerShare.hasOnlyNamedLeases(directory.store(), List.of(names));
        },
        false);
  }

  /** Whether another host may reach a disk that needs a lease. Touches no shared storage. */
  static boolean mayBeShared(List<Disk> disks) {
    LocalDisks local = LastStart.localDisks();
    return disks.stream()
        .filter(disk -> disk.mode() != DiskMode.READ_ONLY)
        .anyMatch(disk -> local.exposure(disk.path()).isPresent());
  }

  private static boolean isSameDirectory(String one, String other) {
    return Path.of(one).normalize().equals(Path.of(other).normalize());
  }

  private static DaemonAnswer askDaemon() {
    return DaemonReader.ask(LeaseDirectories.none(), System.getenv());
  }

  private static Optional<DaemonSpace> joinedSpace(DaemonAnswer daemon) {
    return daemon.reportIfAnswered().stream()
        .flatMap(report -> report.lockspaces().stream())
        .filter(space -> StoreAddress.isStore(space.name()))
        .findFirst();
  }

  private static LeaseDirectory directoryOf(DaemonSpace space) {
    return LeaseDirectory.ofDaemon(StoreAddress.ofLockspace(space.path()).path());
  }

  /** A run creates its lease files itself, so its user must be able to write to the store. */
  private static boolean isUsable(DaemonSpace space) {
    Path store = Path.of(directoryOf(space).path());
    return space.health() == DaemonSpace.Health.WELL
        && (OwnDirectory.isRoot() || TimedFileAccess.call(() -> Files.isWritable(store), false));
  }

  /** The store that the daemon has joined, or else the one that it is configured to join. */
  private static Optional<LeaseDirectory> storeOfHost(DaemonAnswer daemon) throws Failure {
    Optional<DaemonSpace> joined = joinedSpace(daemon);
    if (joined.isPresent()) {
      return joined.map(StoreChoice::directoryOf);
    }
    ConfigFiles files = readableConfiguration();
    LeaseDirectory store = LeaseDirectory.ofDaemon(files.config().diskLeaseDir());
    // A daemon that cannot be asked may use the default directory, which only root can read.
    boolean exists =
        files.place(Key.DISK_LEASE_DIR).isPresent()
            || daemon instanceof DaemonAnswer.NoAnswer
            || TimedFileAccess.call(() -> Files.exists(Path.of(store.lockspacePath())), true);
    return exists ? Optional.of(store) : Optional.empty();
  }

  /** The file of libvirt's plugin may be readable only by root. */
  private static ConfigFiles readableConfiguration() throws Failure {
    try {
      return Files.isReadable(ConfigFiles.QEMU_SANLOCK)
          ? ConfigFiles.readUsualWithoutOwner()
          : ConfigFiles.of(
              ConfFile.readOrEmpty(ConfigFiles.LEASEHOLD),
              ConfFile.empty(ConfigFiles.QEMU_SANLOCK.toString()));
    } catch (ConfException e) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "this host's lease store is not known: "
              + e.message()
              + "\nFix that, or name the store with --lease-dir.",
          e);
    }
  }

  /** Whether libvirt has started this run as a guest's emulator, which has the guest's leases. */
  private static boolean isEmulator(OtherWriters guests) {
    return guests.find().stream().anyMatch(guest -> guest.pid() == ProcessHandle.current().pid());
  }
}
