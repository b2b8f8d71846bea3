// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import java.time.Duration;
import java.util.Optional;

/**
 * Finds the status file of a process that libvirt is about to make a QEMU. The process writes its
 * own pid file before it calls us, but libvirt may write the status file a moment later
 * (docs/spec/libvirt-lockd.md 7.4).
 */
final class FirstStatus {
  /**
   * How long to wait for the file. It usually takes milliseconds, but a start that gives up too
   * early is unprotected.
   */
  private static final Duration TIMEOUT = Duration.ofSeconds(20);

  private static final Duration PAUSE = Duration.ofMillis(1);

  private FirstStatus() {}

  /**
   * Blocks until libvirt has written the status file of a guest's new process.
   *
   * @return empty if the file has an unknown shape or does not come; at once if the file is missing
   *     and the process is not one of libvirt's
   */
  static Optional<DomainStatus> await(DiskLeases.World world, String guest, int pid, Log log) {
    long end = world.clock().bootNanos() + TIMEOUT.toNanos();
    while (LibvirtFiles.written(world.guests(), guest).isEmpty()
        && LibvirtFiles.hasPid(world.guests(), guest, pid)) {
      if (world.clock().bootNanos() > end) {
        log.warn(
            ("guest %s is started before it has its leases, because libvirt has not written its"
                    + " status file into %s within %d s; please report your version of libvirt")
                .formatted(guest, world.guests(), TIMEOUT.toSeconds()));
        break;
      }
      world.tasks().sleep(PAUSE);
    }
    return DomainStatus.read(world.guests(), guest);
  }
}
