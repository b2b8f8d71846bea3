// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.ClockTime;
import dev.leasehold.console.Printable;
import dev.leasehold.console.TimedFileAccess;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.ShellWord;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * Detects that a guest has written to a snapshot's overlay, while its definition on this host still
 * names the image below. Starting that definition would destroy the newer data.
 */
final class NewerImage {
  private NewerImage() {}

  /**
   * Compares the definition on this host with what the leases say of the guest's last run.
   *
   * @param leases all leases that the guest ever had
   */
  static Optional<WhyAnswer> of(String guest, List<LeaseLine> leases, Instant now) {
    List<DomainDisk> defined = GuestDisks.ofGuest(guest).orElse(List.of());
    for (DomainDisk disk : defined) {
      Optional<HolderNote> newer =
          leases.stream()
              .filter(lease -> lease.name().equals(Disk.leaseName(disk.path())))
              .flatMap(lease -> lease.lastNoteOf(guest).stream())
              .filter(note -> note.shared() && !disk.shared())
              .findFirst()
              .flatMap(below -> above(below, defined, leases));
      if (newer.isPresent()) {
        return Optional.of(verdict(disk.path(), newer.get(), now));
      }
    }
    return Optional.empty();
  }

  /**
   * Finds the overlay: the image that the guest acquired exclusively when it began to share the
   * backing image.
   */
  private static Optional<HolderNote> above(
      HolderNote below, List<DomainDisk> defined, List<LeaseLine> leases) {
    List<String> paths = defined.stream().map(DomainDisk::path).toList();
    return leases.stream()
        .flatMap(lease -> lease.lastNoteOf(below.holderName()).stream())
        .filter(note -> !note.shared() && !paths.contains(note.diskPath()))
        .filter(note -> TimedFileAccess.call(() -> DomainDisk.mayExist(note.diskPath()), true))
        .min(Comparator.comparingLong(note -> Math.abs(note.acquiredAt() - below.acquiredAt())));
  }

  private static WhyAnswer verdict(String older, HolderNote newer, Instant now) {
    String image = Printable.line(newer.diskPath());
    String host = Printable.line(HostNames.displayName(newer.hostName()));
    String guest = Printable.line(newer.holderName());
    String since = ClockTime.of(Instant.ofEpochSecond(newer.acquiredAt()), now);
    return WhyAnswer.critical(
        ("the definition of guest %s on this host is OLDER than its data: it has disk %s, and the"
                + " guest has switched to %s, which is based on that, on host %s since %s")
            .formatted(guest, Printable.line(older), image, host, since),
        ("do not start it with this definition, which would destroy the newer data: put %s into the"
                + " definition first, with its format and without a <backingStore> (virsh edit %s)")
            .formatted(image, ShellWord.of(guest)));
  }
}
