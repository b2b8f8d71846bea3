// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

import java.util.HashSet;
import java.util.Random;
import java.util.Set;

/**
 * The record of critical sections: for section i a BEGIN in sector 2i and an END in sector 2i+1. A
 * host in a section first reads what the earlier sections wrote, and then writes its own, so two
 * hosts that were in a section at once leave an unmistakable trace. Use it only under the lease.
 * Not thread-safe.
 */
final class SectionLog {
  /** The number of sectors in one read. */
  private static final int CHUNK = 64;

  private static final int MAX_PAUSE_MILLIS = 4;

  private final StampFile file;
  private final Random random = new Random();
  private final Set<Long> owners = new HashSet<>();
  private Stamp last = Stamp.NONE;
  private long sections;
  private long handovers;

  SectionLog(StampFile file) {
    this.file = file;
  }

  /** How many sections were read, whole and in order. */
  long sections() {
    return sections;
  }

  /** How often the lease went to a different host. */
  long handovers() {
    return handovers;
  }

  /** How many hosts had the lease. */
  int owners() {
    return owners.size();
  }

  boolean isFull() {
    return sections >= RendezvousDirectory.SECTIONS;
  }

  /**
   * Performs one critical section.
   *
   * @param owner the host id of the lease's owner
   * @param lver the version of the lease
   */
  void section(long owner, long lver) throws UnsafeStorageException, InterruptedException {
    readOn();
    if (isFull()) {
      return;
    }
    Stamp begin = new Stamp(Stamp.BEGIN, sections, owner, lver, System.nanoTime());
    file.write(2 * sections, begin);
    Thread.sleep(random.nextInt(MAX_PAUSE_MILLIS));
    Stamp found = file.read(2 * sections);
    if (!found.equals(begin)) {
      throw new UnsafeStorageException(
          Check.EXCLUSION, "somebody wrote into the section of host " + owner + ": found " + found);
    }
    file.write(2 * sections + 1, endOf(begin));
  }

  private static Stamp endOf(Stamp begin) {
    return new Stamp(Stamp.END, begin.number(), begin.owner(), begin.version(), begin.nanos());
  }

  /** Reads the new sections, and checks that they are complete and have rising versions. */
  void readOn() throws UnsafeStorageException {
    while (!isFull()) {
      Stamp[] found =
          file.read(
              2 * sections, (int) Math.min(CHUNK, 2 * (RendezvousDirectory.SECTIONS - sections)));
      for (int i = 0; i < found.length; i += 2) {
        if (found[i].equals(Stamp.NONE)) {
          return;
        }
        add(found[i], found[i + 1]);
      }
    }
  }

  private void add(Stamp begin, Stamp end) throws UnsafeStorageException {
    if (begin.equals(Stamp.TORN) || end.equals(Stamp.TORN)) {
      throw new UnsafeStorageException(Check.SECTOR_ATOMICITY, "section " + sections + " is torn");
    }
    if (begin.kind() != Stamp.BEGIN
        || begin.number() != sections
        || begin.version() <= last.version()
        || !end.equals(endOf(begin))) {
      throw new UnsafeStorageException(
          Check.EXCLUSION,
          "two hosts were in section %d: after %s it begins with %s and ends with %s"
              .formatted(sections, last, begin, end));
    }
    handovers += sections == 0 || begin.owner() == last.owner() ? 0 : 1;
    owners.add(begin.owner());
    last = begin;
    sections++;
  }
}
