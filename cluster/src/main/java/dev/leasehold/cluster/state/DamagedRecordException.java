// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.state;

import java.io.IOException;
import java.io.Serial;

/** A record fails its checksum, lacks a field, or has another kind or version than expected. */
public final class DamagedRecordException extends IOException {
  @Serial private static final long serialVersionUID = 1L;

  /**
   * Creates the exception.
   *
   * @param what what is wrong with the record, such as {@code its checksum is wrong}
   */
  public DamagedRecordException(String what) {
    super(what);
  }
}
