// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import java.nio.file.Path;

/**
 * A file of this host that was replaced by that of a guest's last host.
 *
 * @param copy the path that its old content has now
 */
public record ReplacedFile(Path file, Path copy) {
  /** A sentence for the log. */
  public String message() {
    return file + " is replaced by that of the guest's last host, and kept as " + copy;
  }
}
