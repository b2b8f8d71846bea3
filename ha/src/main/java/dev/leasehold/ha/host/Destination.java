// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.libvirt.domain.SnapshotList;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * Prepares the libvirt of a guest's next host, for a failover, a drain and {@code leasehold
 * migrate} alike. Blocks while that libvirt does.
 */
public record Destination(Libvirt libvirt) {
  private static final String NO_CHECKPOINTS = "its checkpoints have not moved: ";

  /** Activates the logical volumes of a guest on this host. */
  public static void activateVolumes(GuestRecord guest) throws IOException {
    LogicalVolumes.HOST.activate(guest.guest().identities());
  }

  /**
   * Refreshes the pools in which libvirt does not know a volume of this definition, because another
   * host has made it.
   */
  public void refreshPools(String xml) throws LibvirtException {
    List<String> volumes =
        DomainXml.parse(xml.getBytes(StandardCharsets.UTF_8))
            .map(DomainXml::volumes)
            .orElse(List.of());
    for (String volume : volumes) {
      int slash = volume.indexOf('/');
      try {
        libvirt.findVolume(volume.substring(0, slash), volume.substring(slash + 1));
      } catch (LibvirtException e) {
        requireAnswer(e); // After a refusal, the start says what is wrong.
      }
    }
  }

  private static void requireAnswer(LibvirtException e) throws LibvirtException {
    if (!e.isRefusal()) {
      throw e;
    }
  }

  /** Like {@link #listCheckpoints}, with the checkpoints that another libvirt has. */
  public Optional<String> copyCheckpoints(UUID guest, Libvirt from) {
    try {
      return listCheckpoints(guest, from.checkpoints(guest));
    } catch (LibvirtException e) {
      return Optional.of(NO_CHECKPOINTS + e.message());
    }
  }

  /**
   * Gives libvirt the checkpoints of a guest, and returns a clause about a failure. Their bitmaps
   * lie in the guest's images.
   */
  public Optional<String> listCheckpoints(UUID guest, List<String> checkpoints) {
    try {
      for (String xml : checkpoints) {
        libvirt.redefineCheckpoint(guest, xml);
      }
      return Optional.empty();
    } catch (LibvirtException e) {
      return Optional.of(NO_CHECKPOINTS + e.message());
    }
  }

  /**
   * Gives libvirt the list of a guest's snapshots. A snapshot that libvirt refuses does not keep
   * the guest down.
   *
   * @return a warning with the first refusal; the children of a refused snapshot are refused too
   */
  public Optional<String> listSnapshots(GuestStore.RecordWithArchive kept) throws IOException {
    return listSnapshots(kept.record(), kept.archive().snapshots());
  }

  Optional<String> listSnapshots(GuestRecord guest, SnapshotList list) throws LibvirtException {
    List<String> causes = new ArrayList<>();
    for (SnapshotList.Snapshot snapshot : list.snapshots()) {
      try {
        libvirt.redefineSnapshot(
            guest.uuid(), DomainXml.withoutImpliedParts(snapshot.xml()), snapshot.isCurrent());
      } catch (LibvirtException e) {
        requireAnswer(e);
        causes.add(e.message());
      }
    }
    return causes.stream()
        .findFirst()
        .map(cause ->
            "libvirt on this host does not list %d of the snapshots of guest %s, whose data is unchanged: %s"
                .formatted(causes.size(), guest.guest().name(), cause));
  }
}
