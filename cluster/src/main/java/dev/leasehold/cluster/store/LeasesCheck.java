// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Counts the leases of a directory, and finds the damaged ones that block their disks. */
final class LeasesCheck {
  private static final int MAX_NAMES = 5;
  private static final int MAX_FILES = 200_000;

  private LeasesCheck() {}

  static CheckResult of(String directory) {
    List<String> leases;
    List<String> unusable = new ArrayList<>();
    try (OpenDirectory files = OpenDirectory.onStorage(Path.of(directory))) {
      leases = files.names(LeaseName::is, MAX_FILES);
      for (String lease : leases) {
        if (!isValid(files, lease)) {
          unusable.add(lease);
        }
      }
    } catch (IOException e) {
      return Topic.LEASES.warning(
          "the leases in " + directory + " cannot be inspected: " + Reason.of(e),
          "run this as the user of the daemon");
    }
    return unusable.isEmpty()
        ? Topic.LEASES.ok(leases.size() + " leases, all of them sound")
        : Topic.LEASES.warning(
            ("%s files are links or are not leases, and may block the start of their disks' guests:"
                    + " %s%s")
                .formatted(
                    unusable.size(),
                    String.join(", ", unusable.stream().limit(MAX_NAMES).toList()),
                    unusable.size() > MAX_NAMES ? ", …" : ""),
            "\"leasehold cleanup\" removes incomplete files that are more than an hour old; inspect"
                + " the others with \"leasehold dump\"");
  }

  private static boolean isValid(OpenDirectory directory, String name) throws IOException {
    try {
      return LeasePeek.at(directory, name).content() == StoreEntry.Content.LEASE;
    } catch (NoSuchFileException e) {
      return true; // The lease has just been removed.
    }
  }
}
