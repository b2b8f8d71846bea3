// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.library;

import java.io.Serial;

/**
 * A lease was refused because somebody else holds it. The message names the lease and its holder.
 */
public final class LeaseBusyException extends LeaseholdException {
  @Serial private static final long serialVersionUID = 1L;

  /** The holder in words. */
  private final String holder;

  LeaseBusyException(String message, String holder) {
    super(message);
    this.holder = holder;
  }

  /**
   * Describes the holder, or one of the holders of a shared lease. The text is for people, and its
   * form may change.
   *
   * @return the program, its process id, its host and the time of its acquisition, as far as they
   *     are known; for example {@code billing.jar (pid 4242) on host app2 (host id 2) since
   *     02:00:07}
   */
  public String holder() {
    return holder;
  }
}
