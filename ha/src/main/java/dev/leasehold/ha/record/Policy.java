// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.StoredTime;
import java.time.Instant;
import java.util.Optional;
import java.util.UUID;
import java.util.function.UnaryOperator;

/**
 * What an administrator has decided about the failover of one guest or one host. Only commands
 * write a policy, and only daemons write a {@link GuestRecord}, so neither undoes the other.
 *
 * @param pausedUntil no failover happens before this time
 * @param ha whether a guest has high availability; empty if the cluster's default applies
 * @param drained whether a host takes no guests, because it was drained for maintenance
 * @param rules where a guest may run, or which guests a host takes
 * @param home the home that was last named for a guest; {@link Home#nameOf} says whether it counts
 */
public record Policy(
    Instant pausedUntil,
    Optional<Boolean> ha,
    boolean drained,
    PlacementRules rules,
    Optional<Home.Assignment> home) {
  /** The policy of a guest or a host about which nothing was decided. */
  public static final Policy DEFAULT =
      new Policy(Instant.EPOCH, Optional.empty(), false, PlacementRules.NONE, Optional.empty());

  /** Returns the end of the pause; empty if failover is not paused at this time. */
  public Optional<Instant> pauseAt(Instant now) {
    return Optional.of(pausedUntil).filter(now::isBefore);
  }

  /** Whether the guest of this policy has high availability, given the cluster's default. */
  public boolean hasHa(RestartPolicy usual, boolean autostart) {
    return ha.orElse(usual.wants(autostart));
  }

  /** Whether an administrator has switched high availability off for this very guest. */
  public boolean isHaOff() {
    return ha.equals(Optional.of(false));
  }

  /** Whether this policy has the same effect at this time as no policy at all. */
  boolean isUsualAt(Instant now) {
    return pauseAt(now).isEmpty() && withPause(DEFAULT.pausedUntil).equals(DEFAULT);
  }

  /**
   * Returns the parts of this policy that can only prevent a start or steer it to another host;
   * empty if it has none. Whoever has forged those parts cannot make a guest run.
   */
  public Optional<Policy> restrictionsAt(Instant now) {
    Instant until = pauseAt(now).orElse(DEFAULT.pausedUntil);
    Policy restrictions =
        new Policy(until, ha.filter(isOn -> !isOn), drained, rules, Optional.empty());
    return Optional.of(restrictions).filter(it -> !it.equals(DEFAULT));
  }

  /** Returns this policy with another end of the pause. */
  public Policy withPause(Instant until) {
    return new Policy(until, ha, drained, rules, home);
  }

  /** Returns this policy with another choice of high availability. */
  public Policy withHa(Optional<Boolean> choice) {
    return new Policy(pausedUntil, choice, drained, rules, home);
  }

  /** Returns this policy with a drain begun or ended. */
  public Policy withDrained(boolean isDrained) {
    return new Policy(pausedUntil, ha, isDrained, rules, home);
  }

  /** Returns this policy with changed rules. */
  public Policy withRules(UnaryOperator<PlacementRules> change) {
    return new Policy(pausedUntil, ha, drained, change.apply(rules), home);
  }

  /** Returns this policy with another home. */
  public Policy withHome(Home.Assignment next) {
    return new Policy(pausedUntil, ha, drained, rules, Optional.of(next));
  }

  Fields fields() {
    Fields fields = new Fields().put("until", pausedUntil).put("drained", drained);
    rules.putInto(fields);
    ha.ifPresent(choice -> fields.put("ha", choice));
    home.ifPresent(it -> fields.put("home", it.host()).put("home_id", it.id()));
    return fields;
  }

  private static Optional<Home.Assignment> homeIn(Fields policy) throws DamagedRecordException {
    return policy
        .find("home_id", UUID::fromString)
        .flatMap(id -> policy.find("home").map(host -> new Home.Assignment(host, id)));
  }

  static Policy of(Fields fields) throws DamagedRecordException {
    return new Policy(
        fields.get("until", StoredTime::parse),
        fields.find("ha", Boolean::parseBoolean),
        fields.find("drained", Boolean::parseBoolean).orElse(false),
        PlacementRules.in(fields),
        homeIn(fields));
  }
}
