// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.libvirt.ImageHeader;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The backing files and data files that one QEMU process finds by itself, in the headers of the
 * images in its extra arguments. No status file lists them. Each gets a shared lease, so that no
 * other guest has it as a writable disk.
 *
 * <p>The headers are read once, because QEMU does the same, and because a migration must not wait
 * for them at its switch-over. Not thread-safe.
 */
final class HeaderFiles {
  private final GuestServices services;
  private final Map<String, List<String>> filesBelow = new HashMap<>();

  HeaderFiles(GuestServices services) {
    this.services = services;
  }

  /**
   * Adds the files to what a status file lists. The first call blocks on their storage.
   *
   * @throws LeaseFailure if that storage does not answer
   */
  void addTo(Map<Wanted.Key, Wanted> listed, DomainStatus status) throws LeaseFailure {
    if (!services.config().autoDiskLeases()) {
      return;
    }
    for (Domain.OpenChain chain : status.domain().openChains()) {
      String image = chain.lastImage();
      if (!filesBelow.containsKey(image)) {
        filesBelow.put(image, services.files().get("disk " + image, () -> read(image)));
      }
      Wanted.Disk disk = new Wanted.Disk(chain.disk().path(), chain.disk().shared());
      filesBelow
          .getOrDefault(image, List.of())
          .forEach(file -> Planner.add(listed, new Wanted.Backing(file, disk)));
    }
  }

  private static List<String> read(String image) throws LeaseFailure {
    try {
      return ImageHeader.filesBelow(ImageHeader.chain(image))
          .map(it -> NetworkDisks.ofTyped(it.name()))
          .filter(name -> name.startsWith("/") || NetworkDisks.is(name))
          .toList();
    } catch (IOException e) {
      throw new LeaseFailure(
          LeaseFailure.Kind.HANGS,
          "the backing files of disk %s cannot be found: %s; check its storage"
              .formatted(image, Reason.of(e)));
    }
  }
}
