// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.ha.record.MoveCause;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * One attempt of a move to bring its guest to one host. Immutable.
 *
 * @param host the name of the destination
 * @param before what the guest was like when the attempt was planned
 */
public record Attempt(String host, Way way, Before before, Fate fate) {

  /** How the guest moves. */
  public sealed interface Way {}

  /**
   * The guest migrates while it runs.
   *
   * @param warning says that the host, which a person has named, has no room for the guest
   * @param parking the id under which the guest's snapshots are parked in its record
   */
  public record Live(Optional<String> warning, Optional<String> parking) implements Way {}

  /**
   * The guest is shut down, and another host starts it.
   *
   * @param cause why the guest does not migrate
   * @param loss what the guest does not get on its new host, as a clause
   */
  public record Cold(MoveCause cause, String loss) implements Way {}

  /**
   * The guest before its move.
   *
   * @param isRecorded whether it has a record, which the destination is going to continue
   * @param leases how many exclusive leases it has
   * @param restarts the times of its restarts. A further restart means that it has died
   * @param definition when the definition that is to be removed here was written. An edited
   *     definition stays
   */
  public record Before(
      long memory,
      boolean isRecorded,
      boolean isPaused,
      int leases,
      List<Instant> restarts,
      Optional<Instant> definition) {}

  /** What has become of the guest. */
  public enum Fate {
    UNDER_WAY,
    ARRIVED,
    /**
     * The guest has died on the destination or has not started there. A drain then sends no further
     * guests.
     */
    LOST
  }

  /** Whether the guest is shut down for this attempt. */
  public boolean isCold() {
    return way instanceof Cold;
  }

  /** Returns {@link Live#parking}; empty for a cold move. */
  public Optional<String> parking() {
    return way instanceof Live live ? live.parking() : Optional.empty();
  }

  Attempt with(Fate next) {
    return new Attempt(host, way, before, next);
  }

  Fields fields() {
    Fields fields =
        new Fields()
            .put("host", host)
            .put("fate", fate)
            .put("memory", before.memory)
            .put("recorded", before.isRecorded)
            .put("paused", before.isPaused)
            .put("leases", before.leases)
            .putAll("restart", before.restarts)
            .putAll("definition", before.definition.stream().toList());
    return switch (way) {
      case Live live ->
          fields
              .putAll("warning", live.warning.stream().toList())
              .putAll("parking", live.parking.stream().toList());
      case Cold cold -> MoveCause.put(fields, Optional.of(cold.cause)).put("loss", cold.loss);
    };
  }

  static Attempt of(Fields saved) throws DamagedRecordException {
    Optional<MoveCause> cause = MoveCause.in(saved);
    return new Attempt(
        saved.text("host"),
        cause.isPresent()
            ? new Cold(cause.get(), saved.text("loss"))
            : new Live(saved.find("warning"), saved.find("parking")),
        new Before(
            saved.get("memory", Long::parseLong),
            saved.get("recorded", Boolean::parseBoolean),
            saved.get("paused", Boolean::parseBoolean),
            saved.get("leases", Integer::parseInt),
            saved.all("restart", StoredTime::parse),
            saved.find("definition", StoredTime::parse)),
        saved.get("fate", Fate::valueOf));
  }
}
