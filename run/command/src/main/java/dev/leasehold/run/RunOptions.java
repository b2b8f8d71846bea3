// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskMode;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import java.time.Duration;
import java.util.List;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.stream.Stream;

/**
 * The options of {@code leasehold run}.
 *
 * @param directory where the leases are
 * @param disks all disks, including those that need no lease
 * @param named the named leases
 * @param command the command and its arguments
 * @param hostId the host id to take; empty for one that is free
 * @param ioTimeout the io timeout (N) in seconds
 * @param watchdogFire the watchdog timeout (W) in seconds that the run obeys
 * @param grace seconds from the loss of the leases, or SIGTERM, to SIGKILL
 * @param maxHosts how many host ids a new lease has room for, at least; empty for the default
 * @param watchdog whether wdmd may reset this host
 * @param maxWait how long to wait for a lease that is in use; zero to give up at once
 * @param quiet whether to print only errors
 * @param joinOptions the given options that have an effect only if the run joins the lockspace
 *     itself
 */
record RunOptions(
    LeaseDirectory directory,
    List<Disk> disks,
    List<Disk> named,
    List<String> command,
    OptionalLong hostId,
    int ioTimeout,
    int watchdogFire,
    int grace,
    OptionalLong maxHosts,
    boolean watchdog,
    Duration maxWait,
    boolean quiet,
    List<String> joinOptions) {

  /** The default grace period in seconds, which is the same as sanlock's. */
  static final int DEFAULT_GRACE = 40;

  /**
   * Returns the options of a program that holds leases for itself.
   *
   * @param program the name by which other holders are told of the program
   */
  static RunOptions ofProgram(
      LeaseDirectory directory, String program, int ioTimeout, int watchdogFire) {
    return new RunOptions(
        directory,
        List.of(),
        List.of(),
        List.of(program),
        OptionalLong.empty(),
        ioTimeout,
        watchdogFire,
        DEFAULT_GRACE,
        OptionalLong.empty(),
        /* watchdog= */ false,
        Duration.ZERO,
        /* quiet= */ true,
        List.of());
  }

  /**
   * Whether the run must not join by itself. Only a daemon can add leases to a device, and only the
   * daemon can tell the host's store from an empty mount point or a stale copy.
   */
  boolean needsDaemon() {
    return directory.origin() == LeaseDirectory.Origin.DAEMON || isOnDevice();
  }

  /** Whether the leases are on a lease device, and not in a directory. */
  boolean isOnDevice() {
    return !directory.store().supports(LeaseStore.Use.WITHOUT_DAEMON);
  }

  /** The disks that a lease is taken for. */
  List<Disk> leasedDisks() {
    return disks.stream().filter(disk -> disk.mode() != DiskMode.READ_ONLY).toList();
  }

  /** All leases of the run: those of its disks, and the named ones. */
  List<Disk> leases() {
    return Stream.concat(leasedDisks().stream().flatMap(Disk::perLease), named.stream()).toList();
  }

  /**
   * The paths on which pending writes must have ended before the leases are released. What a named
   * lease protects is unknown, so its lease file stands in for it. That keeps the list from being
   * empty, in which case the writes of the command's processes would not be tracked at all.
   */
  List<String> leasedPaths() {
    return leases().stream()
        .map(disk -> disk.isNamed() ? leasePath(disk) : disk.path())
        .distinct()
        .toList();
  }

  /** Where the lease of a disk is. */
  String leasePath(Disk disk) {
    return directory.leasePath(disk.leaseName());
  }

  /** The request to an engine for the lease of a disk. */
  LeaseRequest request(Disk disk) {
    ResourceId id = ResourceId.of(LeaseDirectory.LOCKSPACE, disk.leaseName());
    HoldMode mode = disk.mode() == DiskMode.SHARED ? HoldMode.SHARED : HoldMode.EXCLUSIVE;
    LeaseRequest request =
        LeaseRequest.of(ResourceLocation.of(id, DiskLocation.of(leasePath(disk))), mode)
            .creating(creation());
    return disk.isNamed() ? request : request.forDisk(disk.path());
  }

  /** Returns the policy for creating a lease that does not exist yet. */
  CreatePolicy creation() {
    CreatePolicy policy =
        CreatePolicy.DEFAULT.owned(
            directory.permissions(), OptionalInt.empty(), OptionalInt.empty());
    int hosts = (int) maxHosts.orElse(Joiner.HOST_CAPACITY);
    return maxHosts.isPresent()
        ? policy.withMinHosts(hosts).withMaxHosts(hosts)
        : policy.withMinHosts(hosts);
  }

  /**
   * The grace period in seconds after a loss of the leases. It is at most half of the watchdog
   * timeout, because the other half is needed for pending writes to end before the reset.
   *
   * @param byDaemon whether the daemon holds the leases; it kills this process after half of the
   *     timeout at the latest, so the grace period is then at most a quarter. A daemon with a
   *     timeout below 30 s kills at once, unless it has a {@code grace_period}
   */
  int graceWhenLost(boolean byDaemon) {
    return Math.min(grace, watchdogFire / (byDaemon ? 4 : 2));
  }

  /**
   * The program of the command. Its arguments may contain secrets, so they never leave this host.
   */
  String program() {
    return command.isEmpty() ? "" : command.getFirst();
  }

  /** The words of the command, joined by spaces and without quoting. */
  String commandLine() {
    return String.join(" ", command);
  }
}
