// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.state;

import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.OpenDirectory.Tail;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.util.List;
import java.util.UUID;

/**
 * Fully allocated files that become records when the share is full
 * (docs/decisions/0136-spare-files-for-a-full-share.md). They lie in a subdirectory of the records,
 * and all hosts share them. A writer claims a spare file by renaming it, overwrites it, and renames
 * it to the record's name. So the record is replaced atomically, and needs no new block.
 *
 * <p><b>Neither a spare file nor its name is ever used twice.</b> NFS clients remember which file a
 * name leads to, and a write may land late. If a replaced record became a spare file, a host could
 * read outdated content under the record's name, or overwrite another record. Thread-safe.
 */
final class SpareFiles {
  private static final String DIRECTORY = ".spare";

  /** A directory with more files is not listed. */
  private static final int MAX_FILES = 20_000;

  /** How many files are created before they are counted again, because other hosts refill too. */
  private static final int BATCH = 8;

  /** The spare files of one size, and how many of them are kept. */
  private record Pool(int bytes, int count) {
    String prefix() {
      return bytes + "-";
    }

    List<String> namesIn(OpenDirectory spares) throws IOException {
      return spares.names(name -> name.startsWith(prefix()), MAX_FILES);
    }
  }

  /**
   * The pools, smallest first, with 25 MiB in all. The first is for requests, replies and policies,
   * the second for the records of guests, and the third for those with a large firmware state.
   */
  private static final List<Pool> POOLS =
      List.of(new Pool(4 << 10, 256), new Pool(128 << 10, 128), new Pool(1 << 20, 8));

  private SpareFiles() {}

  /** Creates the missing spare files of a directory of records, and removes any surplus. */
  static void refill(OpenDirectory records) throws IOException {
    try (OpenDirectory spares = records.createChild(DIRECTORY).asOwner()) {
      for (Pool pool : POOLS) {
        refill(spares, pool);
      }
    }
  }

  private static void refill(OpenDirectory spares, Pool pool) throws IOException {
    List<String> names = pool.namesIn(spares);
    // The loop is bounded, because somebody may remove the files as fast as they are created.
    for (int made = 0; made < pool.count() && names.size() < pool.count(); made += BATCH) {
      byte[] zeros = new byte[pool.bytes()];
      for (int left = Math.min(BATCH, pool.count() - names.size()); left > 0; left--) {
        String name = pool.prefix() + UUID.randomUUID();
        AtomicFile.replace(spares, name, out -> out.write(zeros), RecordDirectory.PERMISSIONS);
      }
      names = pool.namesIn(spares);
    }
    for (String surplus : names.stream().skip(pool.count()).toList()) {
      spares.remove(surplus);
    }
  }

  /**
   * Creates or replaces a record by the smallest spare file that can hold it, and returns when it
   * is on stable storage.
   *
   * @return false if there is no such spare file
   * @throws IOException if the storage has failed; the record may have been replaced anyway
   */
  static boolean replace(OpenDirectory records, String name, byte[] content, Tail tail)
      throws IOException {
    records.refreshIfMissing(DIRECTORY);
    if (records.find(DIRECTORY).filter(OpenDirectory.DirectoryEntry::isDirectory).isEmpty()) {
      return false;
    }
    try (OpenDirectory spares = records.child(DIRECTORY).asOwner()) {
      for (Pool pool : POOLS.stream().filter(it -> it.bytes() >= content.length).toList()) {
        for (String spare : pool.namesIn(spares)) {
          String claimed = AtomicFile.temporaryName();
          try {
            records.rename(spares, spare, claimed);
          } catch (NoSuchFileException e) {
            continue; // Another writer has claimed this spare file.
          }
          if (publish(records, claimed, name, content, tail)) {
            return true;
          }
        }
      }
    }
    return false;
  }

  /**
   * Writes a record into a claimed file, and gives that file the record's name. The claimed file is
   * removed if that fails.
   *
   * @return false if somebody has put a link or a shorter file in the place of the spare file
   */
  private static boolean publish(
      OpenDirectory records, String claimed, String name, byte[] content, Tail tail)
      throws IOException {
    try {
      if (!records.overwrite(claimed, content, tail)) {
        records.remove(claimed);
        return false;
      }
      records.rename(claimed, name);
    } catch (IOException e) {
      try {
        records.remove(claimed);
      } catch (IOException notRemoved) {
        e.addSuppressed(notRemoved);
      }
      throw e;
    }
    records.flush();
    return true;
  }
}
