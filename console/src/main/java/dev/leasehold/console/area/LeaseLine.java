// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.area;

import dev.leasehold.console.disk.DiskLeaseNames;
import dev.leasehold.ondisk.HolderNote;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The state of one lease file.
 *
 * @param name the name of the file and of the lease
 * @param disk the disk that the lease is for, if a note or the journal proves that
 * @param guests the notes of the guests that hold the lease or held it
 * @param holders the holders that the file names, whether their hosts are alive or not
 * @param cleared whether the lease is marked as cleared, and its file is about to be removed
 * @param fault why the lease cannot be used
 */
public record LeaseLine(
    String name,
    Optional<String> disk,
    List<HolderNote> guests,
    List<HolderLine> holders,
    boolean cleared,
    Optional<String> fault) {

  /** Returns this lease with other notes of guests. */
  public LeaseLine withGuests(List<HolderNote> notes) {
    return new LeaseLine(name, disk, notes, holders, cleared, fault);
  }

  /**
   * Returns the newest note of the guest with this name. A conversion to shared keeps the lver, and
   * a conversion to exclusive raises it, so with equal lvers the shared note is newer.
   */
  public Optional<HolderNote> lastNoteOf(String guest) {
    return guests.stream()
        .filter(note -> note.holderName().equals(guest))
        .max(
            Comparator.comparingLong(HolderNote::acquiredAt)
                .thenComparingLong(HolderNote::lver)
                .thenComparing(HolderNote::shared));
  }

  /**
   * Returns the path by which a holder has used the disk, if this lease is not named after that
   * path. It is then a lease of the disk's identity, which its holders have beside that of a path.
   */
  public Optional<String> identityOf() {
    List<HolderNote> notes =
        Stream.concat(holders.stream().flatMap(it -> it.note().stream()), guests.stream())
            .filter(note -> note.diskPath().startsWith("/"))
            .toList();
    return notes.stream().anyMatch(note -> DiskLeaseNames.isNamedAfter(name, note))
        ? Optional.empty()
        : notes.stream().map(HolderNote::diskPath).findFirst();
  }

  /** Returns the path of the disk if it is known, else the name of the lease. */
  public String title() {
    return disk.or(this::identityOf).orElse(name);
  }

  /** Returns this lease with the path of its disk. */
  public LeaseLine withDisk(String path) {
    return new LeaseLine(name, Optional.of(path), guests, holders, cleared, fault);
  }
}
