// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import java.util.Optional;

/**
 * A request whose body cannot be read to its end, because it states an impossible count or length.
 */
public final class MalformedRequestException extends LeaseException {
  private static final long serialVersionUID = 1L;

  private final long unread;
  private final transient Optional<WireResource> resource;

  /**
   * Creates the exception.
   *
   * @param code the result code for the client
   * @param unread how many bytes are still to come, as far as the stated length can be believed
   * @param resource the resource that was read, if the reply must echo it
   */
  MalformedRequestException(
      ErrorCode code, String message, long unread, Optional<WireResource> resource) {
    super(code, message);
    this.unread = Math.max(0, unread);
    this.resource = resource;
  }

  /** Bytes that are still to come, to be dropped before the next header is read. */
  public long unread() {
    return unread;
  }

  /** The offending resource without its disks, if the reply has to echo it. */
  public Optional<WireResource> resource() {
    return resource;
  }
}
