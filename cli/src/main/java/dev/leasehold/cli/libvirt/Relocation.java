// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.ha.maintenance.Drain;
import dev.leasehold.ha.maintenance.StoppedGuestMover;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.report.Report;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/**
 * Moves one guest, wherever it is. Only a running guest's own host knows its jobs and can send it,
 * and only a stopped guest's new host can check its disks, so the command is forwarded to that
 * host. Each method returns an exit code.
 */
record Relocation(DrainSite host, boolean mayMoveCold, boolean isDryRun) {

  /** Moves one guest, given by its name or its UUID, and returns the command's exit code. */
  int move(String guest, Optional<String> target) throws IOException, Failure {
    host.choose(it -> it.name().equals(guest) || it.uuid().toString().equals(guest));
    if (host.guests().isEmpty()) {
      GuestRecord record =
          host.recordCalled(guest)
              .orElseThrow(
                  () ->
                      new Failure(
                          ExitCode.NO_INPUT,
                          "guest %s does not run on this host, and has no record\nSee \"leasehold guests\", or run this on the guest's host."
                              .formatted(Printable.line(guest))));
      return move(record, target.orElse(host.machine().name()));
    }
    if (target.filter(this::isHere).isPresent()) {
      return isAlreadyOn(guest, target.get());
    }
    if (target.isEmpty() && host.store().isEmpty()) {
      throw new UsageException(
          "HA is not set up, so Leasehold cannot choose a host\nName the HOST.");
    }
    Drain drain = host.prepare(target, mayMoveCold);
    boolean _ = host.announceLongPause();
    return isDryRun
        ? host.exitCode(drain.dryRun())
        : host.exclusively(_ -> host.exitCode(host.execute(drain, (_, _) -> {})));
  }

  private int move(GuestRecord record, String target) throws IOException, Failure {
    String name = record.guest().name();
    boolean runs = host.facts().orElseThrow().running().stream().anyMatch(record::isSameRun);
    // A host that was reinstalled has its old name, but not its old definitions.
    if (isHere(target)
        ? record.run().machine().equals(host.machine().id())
        : target.equalsIgnoreCase(record.run().host())) {
      return isAlreadyOn(name, target);
    }
    if (runs || !isHere(target)) {
      return forward(runs ? record.run().host() : target, record.uuid(), name, target);
    }
    return fetch(record);
  }

  private boolean isHere(String name) {
    return host.machine().name().equalsIgnoreCase(name);
  }

  private int isAlreadyOn(String guest, String target) {
    host.printLine("guest %s is on %s already".formatted(guest, target));
    return ExitCode.OK.number();
  }

  // ---- on another host ----

  /** Runs the command on a host whose name comes from the user or from a sealed record. */
  private int forward(String other, UUID guest, String name, String target)
      throws IOException, Failure {
    List<String> arguments = new ArrayList<>(List.of("migrate"));
    if (mayMoveCold) {
      arguments.add("--cold");
    }
    if (isDryRun) {
      arguments.add("--dry-run");
    }
    arguments.addAll(List.of(guest.toString(), target));
    return host.forward(other, "move guest " + name, arguments);
  }

  // ---- a stopped guest ----

  /** Defines a stopped guest on this host, and names this host in the guest's record. */
  private int fetch(GuestRecord record) throws IOException, Failure {
    String name = record.guest().name();
    StoppedGuestMover mover =
        new StoppedGuestMover(
            host.config(),
            host.machine(),
            StateDirectory.path(),
            host.store().orElseThrow(),
            new DaemonEvidence(host));
    Optional<String> mayRun = host.mayRun(record);
    Optional<String> obstacle = mayRun.isPresent() ? mayRun : mover.obstacle(record);
    if (obstacle.isPresent()) {
      host.printLine(
          "guest %s stays on %s: %s".formatted(name, record.run().host(), obstacle.get()));
      return ExitCode.NO.number();
    }
    if (!isDryRun) {
      mover.fetch(record, HostPorts.clock().wallTime(), host::printLine);
      host.awaitEffect();
    }
    host.printLine(
        "guest %s %s from %s to %s, and was not started"
            .formatted(
                name,
                isDryRun ? "would move" : "moved",
                record.run().host(),
                host.machine().name()));
    return ExitCode.OK.number();
  }

  /** Answers from the report of this host's daemon. */
  private record DaemonEvidence(DrainSite host) implements StoppedGuestMover.Evidence {
    @Override
    public boolean isStoppedOrFailed(UUID guest) throws IOException {
      Set<Report.Guest.State> down = Set.of(Report.Guest.State.STOPPED, Report.Guest.State.FAILED);
      return host.daemon().report().stream()
          .flatMap(it -> it.guests().stream())
          .anyMatch(it -> it.uuid().equals(Optional.of(guest)) && down.contains(it.state()));
    }

    @Override
    public List<Offer> liveOffers() throws IOException {
      return host.facts().orElseThrow().liveOffers();
    }
  }
}
