// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.args.Arguments;
import dev.leasehold.console.args.UsageException;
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

/**
 * What a run is to do.
 *
 * @param directory where the leases are
 * @param disks all of them, those without a lease too
 * @param command the command and its arguments
 * @param hostId the host id to take; empty for one that is free
 * @param ioTimeout N in seconds
 * @param watchdogFire W in seconds, that of the hosts that share the directory
 * @param grace seconds from the loss of the leases, or SIGTERM, to SIGKILL
 * @param maxHosts how many host ids a new lease has room for, at least; empty for as usual
 * @param watchdog whether wdmd may reset this host
 * @param patience how long to wait for a lease that somebody else holds; zero for not at all
 * @param quiet say nothing but errors
 * @param ownEngine join the lockspace also if this host's daemon has
 */
record RunOptions(
    LeaseDirectory directory,
    List<Disk> disks,
    List<String> command,
    OptionalLong hostId,
    int ioTimeout,
    int watchdogFire,
    int grace,
    OptionalLong maxHosts,
    boolean watchdog,
    Duration patience,
    boolean quiet,
    boolean ownEngine) {

  /** sanlock's grace period. */
  private static final int DEFAULT_GRACE = 40;

  /** SIGKILL must have done its work before another host may take the lease: seconds before W. */
  private static final int KILL_TIME = 10;

  private static final int IO_TIMEOUT = 10;
  private static final int MOST_HOSTS = 2000;
  private static final int LONGEST_IO_TIMEOUT = 255;
  private static final long LONGEST_WAIT = 10L * 365 * 24 * 3600;

  /** Reads the options; disks, directory and W are given. */
  static RunOptions of(
      Arguments arguments, LeaseDirectory directory, List<Disk> disks, int watchdogFire)
      throws UsageException {
    int longestGrace = Math.max(0, watchdogFire - KILL_TIME);
    Duration wait = Duration.ofSeconds(arguments.seconds("wait", 0, LONGEST_WAIT).orElse(0));
    int usualGrace = Math.min(DEFAULT_GRACE, longestGrace);
    return new RunOptions(
        directory,
        List.copyOf(disks),
        arguments.rest(),
        hostId(arguments),
        (int) arguments.seconds("io-timeout", 1, LONGEST_IO_TIMEOUT).orElse(IO_TIMEOUT),
        watchdogFire,
        (int) arguments.seconds("grace", 0, longestGrace).orElse(usualGrace),
        arguments.number("max-hosts", 1, MOST_HOSTS, "hosts"),
        !arguments.flag("no-watchdog"),
        wait,
        arguments.flag("quiet"),
        saysHowToJoin(arguments));
  }

  /** What only a join has a use for is not asked for in vain. */
  private static boolean saysHowToJoin(Arguments arguments) {
    return arguments.flag("own-engine")
        || arguments.flag("no-watchdog")
        || arguments.value("io-timeout").isPresent()
        || arguments.value("host-id").filter(id -> !id.equals("auto")).isPresent();
  }

  private static OptionalLong hostId(Arguments arguments) throws UsageException {
    if (arguments.value("host-id").filter("auto"::equals).isPresent()) {
      return OptionalLong.empty();
    }
    try {
      return arguments.number("host-id", 1, MOST_HOSTS, "a host id");
    } catch (UsageException e) {
      throw new UsageException(e.words() + ", or auto");
    }
  }

  /** The disks that a lease is taken for. */
  List<Disk> leasedDisks() {
    return disks.stream().filter(disk -> disk.mode() != DiskMode.READ_ONLY).toList();
  }

  /** Their paths. */
  List<String> leasedPaths() {
    return leasedDisks().stream().map(Disk::path).toList();
  }

  /** Where the lease of a disk is. */
  String leasePath(Disk disk) {
    return directory.leasePath(disk.leaseName());
  }

  /** What an engine is asked for a disk. */
  LeaseRequest request(Disk disk) {
    ResourceId id = ResourceId.of(LeaseDirectory.LOCKSPACE, disk.leaseName());
    HoldMode mode = disk.mode() == DiskMode.SHARED ? HoldMode.SHARED : HoldMode.EXCLUSIVE;
    return LeaseRequest.of(ResourceLocation.of(id, DiskLocation.of(leasePath(disk))), mode)
        .creating(creation())
        .forDisk(disk.path());
  }

  /** How a lease is made that does not exist yet. */
  CreatePolicy creation() {
    CreatePolicy policy =
        CreatePolicy.DEFAULT.owned(
            directory.permissions(), OptionalInt.empty(), OptionalInt.empty());
    int hosts = (int) maxHosts.orElse(Joiner.ROOM);
    return maxHosts.isPresent()
        ? policy.withMinHosts(hosts).withMaxHosts(hosts)
        : policy.withMinHosts(hosts);
  }

  /**
   * The other half of the watchdog's time is for what was written: storage that does not answer has
   * to be cut off before the reset.
   *
   * @param byDaemon that kills this process at half of the time, which is to have finished by then
   */
  int graceWhenLost(boolean byDaemon) {
    return Math.min(grace, watchdogFire / (byDaemon ? 4 : 2));
  }

  /** The command as it was typed, more or less. */
  String commandLine() {
    return String.join(" ", command);
  }
}
