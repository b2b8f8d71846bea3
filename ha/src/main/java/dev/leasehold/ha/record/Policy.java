// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.StoredTime;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * What an administrator has decided about the failover of one guest or one host. Only commands
 * write a policy, and only daemons write a {@link GuestRecord}, so neither undoes the other.
 *
 * @param pausedUntil no failover happens before this time
 * @param ha whether a guest has high availability; empty if the cluster's default applies
 * @param drained whether a host takes no guests, because it was drained for maintenance
 * @param apart the group of guests with which a guest should not share a host; empty for none
 * @param handOver the cold move that a drain has begun for a guest, if there is one
 * @param activation what the drain of a host asks of the destination of its next migration
 * @param home the home that was last named for a guest; {@link Home#nameOf} says whether it counts
 */
public record Policy(
    Instant pausedUntil,
    Optional<Boolean> ha,
    boolean drained,
    String apart,
    Optional<HandOver> handOver,
    Optional<Activation> activation,
    Optional<Home.Assignment> home) {
  /** The policy of a guest or a host about which nothing was decided. */
  public static final Policy DEFAULT =
      new Policy(
          Instant.EPOCH,
          Optional.empty(),
          false,
          "",
          Optional.empty(),
          Optional.empty(),
          Optional.empty());

  /**
   * Says that a drain shuts one run of a guest down, for another host to start the guest. The drain
   * writes this before the shutdown, so the guest is not left down if the drain or its host dies.
   *
   * @param machine the id of the host that is drained
   * @param pid the process of the run
   * @param noted see {@link GuestRecord.Run#noted}; it tells the run from a later one with that pid
   * @param target the name of the host that is to start the guest
   * @param until a shutdown after this time counts as an ordinary one, and the guest stays off
   */
  public record HandOver(String machine, int pid, Instant noted, String target, Instant until) {

    /** Whether this hand-over is about the run of a record. */
    public boolean isOf(GuestRecord record) {
      GuestRecord.Run run = record.run();
      return machine.equals(run.machine()) && pid == run.pid() && noted.equals(run.noted());
    }
  }

  /**
   * Asks a host to prepare for a guest that is about to migrate to it: to activate its logical
   * volumes, and to put its {@link Namesake} aside.
   *
   * @param id a random id, under which that host answers; see {@link Verdicts#activation}
   * @param target the machine id of that host
   */
  public record Activation(UUID id, UUID guest, String target) {}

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
    return pauseAt(now).isEmpty()
        && withPause(DEFAULT.pausedUntil).withHandOver(Optional.empty()).equals(DEFAULT);
  }

  /**
   * Returns the parts of this policy that can only prevent a start or steer it to another host;
   * empty if it has none. Whoever has forged those parts cannot make a guest run.
   */
  public Optional<Policy> restrictionsAt(Instant now) {
    Policy restrictions =
        new Policy(
            pauseAt(now).orElse(DEFAULT.pausedUntil),
            ha.filter(isOn -> !isOn),
            drained,
            apart,
            Optional.empty(),
            Optional.empty(),
            Optional.empty());
    return Optional.of(restrictions).filter(it -> !it.equals(DEFAULT));
  }

  /** Returns this policy with another end of the pause. */
  public Policy withPause(Instant until) {
    return new Policy(until, ha, drained, apart, handOver, activation, home);
  }

  /** Returns this policy with another choice of high availability. */
  public Policy withHa(Optional<Boolean> choice) {
    return new Policy(pausedUntil, choice, drained, apart, handOver, activation, home);
  }

  /**
   * Returns this policy with a drain begun or ended, and without the request of an earlier drain.
   */
  public Policy withDrained(boolean isDrained) {
    return new Policy(pausedUntil, ha, isDrained, apart, handOver, Optional.empty(), home);
  }

  /** Returns this policy with another group of guests that are kept apart. */
  public Policy withAntiAffinityGroup(String group) {
    return new Policy(pausedUntil, ha, drained, group, handOver, activation, home);
  }

  /** Returns this policy with a cold move begun or ended. */
  public Policy withHandOver(Optional<HandOver> move) {
    return new Policy(pausedUntil, ha, drained, apart, move, activation, home);
  }

  /** Returns this policy with a request for an activation made or withdrawn. */
  public Policy withActivation(Optional<Activation> request) {
    return new Policy(pausedUntil, ha, drained, apart, handOver, request, home);
  }

  /** Returns this policy with another home. */
  public Policy withHome(Home.Assignment next) {
    return new Policy(pausedUntil, ha, drained, apart, handOver, activation, Optional.of(next));
  }

  Fields fields() {
    Fields fields =
        new Fields().put("until", pausedUntil).put("drained", drained).put("apart", apart);
    ha.ifPresent(choice -> fields.put("ha", choice));
    home.ifPresent(it -> fields.put("home", it.host()).put("home_id", it.id()));
    activation.ifPresent(
        it ->
            fields.putItems(
                "activation",
                List.of(
                    new Fields()
                        .put("id", it.id().toString())
                        .put("guest", it.guest().toString())
                        .put("target", it.target()))));
    return fields.putItems("hand_over", handOver.map(Policy::fieldsOf).stream().toList());
  }

  private static Fields fieldsOf(HandOver move) {
    return new Fields()
        .put("machine", move.machine())
        .put("pid", move.pid())
        .put("noted", move.noted())
        .put("target", move.target())
        .put("until", move.until());
  }

  private static Optional<HandOver> handOverIn(Fields policy) throws DamagedRecordException {
    List<Fields> items = policy.items("hand_over");
    if (items.isEmpty()) {
      return Optional.empty();
    }
    Fields move = items.getFirst();
    return Optional.of(
        new HandOver(
            move.text("machine"),
            move.get("pid", Integer::parseInt),
            move.get("noted", StoredTime::parse),
            move.text("target"),
            move.get("until", StoredTime::parse)));
  }

  private static Optional<Activation> activationIn(Fields policy) throws DamagedRecordException {
    List<Fields> items = policy.items("activation");
    if (items.isEmpty()) {
      return Optional.empty();
    }
    Fields request = items.getFirst();
    return Optional.of(
        new Activation(
            request.get("id", UUID::fromString),
            request.get("guest", UUID::fromString),
            request.text("target")));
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
        fields.find("apart").orElse(""),
        handOverIn(fields),
        activationIn(fields),
        homeIn(fields));
  }
}
