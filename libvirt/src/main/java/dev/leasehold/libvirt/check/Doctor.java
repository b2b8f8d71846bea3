// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.cluster.ClusterCheck;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Findings;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Topic;
import java.util.List;

/** Runs all checks of {@code leasehold check}, in the order in which problems are best fixed. */
public final class Doctor {
  private Doctor() {}

  /**
   * Runs all checks and returns their findings.
   *
   * @param directory the lease directory, absolute
   */
  public static List<CheckResult> examine(
      HostEnvironment host, ConfigFiles files, String directory) {
    LeaseholdConfig config = files.config();
    Findings found = new Findings();
    found.ok(Topic.CONFIGURATION, "the configuration can be read");
    files
        .remarks()
        .forEach(remark -> found.warning(Topic.CONFIGURATION, remark, "correct that line"));
    if (!config.autoDiskLeases()) {
      found.unsafe(
          Topic.CONFIGURATION,
          "auto_disk_leases = 0: disks have no leases, only what a guest's XML names",
          "set auto_disk_leases = 1, unless every guest has <lease> elements");
    }
    new ClusterCheck(host.system(), config, host.hostName(), host.hostId())
        .examine(new StoreAddress(directory))
        .forEach(found::add);
    LocalDirectoriesCheck.of(host, config, directory).forEach(found::add);
    ReplicationCheck.ofAllGuests().forEach(found::add);
    RbdCheck.of(host, config).forEach(found::add);
    found.add(WatchdogCheck.of(host, config));
    new LibvirtCheck(host, config, found).check();
    return found.all();
  }

  /**
   * Checks for anything that would keep libvirt's lockd driver from asking for the leases of disks.
   */
  public static List<Problem> lockdDriver(HostEnvironment host, LeaseholdConfig config) {
    Findings found = new Findings();
    new LibvirtCheck(host, config, found).lockdDriver();
    return found.problems();
  }

  /** Whether a configuration file of libvirt was changed after libvirt was started. */
  public static boolean isLibvirtOutdated(HostEnvironment host) {
    return !LibvirtCheck.outdated(host).isEmpty();
  }
}
