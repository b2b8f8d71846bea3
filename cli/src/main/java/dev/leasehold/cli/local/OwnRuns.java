// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.run.local.LocalRuns;
import dev.leasehold.run.local.RunRecord;
import java.util.List;
import java.util.Optional;

/**
 * This user's {@code leasehold run} processes, which no daemon reports. Their records remain after
 * they have ended.
 */
public record OwnRuns(List<RunRecord> records) {
  /** Reads the records that can belong to the hosts of a directory. */
  public static OwnRuns in(LeaseDirectory directory) throws Failure {
    return new OwnRuns(directory.isDefault() ? List.of() : LocalRuns.HERE.own());
  }

  /** Finds the run of this boot whose delta lease has this owner name. */
  public Optional<RunRecord> named(String ownerName) {
    return records.stream()
        .filter(run -> run.owner().equals(ownerName))
        .filter(run -> run.origin().bootId().equals(HostPorts.processes().bootId()))
        .findFirst();
  }

  /** Adds the path of its disk to a lease whose notes do not name that disk, if a run knows it. */
  public LeaseLine withDisk(LeaseLine lease) {
    return lease.disk().isPresent()
        ? lease
        : records.stream()
            .flatMap(run -> run.disks().stream())
            .filter(disk -> disk.leaseName().equals(lease.name()))
            .findFirst()
            .map(disk -> lease.withDisk(disk.path()))
            .orElse(lease);
  }
}
