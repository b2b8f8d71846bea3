// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

/**
 * How a guest is to reach its next host, and what a person has allowed.
 *
 * @param ignoresRules whether the guest may break a rule to stay together or apart. It does so only
 *     if no host would keep the rule
 * @param ignoresRoom whether the guest may overcommit the host's memory
 */
public record Terms(Way way, boolean ignoresRules, boolean ignoresRoom) {
  /** The terms of a failover, in which a guest would otherwise stay down. */
  public static final Terms FAILOVER = new Terms(Way.COLD, true, false);

  /** The ways to another host. */
  public enum Way {
    /** The guest migrates while it runs. */
    LIVE,
    /** Another host than its last one starts the guest from its record. */
    COLD,
    /**
     * A person starts a guest that runs nowhere, on its last host if possible. No host checks a
     * stopped guest in advance, so a host that has not checked it is a candidate too.
     */
    START
  }
}
