// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.HugePages;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.ha.record.Verdicts.StartVerdict;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.HostNeeds;
import dev.leasehold.linux.Mounts;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;

/** Finds what only a guest's own host can say about the failover of that guest. */
public final class OwnGuestCheck {
  private OwnGuestCheck() {}

  /**
   * Returns this host's verdict on one of its guests. Does not touch the disks.
   *
   * @param files the paths of the guest's disks, without symbolic links as far as those are known
   */
  public static StartVerdict of(
      GuestStore.RecordWithArchive kept, List<String> files, Mounts mounts, HostInventory host)
      throws IOException {
    byte[] xml = kept.archive().xml(GuestArchive.RUNNING).orElse(new byte[0]);
    long memoryKiB = GuestFiles.parse(xml).map(Domain::memoryKiB).orElse(0L);
    Optional<HugePages> pages =
        HostNeeds.parse(new String(xml, StandardCharsets.UTF_8))
            .flatMap(HostNeeds::hugePageKiB)
            .map(size -> size == 0 ? host.defaultHugePageKiB() : size)
            .filter(size -> size > 0)
            .map(size -> new HugePages(size, Math.ceilDiv(memoryKiB, size)));
    GuestRecord record = kept.record();
    Optional<FailoverObstacle> locks = survivingLocks(record, files, mounts);
    return new StartVerdict(
        Verdicts.fingerprintOf(record), locks, pages, false, Optional.empty(), false);
  }

  /**
   * Returns an obstacle if QEMU's locks on the guest's images would outlast the death of this host.
   * An NFS 4 server drops the locks of a dead client after its lease time, which only delays a
   * failover. An NFS 3 server keeps them until that client has booted again.
   */
  private static Optional<FailoverObstacle> survivingLocks(
      GuestRecord record, List<String> files, Mounts mounts) {
    return files.stream()
        .flatMap(file -> mounts.above(file).stream())
        .filter(mount -> mount.type().equals("nfs") && mount.locksAtServer())
        .findFirst()
        .map(mount ->
            new FailoverObstacle(
                "the NFS 3 server of %s would keep QEMU's file locks until %s has booted again"
                    .formatted(mount.point(), record.run().host()),
                "mount it with NFS 4, or with the option nolock; the leases protect the"
                    + " disks"));
  }
}
