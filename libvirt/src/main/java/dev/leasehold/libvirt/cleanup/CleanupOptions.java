// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.cleanup;

import dev.leasehold.libvirt.conf.Place;
import java.time.Duration;

/**
 * What is to be removed.
 *
 * @param place whose leases
 * @param olderThan only leases that were last written at least so long ago: taken, released or made
 * @param onlyGone only leases whose disk is known and does not exist any more
 * @param dryRun only say what would be done
 */
public record CleanupOptions(Place place, Duration olderThan, boolean onlyGone, boolean dryRun) {
  /**
   * Leftovers of files that were being made are kept at least so long. Whoever makes one takes
   * seconds; one whose storage hung that long finds the file gone and fails.
   */
  public static final Duration LEFTOVER_AGE = Duration.ofHours(1);

  /** In the first place, or the only one. */
  public CleanupOptions(String directory, Duration olderThan, boolean onlyGone, boolean dryRun) {
    this(Place.first(directory), olderThan, onlyGone, dryRun);
  }

  /** The path of the place. */
  public String directory() {
    return place.path();
  }

  /** Path of a file in the directory. */
  String path(String name) {
    return place.leasePath(name);
  }
}
