// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.dist.walk;

/** Something has happened that must not happen. The walk abandons the guest and reports it. */
class Finding extends RuntimeException {
  private static final long serialVersionUID = 1;

  Finding(String message) {
    super(message);
  }

  /** A command has failed that had to succeed. Only a fault that the walk injected excuses that. */
  static final class CommandFailed extends Finding {
    private static final long serialVersionUID = 1;

    CommandFailed(String message) {
      super(message);
    }
  }
}
