// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import java.io.IOException;

/** A call that libvirt has refused or has not answered. The message is meant for people. */
public final class LibvirtException extends IOException {
  private static final long serialVersionUID = 1;

  private final boolean isRefusal;

  private LibvirtException(String message, boolean isRefusal) {
    super(message);
    this.isRefusal = isRefusal;
  }

  /** libvirt has answered with this error. */
  public static LibvirtException refused(String error) {
    return new LibvirtException(error, true);
  }

  /** libvirt has not answered, so it may still carry the call out. */
  public static LibvirtException unanswered(String cause) {
    return new LibvirtException(cause, false);
  }

  /** Whether libvirt has answered. If it has not, it may still carry the call out. */
  public boolean isRefusal() {
    return isRefusal;
  }

  /** The message, which is never null. */
  public String message() {
    return String.valueOf(getMessage());
  }
}
