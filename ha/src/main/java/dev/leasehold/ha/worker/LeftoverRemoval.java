// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.recorder.GuestLedger;
import dev.leasehold.ha.rules.Action;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;

/**
 * Removes the definition that this host was left with when Leasehold moved a guest away ({@link
 * Action#UNDEFINE}). Whoever deleted such a definition with its storage would destroy the disks of
 * the running guest. If the guest was deleted meanwhile, the definition would keep a new guest of
 * that name from this host. Thread-safe.
 */
public final class LeftoverRemoval {

  /**
   * For this long after libvirt has made a process of the guest, its status file may be missing.
   */
  private static final Duration NEW_PROCESS = Duration.ofSeconds(10);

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

  /** Whether the record names a leftover on this host that this daemon has yet to deal with. */
  public synchronized boolean isPending() {
    Optional<Instant> named = leftover(ledger.record());
    return named.isPresent() && !named.equals(handled);
  }

  /** Whether a leftover is pending, and nothing holds its removal back. */
  public synchronized boolean isDue() {
    return isPending() && ports.nanos() - notBefore >= 0;
  }

  /**
   * Holds the removal back, because the guest returns to this host.
   *
   * @throws LeaseFailure if the removal has begun, and would leave the guest without a definition
   */
  synchronized void admit(Guest guest) throws LeaseFailure {
    if (isInProgress) {
      throw LeaseFailure.unavailable(
          "the old definition of guest %s on this host is just being removed; try again"
              .formatted(guest.name()));
    }
    notBefore = ports.nanos() + NEW_PROCESS.toNanos();
  }

  /**
   * Removes the definition, if the record on the storage still asks for that. Blocks on storage and
   * on libvirt.
   */
  void run() throws IOException {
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

  private synchronized boolean begin(Definition.Local left) {
    if (ports.processes().hasProcess(ledger.uuid(), left.name())) {
      notBefore = ports.nanos() + NEW_PROCESS.toNanos();
    }
    isInProgress = isDue();
    return isInProgress;
  }

  private boolean remove(Definition.Local left, GuestRecord record) {
    String how = record.isDeleted() ? "was deleted on" : "has moved to";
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
