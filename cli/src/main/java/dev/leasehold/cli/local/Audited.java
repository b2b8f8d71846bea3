// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import java.util.List;

/**
 * A command that can change the cluster, and that the {@link AuditTrail} therefore records. The
 * methods are called after the arguments are parsed, and before the command checks them.
 */
public interface Audited {
  /**
   * Whether these arguments ask for a change. All users of the history can read the arguments, so
   * this must be false for arguments that the command refuses and that may contain a secret.
   */
  default boolean asksForChange() {
    return true;
  }

  /** Returns the guests that the arguments name. */
  default List<String> namedGuests() {
    return List.of();
  }
}
