// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.libvirt.client.DomainState;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * One attempt of a {@link Move} to bring its guest to one host. The attempt has succeeded only when
 * the guest runs on that host, and that host has recorded it. Each phase is saved with the job, so
 * that the next daemon continues there. Only the task of the move calls the methods that block.
 */
abstract sealed class MoveAttempt permits ColdMove, LiveMove {
  /** A step of libvirt that this host cannot watch is assumed to be over after this long. */
  static final Duration SETTLED = Duration.ofSeconds(10);

  final Move move;
  final Job job;
  final UUID uuid;
  final String name;

  /** The name of the destination. */
  final String host;

  /** Whether the guest has a record, which the destination is going to continue. */
  final boolean isRecorded;

  final boolean wasPaused;

  /** The guest's restarts before the move. A further restart means that the guest has died. */
  private final List<Instant> restarts;

  /** When the definition that is to be removed here was written. An edited definition stays. */
  private final Optional<Instant> definition;

  volatile boolean hasArrived;

  /** Whether the destination has lost the guest, so that it is to get no further guest. */
  volatile boolean isLost;

  /** The result, once the last phase is over; empty if the move is to be planned again. */
  Optional<RequestOutcome> outcome = Optional.empty();

  /**
   * @param record the guest's record, if the destination is going to continue it
   * @param removable the definition that is to be removed here once the guest has arrived
   */
  MoveAttempt(
      Move move,
      String host,
      GuestProcess process,
      Optional<GuestRecord> record,
      Optional<Definition.Local> removable) {
    this.move = move;
    this.job = move.job;
    this.uuid = move.uuid;
    this.name = move.name();
    this.host = host;
    this.isRecorded = record.isPresent();
    this.wasPaused = process.isPaused();
    this.restarts = record.map(GuestRecord::restartTimes).orElse(List.of());
    this.definition = removable.map(Definition.Local::written);
  }

  /** Parses the result of {@link #fields}. */
  MoveAttempt(Move move, Fields saved) throws DamagedRecordException {
    this.move = move;
    this.job = move.job;
    this.uuid = move.uuid;
    this.name = move.name();
    this.host = saved.text("host");
    this.isRecorded = saved.get("recorded", Boolean::parseBoolean);
    this.wasPaused = saved.get("paused", Boolean::parseBoolean);
    this.restarts = saved.all("restart", StoredTime::parse);
    this.definition = saved.find("definition", StoredTime::parse);
    this.hasArrived = saved.get("arrived", Boolean::parseBoolean);
    this.isLost = saved.get("lost", Boolean::parseBoolean);
  }

  /** Returns what the next daemon needs to continue this attempt. */
  Fields fields() {
    return new Fields()
        .put("host", host)
        .put("recorded", isRecorded)
        .put("paused", wasPaused)
        .putAll("restart", restarts)
        .putAll("definition", definition.stream().toList())
        .put("arrived", hasArrived)
        .put("lost", isLost);
  }

  /** Runs the phases from the present one on, and returns the {@link #outcome}. */
  abstract Optional<RequestOutcome> carryOut() throws IOException;

  /** Whether libvirt may have been asked to migrate the guest, or to shut it down. */
  abstract boolean hasBegun();

  /** Whether a record says that the guest has ended, halted or restarted after it had left. */
  final boolean showsDeath(GuestRecord record) {
    End end = record.run().end();
    return isRecorded
        && !move.isOfRun(record)
        && (end == End.CRASHED
            || end == End.UNKNOWN
            || record.run().isArrival()
            || (record.run().halt().isPresent() && !wasPaused)
            || !restarts.containsAll(record.restartTimes()));
  }

  /** Notes that the guest has died on the destination, and returns the outcome that says so. */
  final RequestOutcome died() {
    isLost = true;
    return Code.DIED_ON_ARRIVAL.of(name, host);
  }

  /** Returns a host's offer to take guests; empty unless that host is alive. */
  static Optional<GuestStore.Offer> offerOf(Move move, String host) {
    return move.job.desk().cluster().last().flatMap(it -> it.liveFacts().liveOfferOf(host));
  }

  /** Returns the guest's persistent definition on this host. */
  static Optional<Definition.Local> definitionOf(Move move) {
    return move.ports.definitions().find(move.uuid, move.name());
  }

  /** Asks the libvirt of a host for the guest's state; empty if that libvirt cannot be asked. */
  final Optional<DomainState> stateOn(String other) {
    try {
      return job.request().has(Request.Flag.RESTART)
          ? Optional.empty()
          : Optional.of(move.moves().stateOn(uuid, other));
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  /** Removes the definition that the guest has left here, or warns that it stays. */
  final void removeDefinition() throws IOException {
    // The daemon takes a guest for deleted if the host in its record does not define it.
    String machine = move.ports.machine();
    if (!move.await(
        "the new record of " + name,
        Operation.RECORDED,
        () ->
            move.readRecord()
                .filter(GuestRecord::isListed)
                .map(it -> it.isDefinedElsewhere(machine))
                .orElse(true))) {
      keepDefinition("its new host has not recorded it");
      return;
    }
    Optional<Definition.Local> left = definitionOf(move);
    if (left.isEmpty()) {
      return;
    }
    if (!definition.equals(left.map(Definition.Local::written))) {
      keepDefinition(
          definition.isEmpty() && !isRecorded
              ? "it was defined on both hosts, and has no record"
              : "it was edited there during the move");
      return;
    }
    try {
      move.ports.starts().undefine(uuid, left.get());
    } catch (IOException e) {
      // After a cold move, the guest's controller may have put the definition aside just now.
      if (definitionOf(move).isPresent()) {
        keepDefinition(Reason.of(e));
      }
    }
  }

  /** Disables the autostart of a definition that stays here, and warns of that definition. */
  final void keepDefinition(String cause) {
    try {
      move.moves().disableAutostart(uuid);
    } catch (IOException e) {
      // The warning says that the guest still has autostart here.
    }
    boolean hasAutostart = definitionOf(move).filter(Definition.Local::hasAutostart).isPresent();
    job.add(
        Code.STAYS_DEFINED.of(
            name, move.here(), hasAutostart ? " with autostart" : "", cause, ShellWord.of(name)));
  }
}
