// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

import java.util.Locale;

/** The properties of a storage that leases rely on. */
enum Check {
  FILE_SYSTEM("the file system is shared between hosts"),
  DIRECT_IO("direct, synchronous I/O"),
  ALLOCATION("a new file is allocated before it is linked"),
  CREATION("a new file can be linked, and opened by its name"),
  WRITING("files can be created and removed"),
  EXCLUSIVE_CREATION("exclusive creation of a file has one winner"),
  HARD_LINKS("hard links work, and are counted"),
  RENAME("a rename replaces the old name by the new one"),
  REMOVAL("an open file stays usable after its removal"),
  IO("the storage answers"),
  MEETING("every host sees every other one"),
  SECTOR_ATOMICITY("a sector is written atomically"),
  VISIBILITY("a write is seen by the next read on any host"),
  LEASES("a lease is granted, or the refusal names its holder"),
  EXCLUSION("critical sections under a lease never overlap"),
  CONTENTION("every host gets the lease in turn"),
  CLOCKS("the clocks of the hosts run equally fast");

  private final String description;

  Check(String description) {
    this.description = description;
  }

  /** The property in words. */
  String description() {
    return description;
  }

  /** The stable name of the check in JSON. */
  String id() {
    return name().toLowerCase(Locale.ROOT).replace('_', '-');
  }
}
