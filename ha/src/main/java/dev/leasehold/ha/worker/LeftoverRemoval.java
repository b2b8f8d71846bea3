// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.cluster.MembershipView;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.Leftovers;
import dev.leasehold.ha.record.Wish;
import dev.leasehold.ha.recorder.EvidenceReader;
import dev.leasehold.ha.recorder.GuestLedger;
import dev.leasehold.ha.rules.Action;
import dev.leasehold.ha.rules.GuestView;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Puts aside this host's definition of a guest that lives on another host ({@link
 * Action#UNDEFINE}). libvirt asks for no lease when it takes a snapshot of such a definition,
 * reverts it, or deletes it with its storage, and so would destroy the disks of the running guest.
 *
 * <p>While the guest runs with a definition elsewhere, any definition of it goes. One that
 * Leasehold has left here itself ({@link Leftovers}) also goes if the guest is stopped, or was
 * deleted: it would keep a new guest of that name from this host. Thread-safe.
 */
public final class LeftoverRemoval {

  /**
   * For this long after libvirt has made a process of the guest, its status file may be missing.
   */
  private static final Duration NEW_PROCESS = Duration.ofSeconds(10);

  /**
   * For this long a new definition stays, so that the commands after {@code virsh define} find it.
   */
  private static final Duration NEW_DEFINITION = Duration.ofSeconds(30);

  /** The pause while the leases contradict the record, as when the guest has just ended. */
  private static final Duration UNRECORDED_END = Duration.ofSeconds(5);

  private static final Duration REMOVAL_WAIT = Duration.ofSeconds(3);
  private static final Duration POLL = Duration.ofMillis(50);
  private static final Duration RETRY_DELAY = Duration.ofMinutes(1);

  private final Ports ports;
  private final GuestLedger ledger;

  // This object's monitor guards the following fields.
  private Optional<Instant> handled = Optional.empty();
  private Optional<String> failure = Optional.empty();
  private boolean isInProgress;
  private long notBefore;

  /** Creates the instance for a ledger's guest. */
  public LeftoverRemoval(Ports ports, GuestLedger ledger) {
    this.ports = ports;
    this.ledger = ledger;
    this.notBefore = ports.nanos();
  }

  private Optional<Instant> leftover(Optional<GuestRecord> record) {
    return record.map(it -> it.leftovers().byMachine().get(ports.machine()));
  }

  /**
   * Says which kind of definition this daemon has yet to deal with.
   *
   * @param isDefined whether this host defines the guest
   */
  public synchronized GuestView.Leftover pending(boolean isDefined) {
    Optional<GuestRecord> record = ledger.record();
    Optional<Instant> named = leftover(record);
    if (named.isPresent() && !named.equals(handled)) {
      return GuestView.Leftover.RECORDED;
    }
    return isDefined && record.filter(it -> it.runsElsewhere(ports.machine())).isPresent()
        ? GuestView.Leftover.UNRECORDED
        : GuestView.Leftover.NONE;
  }

  /** Whether nothing holds a removal back. */
  public synchronized boolean isDue() {
    return ports.nanos() - notBefore >= 0;
  }

  /**
   * Holds the removal back, because the guest returns to this host. Waits for one that has begun.
   *
   * @throws LeaseFailure if that removal does not end. libvirt may carry it out after the start,
   *     which would leave the guest without a definition
   */
  void admit(Guest guest) throws LeaseFailure {
    long begun = ports.nanos();
    while (!holdBack()) {
      if (ports.nanos() - begun >= REMOVAL_WAIT.toNanos()) {
        throw LeaseFailure.unavailable(
            "the old definition of guest %s on this host is just being removed; try again"
                .formatted(guest.name()));
      }
      ports.tasks().sleep(POLL);
    }
  }

  private synchronized boolean holdBack() {
    notBefore = ports.nanos() + NEW_PROCESS.toNanos();
    return !isInProgress;
  }

  /**
   * Removes the definition that the record names as a leftover, if the record on the storage still
   * asks for that. Blocks on storage and on libvirt.
   */
  void removeRecorded() throws IOException {
    String machine = ports.machine();
    Optional<GuestRecord> record = ledger.read().filter(it -> it.hasLeft(machine));
    if (record.isEmpty()) {
      return;
    }
    Optional<Definition.Local> left =
        ports.definitionOf(record.get()).filter(it -> record.get().leftovers().has(machine, it));
    if (left.isEmpty() || (begin(left.get()) && remove(left.get(), record.get()))) {
      synchronized (this) {
        handled = leftover(record);
      }
    }
  }

  /**
   * Removes any definition, if the record and the leases on the storage show that the guest runs
   * elsewhere. A person may have just shut it down there, to start it here. Blocks on storage and
   * on libvirt.
   */
  void removeUnrecorded(MembershipView hosts) throws IOException {
    Optional<GuestRecord> record = ledger.read().filter(it -> it.runsElsewhere(ports.machine()));
    Optional<Definition.Local> left = record.flatMap(ports::definitionOf);
    if (left.isEmpty() || isMovingHere(record.get())) {
      pause(UNRECORDED_END);
      return;
    }
    Duration age = Duration.between(left.get().written(), ports.now()).abs();
    if (age.compareTo(NEW_DEFINITION) < 0 && !hasMigratedAway(left.get())) {
      pause(NEW_DEFINITION.minus(age));
    } else if (isCopy(left.get(), record.get().guest())) {
      pause(RETRY_DELAY);
    } else if (!EvidenceReader.read(record.get(), hosts, ports.cluster()).isStillHeld()) {
      pause(UNRECORDED_END);
    } else if (begin(left.get())) {
      boolean _ = remove(left.get(), record.get());
    }
  }

  /** A removal would refuse the guest's arrival; see {@link #admit}. */
  private boolean isMovingHere(GuestRecord record) {
    return record.wish().orElse(null) instanceof Wish.Migrate move
        && move.host().equalsIgnoreCase(ports.hostName());
  }

  private boolean hasMigratedAway(Definition.Local defined) {
    return ledger
        .note()
        .ending()
        .filter(it -> it.cause() == GuestNote.Cause.MIGRATED)
        .flatMap(GuestNote.Ending::at)
        .filter(defined.written()::isBefore)
        .isPresent();
  }

  /**
   * Whether a definition has only disks of its own, like a guest that was restored from a backup.
   */
  private static boolean isCopy(Definition.Local defined, GuestRecord.Traits guest) {
    return !defined.disks().isEmpty()
        && Stream.of(guest.images(), guest.formerDisks())
            .allMatch(it -> Collections.disjoint(it, defined.disks()));
  }

  private synchronized void pause(Duration time) {
    // The gate may have held the removal back for longer.
    notBefore += Math.max(0, ports.nanos() + time.toNanos() - notBefore);
  }

  private synchronized boolean begin(Definition.Local left) {
    if (ports.processes().hasProcess(ledger.uuid(), left.name())) {
      notBefore = ports.nanos() + NEW_PROCESS.toNanos();
    }
    isInProgress = isDue();
    return isInProgress;
  }

  private boolean remove(Definition.Local left, GuestRecord record) {
    boolean hasMoved = record.leftovers().has(ports.machine(), left);
    String how = record.isDeleted() ? "was deleted on" : hasMoved ? "has moved to" : "runs on";
    String moved = "guest %s %s host %s".formatted(left.name(), how, record.run().host());
    try {
      ports.starts().undefine(ledger.uuid(), left);
      ports.info(moved + ", so its definition here was put aside");
      return true;
    } catch (IOException e) {
      pauseAfterFailure(moved + ", but its definition stays here: " + Reason.of(e));
      return false;
    } finally {
      synchronized (this) {
        isInProgress = false;
      }
    }
  }

  private synchronized void pauseAfterFailure(String message) {
    notBefore = ports.nanos() + RETRY_DELAY.toNanos();
    if (!failure.equals(Optional.of(message))) {
      failure = Optional.of(message);
      ports.warn(message);
    }
  }
}
