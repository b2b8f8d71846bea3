// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.console.Failure;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskMode;
import dev.leasehold.linux.HostName;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.run.local.LocalRuns;
import dev.leasehold.run.local.RunRecord;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/** Describes the disks that {@code leasehold run} protects without a lease directory. */
public final class LocalLeaseLines {
  private LocalLeaseLines() {}

  /**
   * The disks of the {@code leasehold run} processes that use no lease directory, presented as
   * leases.
   */
  public static List<LeaseLine> ofRuns() throws Failure {
    Map<String, List<HolderLine>> holders = new TreeMap<>();
    for (RunRecord run : LocalRuns.HERE.all()) {
      for (Disk disk : run.isLocal() ? run.disks() : List.<Disk>of()) {
        holders.computeIfAbsent(disk.path(), _ -> new ArrayList<>()).add(holder(run, disk));
      }
    }
    List<LeaseLine> leases = new ArrayList<>();
    holders.forEach((path, its) -> leases.add(lease(Disk.leaseName(path), Optional.of(path), its)));
    return leases;
  }

  private static LeaseLine lease(String name, Optional<String> disk, List<HolderLine> holders) {
    List<HolderNote> guests =
        holders.stream().flatMap(it -> it.note().stream()).filter(HolderNote::guest).toList();
    return new LeaseLine(name, disk, guests, holders, false, Optional.empty());
  }

  private static HolderLine holder(RunRecord run, Disk disk) {
    boolean shared = disk.mode() == DiskMode.SHARED;
    HolderNote note =
        new HolderNote(
            shared,
            false,
            1, // a note must have a host id
            0,
            0,
            run.since(),
            run.supervisor().pid(),
            run.supervisor().startTicks(),
            run.commandLine(),
            Optional.empty(),
            HostName.current(),
            disk.path());
    return new HolderLine(0, 0, shared, 0, Optional.of(note));
  }
}
