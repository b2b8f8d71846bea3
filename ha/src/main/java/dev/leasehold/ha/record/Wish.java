// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import java.util.Optional;

/**
 * What a person has asked for a guest, and has not got yet (decision 0135). A wish is recorded
 * before the first step that cannot be taken back, and has no time limit. It is about the run of
 * its record, so the guest's next run begins without it. Immutable.
 */
public sealed interface Wish {

  /**
   * The guest is to stay off, however its run ends.
   *
   * @param isOverdue whether the guest has had its time to shut down
   */
  record Stop(boolean isOverdue) implements Wish {}

  /**
   * The guest is to be started on a host once it has shut down.
   *
   * @param isOverdue whether the guest has had its time to shut down
   */
  record MoveCold(String host, boolean isOverdue) implements Wish {}

  /**
   * The guest is to migrate to a host while it runs.
   *
   * @param mayOvercommit whether a person has named that host, which then needs no room
   */
  record Migrate(String host, boolean mayOvercommit) implements Wish {}

  /**
   * The guest, which runs nowhere, is to run on a host. Nothing repeats a start that has failed.
   */
  record Run(String host) implements Wish {}

  /** Adds a wish to the fields of a record. */
  static void put(Fields fields, Wish wish) {
    switch (wish) {
      case Stop it -> fields.put("wish", "stop").put("overdue", it.isOverdue());
      case MoveCold it ->
          fields.put("wish", "move_cold").put("to", it.host()).put("overdue", it.isOverdue());
      case Migrate it ->
          fields.put("wish", "migrate").put("to", it.host()).put("overcommit", it.mayOvercommit());
      case Run it -> fields.put("wish", "run").put("to", it.host());
    }
  }

  /** Reads what {@link #put} has added. A wish of a later version is ignored. */
  static Optional<Wish> in(Fields fields) throws DamagedRecordException {
    boolean isOverdue = fields.find("overdue", Boolean::parseBoolean).orElse(false);
    return switch (fields.find("wish").orElse("")) {
      case "stop" -> Optional.of(new Stop(isOverdue));
      case "move_cold" -> Optional.of(new MoveCold(fields.text("to"), isOverdue));
      case "migrate" ->
          Optional.of(
              new Migrate(fields.text("to"), fields.get("overcommit", Boolean::parseBoolean)));
      case "run" -> Optional.of(new Run(fields.text("to")));
      // Leasehold 0.6.0 and 0.7.0 stored a cold move as the field "destination", without "wish".
      default -> fields.find("destination").map(host -> new MoveCold(host, isOverdue));
    };
  }
}
