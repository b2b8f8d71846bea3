// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.key;

import java.io.IOException;
import java.io.Serial;

/** This host has no usable cluster key. The message says why, and what to do. */
public final class ClusterKeyException extends IOException {
  @Serial private static final long serialVersionUID = 1L;

  /** Creates the exception with a whole message. */
  public ClusterKeyException(String message) {
    super(message);
  }
}
