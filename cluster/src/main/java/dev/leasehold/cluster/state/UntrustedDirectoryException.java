// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.state;

import java.io.IOException;
import java.io.Serial;
import java.nio.file.Path;

/** A {@link PrivateDirectory} is no directory, belongs to another user, or is open to others. */
public final class UntrustedDirectoryException extends IOException {
  @Serial private static final long serialVersionUID = 1L;

  UntrustedDirectoryException(Path directory) {
    super(
        directory
            + " is not for root alone: it must be a directory, belong to root and have mode 700"
            + " (on NFS: no_root_squash). Remove it if others have written there");
  }
}
