// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

/** The choice of the watchdog that resets this host. */
public enum WatchdogChoice {
  /** Use wdmd if it runs, else the device if it works, else no watchdog, with a warning. */
  AUTO,
  /** Use wdmd, and refuse to start without it. */
  WDMD,
  /** Use the watchdog device, and refuse to start without it. */
  DEVICE,
  /** Use no watchdog. */
  NONE
}
