// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.Request;
import java.io.IOException;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/**
 * Moves one guest, wherever it is. Only a running guest's own host knows its jobs and can send it,
 * and only a stopped guest's new host can check its disks, so the request goes to that host.
 */
record Relocation(Requester host, Set<Request.Flag> flags) {
  boolean isDryRun() {
    return flags.contains(Request.Flag.DRY_RUN);
  }

  /** Moves one guest, given by its name or its UUID, and returns the command's exit code. */
  int move(String guest, Optional<String> target) throws IOException, Failure {
    String here = host.machine().name();
    Optional<UUID> process = host.processCalled(guest);
    if (process.isEmpty()) {
      return move(host.requireRecord(guest), target.orElse(here));
    }
    if (target.filter(host::isHere).isPresent()) {
      return isAlreadyOn(guest, target.get());
    }
    if (target.isEmpty() && host.store().isEmpty()) {
      throw new UsageException(
          "HA is not set up, so Leasehold cannot choose a host\nName the HOST.");
    }
    return send(here, process.get(), target);
  }

  private int move(GuestRecord record, String target) throws IOException, Failure {
    // A host that was reinstalled has its old name, but not its old definitions.
    if (host.isHere(target)
        ? record.run().machine().equals(host.machine().id())
        : target.equalsIgnoreCase(record.run().host())) {
      return isAlreadyOn(record.guest().name(), target);
    }
    return host.runs(record)
        ? send(record.run().host(), record.uuid(), Optional.of(target))
        : host.ask(
            host.daemonOf(target), Request.Kind.FETCH, record.uuid(), Optional.empty(), flags);
  }

  private int send(String source, UUID guest, Optional<String> target) throws IOException, Failure {
    boolean _ = host.announceLongPause();
    return host.ask(host.daemonOf(source), Request.Kind.MOVE, guest, target, flags);
  }

  private int isAlreadyOn(String guest, String target) {
    host.printLine("guest %s is on %s already".formatted(guest, target));
    return ExitCode.OK.number();
  }
}
