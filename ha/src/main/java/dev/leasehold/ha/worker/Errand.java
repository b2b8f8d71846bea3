// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.ha.ports.GuestMoves;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.ha.recorder.GuestLedger;
import dev.leasehold.ha.rules.Order;
import dev.leasehold.ha.rules.Stage;
import dev.leasehold.ha.rules.StageResult;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.UUID;

/**
 * What the worker of one {@link Stage} is given.
 *
 * @param order the order as it was when the worker began
 * @param name the name of the guest
 */
public record Errand(Order order, String name, Work work, Ports ports, GuestLedger ledger) {

  UUID uuid() {
    return order.guest();
  }

  boolean has(Request.Flag flag) {
    return order.request().has(flag);
  }

  String here() {
    return ports.hostName();
  }

  GuestMoves moves() {
    return ports.requesting().moves();
  }

  /** Returns the process that the order is about; empty once it has exited. */
  Optional<GuestProcess> process() {
    RunId id = order.process().orElseThrow().id();
    return ports.processes().find(order.qemu()).filter(it -> it.id().matches(id));
  }

  /** Reads the guest's record; empty unless it is that of the order's process. */
  Optional<GuestRecord> readOwnRecord() throws IOException {
    return ledger.read().filter(it -> order.isAbout(it, ports.machine()));
  }

  /** Returns the guest's persistent definition on this host. */
  Optional<Definition.Local> definition() {
    return ports.definitions().find(uuid(), name);
  }

  /** Returns an id that no other attempt of any move has. */
  UUID newId() {
    String unique = order.request().id() + " " + uuid() + " " + ports.nanos();
    return UUID.nameUUIDFromBytes(unique.getBytes(StandardCharsets.UTF_8));
  }

  static StageResult answer(RequestOutcome outcome) {
    return new StageResult.Answer(outcome);
  }
}
