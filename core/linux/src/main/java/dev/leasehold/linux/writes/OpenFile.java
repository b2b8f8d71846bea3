// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.writes;

import dev.leasehold.linux.Mounts.Mount;
import java.util.Optional;

/**
 * A file or device that a process has open for writing, and that other hosts may use as well.
 *
 * @param path the path as the process sees it
 * @param mount empty for a block device
 * @param device of the file system, or the block device itself: {@code major:minor}
 * @param direct whether writes bypass the page cache, so that no data waits in memory when a call
 *     has returned
 */
record OpenFile(String path, Optional<Mount> mount, String device, boolean direct) {

  /** Describes the file's storage for a log. */
  String where() {
    return mount.map(on -> on.source() + " (" + on.type() + ")").orElse(path);
  }
}
