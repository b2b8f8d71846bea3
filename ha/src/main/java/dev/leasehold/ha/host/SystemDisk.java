// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/** Tests this host's own disk, on which libvirt writes the definition and the log of each guest. */
public final class SystemDisk {
  /** More than a file system stores in an inode, so that the write needs a free block. */
  private static final int PROBE_BYTES = 4096;

  private SystemDisk() {}

  /**
   * Says why the disk of the state directory cannot be written. Only a write can tell, because the
   * mount options show neither a full disk nor every file system that has stopped after an error.
   */
  public static Optional<FailoverObstacle> obstacle(Path state) {
    try {
      Files.delete(Files.write(state.resolve("failover/probe"), new byte[PROBE_BYTES]));
      return Optional.empty();
    } catch (IOException e) {
      return Optional.of(
          new FailoverObstacle(
              "its system disk cannot be written (%s: %s)".formatted(state, Reason.of(e)),
              "free some space there, or run \"leasehold drain\" there and repair the disk"));
    }
  }
}
