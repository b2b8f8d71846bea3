// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.area;

import dev.leasehold.ondisk.HolderNote;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * One lease file.
 *
 * @param name the file's name, which is the lease's
 * @param disk the disk that it is for, where a note or the journal proves that
 * @param guests the notes of those that have it or had it
 * @param holders whoever the file names, whether their hosts are still there or not
 * @param cleared whether it was taken away and is about to be removed
 * @param fault why it cannot be used
 * @param forwarded whether that is because the lease lies in an additional store
 */
public record LeaseLine(
    String name,
    Optional<String> disk,
    List<HolderNote> guests,
    List<HolderLine> holders,
    boolean cleared,
    Optional<String> fault,
    boolean forwarded) {

  /**
   * Whoever goes over to sharing a lease keeps its version, and gets a new one to have it alone.
   */
  private static final Comparator<HolderNote> LAST =
      Comparator.comparingLong(HolderNote::acquiredAt)
          .thenComparingLong(HolderNote::lver)
          .thenComparing(HolderNote::shared);

  /** One that is in use, or was. */
  public LeaseLine(String name, Optional<String> disk, List<HolderLine> holders) {
    this(name, disk, List.of(), holders, false, Optional.empty(), false);
  }

  /** What a guest of that name noted when it took the lease last. */
  public Optional<HolderNote> lastNoteOf(String guest) {
    return guests.stream().filter(note -> note.holderName().equals(guest)).max(LAST);
  }

  /** How people know it. */
  public String title() {
    return disk.orElse(name);
  }
}
