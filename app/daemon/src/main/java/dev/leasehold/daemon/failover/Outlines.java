// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.guests.domain.DirectoryChanges;
import dev.leasehold.guests.failover.GuestFiles;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * Caches the {@linkplain GuestFiles#outline outline} of each guest, until libvirt writes its status
 * file, any definition, or any autostart link. Not thread-safe.
 */
final class Outlines {
  private final DirectoryChanges definitions;
  private final DirectoryChanges autostart;
  private final Map<String, Cached> byName = new HashMap<>();

  private record Cached(GuestFiles files, List<Object> outline) {}

  Outlines(LongSupplier nanos) {
    this.definitions = new DirectoryChanges(GuestFiles.DEFINITIONS, nanos);
    this.autostart = new DirectoryChanges(GuestFiles.AUTOSTART, nanos);
  }

  /**
   * Drops the outlines that may be stale. Call this at the beginning of each poll.
   *
   * @return whether any outline may have changed without a new status file
   */
  boolean refresh() {
    boolean hasNewDefinitions = definitions.isScanDue();
    boolean hasNewLinks = autostart.isScanDue();
    if (hasNewDefinitions || hasNewLinks) {
      byName.clear();
    }
    return hasNewDefinitions || hasNewLinks;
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
