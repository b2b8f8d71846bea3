// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

import java.util.Locale;

/** The properties of a storage that leases rely on. */
enum Check {
  FILE_SYSTEM("the file system is one that hosts share"),
  DIRECT_IO("direct, synchronous I/O"),
  ALLOCATION("a new file has its space before it has its name"),
  CREATION("a new file gets its name, and is the same file by it"),
  WRITING("files can be made and removed"),
  EXCLUSIVE_CREATION("of several who make one name at once, one succeeds"),
  HARD_LINKS("a second name leads to the same file, and is counted"),
  RENAME("a rename takes the old name away and gives the new one"),
  REMOVAL("a removed name is gone, the open file is not"),
  IO("the storage answers"),
  MEETING("every host sees every other one"),
  SECTOR_ATOMICITY("a sector arrives as a whole"),
  VISIBILITY("a write is seen by the next read, whoever reads"),
  LEASES("a lease is had, or refused with who has it"),
  EXCLUSION("critical sections under a lease never overlap"),
  CONTENTION("every host gets the lease in turn"),
  CLOCKS("the clocks of the hosts run equally fast");

  private final String words;

  Check(String words) {
    this.words = words;
  }

  /** The property in words. */
  String words() {
    return words;
  }

  /** The stable name of the check in JSON. */
  String id() {
    return name().toLowerCase(Locale.ROOT).replace('_', '-');
  }
}
