// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.naming.StorageLayers;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * Finds the disks of this host's guests that are on DRBD that can split. A lease does not help such
 * a disk: after a split, the guest's next host would start it on an outdated copy. The methods
 * block for as long as the storage of the disks does.
 */
public final class ReplicationCheck {
  private ReplicationCheck() {}

  /** Checks the guests that are defined or running. */
  public static List<Problem> ofAllGuests() {
    return of(List.of(ConfigFiles.LIBVIRT.resolve("qemu"), ConfigFiles.RUNNING_GUESTS));
  }

  /** Checks the guests that are running. */
  public static List<Problem> ofRunningGuests() {
    return of(List.of(ConfigFiles.RUNNING_GUESTS));
  }

  private static List<Problem> of(List<Path> directories) {
    StorageLayers layers = new StorageLayers();
    if (!layers.hasDrbd()) {
      return List.of();
    }
    List<Problem> found = new ArrayList<>();
    for (Path directory : directories) {
      for (String guest : LibvirtFiles.names(directory)) {
        for (DomainDisk disk :
            Domain.read(directory, guest).map(Domain::writableDisks).orElse(List.of())) {
          Stream.concat(Stream.of(disk.path()), disk.dataFiles().stream())
              .forEach(path -> found.addAll(layers.ofDisk(guest, path)));
        }
      }
    }
    return found.stream().distinct().toList();
  }
}
