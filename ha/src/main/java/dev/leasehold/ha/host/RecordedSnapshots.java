// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.libvirt.domain.SnapshotList;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.UnaryOperator;

/**
 * The snapshots of a guest that get into its record.
 *
 * @param leftOut which snapshots the record lacks and why, each as a clause for people
 */
record RecordedSnapshots(SnapshotList kept, List<String> leftOut) {
  /** The most bytes of a guest's snapshots in its archive. */
  private static final int MAX_BYTES = 1 << 20;

  /**
   * Reads, vets and selects the snapshots in libvirt's directory for one guest.
   *
   * @param vetting is called only if there are snapshots
   */
  static RecordedSnapshots of(Path directory, UnaryOperator<SnapshotList> vetting) {
    List<String> leftOut = new ArrayList<>();
    // The files are counted first, so that a snapshot that is just being taken is not reported.
    int files = 0;
    try {
      files = LibvirtFiles.count(directory);
    } catch (IOException e) {
      leftOut.add(
          "its list of snapshots was left out, because %s cannot be read: %s"
              .formatted(directory, Reason.of(e)));
    }
    int admitted = LibvirtFiles.names(directory).size();
    if (admitted < files) {
      leftOut.add(
          ("%d of its snapshots were left out, because their files in %s do not belong to root or"
               + " are too large (if \"chown -R\" has changed their owner, give them back to root,"
               + " and touch that directory)")
              .formatted(files - admitted, directory));
    }
    SnapshotList listed = SnapshotList.read(directory, GuestArchive.MAX_XML_BYTES);
    SnapshotList vetted = listed.snapshots().isEmpty() ? listed : vetting.apply(listed);
    SnapshotList kept = vetted.newest(MAX_BYTES);
    int surplus = admitted - kept.snapshots().size();
    if (surplus > 0) {
      leftOut.add(
          ("%d of its snapshots were left out, because its record has room only for the newest %d"
                  + " (delete old snapshots)")
              .formatted(surplus, kept.snapshots().size()));
    }
    return new RecordedSnapshots(kept, List.copyOf(leftOut));
  }
}
