// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.StoredTime;
import java.time.Instant;
import java.util.Optional;

/**
 * What an administrator has decided about the failover of one guest or one host. Only commands
 * write a policy, and only daemons write a {@link GuestRecord}, so neither undoes the other.
 *
 * @param pausedUntil no failover happens before this time
 * @param ha whether a guest has high availability; empty if the cluster's default applies
 * @param drained whether a host takes no guests, because it was drained for maintenance
 * @param apart the group of guests with which a guest should not share a host; empty for none
 */
public record Policy(Instant pausedUntil, Optional<Boolean> ha, boolean drained, String apart) {
  /** The policy of a guest or a host about which nothing was decided. */
  public static final Policy USUAL = new Policy(Instant.EPOCH, Optional.empty(), false, "");

  /** Returns the end of the pause; empty if failover is not paused at this time. */
  public Optional<Instant> pauseAt(Instant now) {
    return Optional.of(pausedUntil).filter(now::isBefore);
  }

  /** Whether an administrator has switched high availability off for this very guest. */
  public boolean isHaOff() {
    return ha.equals(Optional.of(false));
  }

  /** Whether this policy has the same effect at this time as no policy at all. */
  boolean isUsualAt(Instant now) {
    return pauseAt(now).isEmpty() && withPause(USUAL.pausedUntil).equals(USUAL);
  }

  /** Returns this policy with another end of the pause. */
  public Policy withPause(Instant until) {
    return new Policy(until, ha, drained, apart);
  }

  /** Returns this policy with another choice of high availability. */
  public Policy withHa(Optional<Boolean> choice) {
    return new Policy(pausedUntil, choice, drained, apart);
  }

  /** Returns this policy with a drain begun or ended. */
  public Policy withDrained(boolean isDrained) {
    return new Policy(pausedUntil, ha, isDrained, apart);
  }

  /** Returns this policy with another group of guests that are kept apart. */
  public Policy withApart(String group) {
    return new Policy(pausedUntil, ha, drained, group);
  }

  Fields fields() {
    Fields fields =
        new Fields().put("until", pausedUntil).put("drained", drained).put("apart", apart);
    ha.ifPresent(choice -> fields.put("ha", choice));
    return fields;
  }

  static Policy of(Fields fields) throws DamagedRecordException {
    return new Policy(
        fields.get("until", StoredTime::parse),
        fields.find("ha", Boolean::parseBoolean),
        fields.find("drained", Boolean::parseBoolean).orElse(false),
        fields.find("apart").orElse(""));
  }
}
