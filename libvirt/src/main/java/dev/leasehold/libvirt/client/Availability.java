// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

/** Whether libvirt's daemon on this host can be called. */
public enum Availability {
  /** The daemon does not run, but nobody has stopped it. Its socket starts it at the first call. */
  DORMANT,
  /** The daemon runs, and a connection to it is being opened. */
  CONNECTING,
  /** The daemon answers, and its events arrive. */
  CONNECTED,
  /** The daemon was stopped or has crashed. A call would start it again, so none is made. */
  STOPPED,
  /** The daemon runs, but hangs or refuses the connection. */
  UNRESPONSIVE;

  /** Whether libvirt must not be called, and does nothing with its guests. */
  public boolean isUnavailable() {
    return this == STOPPED || this == UNRESPONSIVE;
  }
}
