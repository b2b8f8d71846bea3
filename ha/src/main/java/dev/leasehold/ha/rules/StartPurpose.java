// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

/** Why Leasehold starts a guest. */
public enum StartPurpose {
  /** The guest was lost, or was shut down for a cold move, and is started from its record. */
  FAILOVER,
  /** This host has stopped the guest in an outage of the storage. */
  AFTER_OUTAGE,
  /** The guest has autostart enabled, and this host has booted. */
  AUTOSTART,
  /** A person has asked for the start, and can answer a refusal. */
  REQUEST
}
