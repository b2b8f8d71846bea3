// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.rpc;

/** Thrown when the received bytes violate the protocol. */
public final class XdrException extends Exception {
  private static final long serialVersionUID = 1L;

  /** Creates a fault whose message says what was found. */
  public XdrException(String message) {
    super(message, null, false, false);
  }
}
