// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.guests.domain.DirectoryChanges;
import dev.leasehold.guests.failover.GuestFiles;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Caches the {@linkplain GuestFiles#outline outline} of each guest, until libvirt writes its status
 * file, any definition, or any autostart link. Not thread-safe.
 */
final class Outlines {
  private final Map<String, Cached> byName = new HashMap<>();
  private long version;

  private record Cached(GuestFiles files, List<Object> outline) {}

  /**
   * Drops the outlines that may be stale. Call this at the beginning of each poll.
   *
   * @return whether any outline may have changed without a new status file
   */
  boolean refresh() {
    long before = version;
    version =
        DirectoryChanges.versionOf(GuestFiles.DEFINITIONS)
            + DirectoryChanges.versionOf(GuestFiles.AUTOSTART);
    if (version != before) {
      byName.clear();
    }
    return version != before;
  }

  /** A number that {@link #refresh} raises when a definition or an autostart link has changed. */
  long version() {
    return version;
  }

  /** Forgets the guests that have other names than these. */
  void retain(Set<String> names) {
    byName.keySet().retainAll(names);
  }

  List<Object> of(GuestFiles files) {
    Cached cached = byName.get(files.name());
    if (cached == null || !cached.files().equals(files)) {
      cached = new Cached(files, files.outline());
      byName.put(files.name(), cached);
    }
    return cached.outline();
  }
}
