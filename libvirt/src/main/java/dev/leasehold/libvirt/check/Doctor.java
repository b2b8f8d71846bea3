// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.libvirt.check.Finding.Topic;
import dev.leasehold.libvirt.conf.ConfigFiles;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.disklease.LeaseDevices;
import java.util.List;

/** Looks at everything, in the order in which it is best put right. */
public final class Doctor {
  private Doctor() {}

  /**
   * All findings.
   *
   * @param directory the lease directory, absolute
   */
  public static List<Finding> examine(Surroundings host, ConfigFiles files, String directory) {
    LeaseholdConfig config = files.config();
    Findings found = new Findings();
    found.ok(Topic.CONFIGURATION, "the configuration can be read");
    files.remarks().forEach(remark -> found.warning(Topic.CONFIGURATION, remark, "tidy it up"));
    if (!config.autoDiskLeases()) {
      found.unsafe(
          Topic.CONFIGURATION,
          "auto_disk_leases = 0: disks have no leases, only what a guest's XML names",
          "set auto_disk_leases = 1, unless every guest has <lease> elements");
    }
    if (new DirectoryCheck(host, config, directory, found).look()) {
      new LockspaceCheck(host, config, directory, found).look();
      if (!LeaseDevices.is(directory)) {
        found.add(LeasesCheck.of(directory));
      }
    }
    found.add(WatchdogCheck.of(host, config));
    new LibvirtCheck(host, config, found).look();
    return found.all();
  }

  /** The part of {@link #examine} that is about the directory and its storage. */
  public static List<Finding> directory(
      Surroundings host, LeaseholdConfig config, String directory) {
    Findings found = new Findings();
    new DirectoryCheck(host, config, directory, found).look();
    return found.all();
  }

  /** What would keep libvirt from asking for the leases of disks through its lockd driver. */
  public static List<Finding> lockdDriver(Surroundings host, LeaseholdConfig config) {
    Findings found = new Findings();
    new LibvirtCheck(host, config, found).lockdDriver();
    return found.all();
  }

  /** Whether a file that libvirt reads at its start was changed since. */
  public static boolean isLibvirtOutdated(Surroundings host) {
    return !LibvirtCheck.outdated(host).isEmpty();
  }
}
