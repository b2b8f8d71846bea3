// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;

/**
 * Refuses a write after a deadline. A write relies on an earlier read or renewal. If too much time
 * has passed since, for example because this process was paused, the disk may have changed (safety
 * rule 4 of docs/internals/design.md).
 *
 * @param latest the boot-time nanoseconds from which nothing may be written any more
 */
record ValidityDeadline(Clock clock, long latest) implements ValidityCheck {

  /** The deadline has passed; nothing was written. */
  static final class Passed extends LeaseException {
    private static final long serialVersionUID = 1L;

    Passed(long lateNanos) {
      super(
          ErrorCode.AIO_TIMEOUT,
          "nothing was written because this process was paused too long ("
              + lateNanos / 1_000_000
              + " ms too late)");
    }
  }

  @Override
  public void ensureValid() throws LeaseException {
    long late = clock.bootNanos() - latest;
    if (late >= 0) {
      throw new Passed(late);
    }
  }
}
