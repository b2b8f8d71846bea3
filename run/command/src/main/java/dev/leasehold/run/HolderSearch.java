// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import static dev.leasehold.run.RunLeases.LOCKSPACE;

import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.linux.OwnName;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.hostdaemon.DaemonHeld;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.StatusReplyParser;
import dev.leasehold.sanlock.client.SanlockException;
import dev.leasehold.sanlock.wire.WireState;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * Finds the holder of a lease that the daemon refused with only an error number. The sources are
 * the lease file, the holder note, and what the daemon knows of hosts and of its own clients. The
 * result is used only in messages.
 */
record HolderSearch(ServingDaemon daemon, LeaseDirectory directory) {

  /** The exclusive owner, else a sharer that is alive; empty if nothing is known. */
  Optional<LeaseHolder> of(LeaseRequest wanted) {
    try {
      DaemonReport report = daemon.reader().read(directory);
      long here = report.here().map(space -> space.hostId()).orElse(0L);
      Optional<DaemonHeld> held =
          report.held().stream()
              .filter(one -> one.lease().equals(wanted.where().id().resource().toString()))
              .findFirst();
      List<LeaseHolder> all = onDisk(wanted);
      Optional<LeaseHolder> found =
          all.stream()
              .filter(one -> held.isPresent() == (one.hostId() == here))
              .filter(one -> one.hostId() == here || isPresent(one))
              .findFirst()
              .or(() -> all.stream().findFirst());
      return found.isPresent() || held.isPresent()
          ? Optional.of(explained(found, found.map(LeaseHolder::hostId).orElse(here), here, held))
          : Optional.empty();
    } catch (IOException | SanlockException e) {
      return Optional.empty();
    }
  }

  /** Whether the daemon has seen that the holder's host has neither left nor rejoined. */
  private boolean isPresent(LeaseHolder holder) {
    return seen(holder.hostId())
        .map(WireState::properties)
        .filter(host -> StatusReplyParser.number(host, "timestamp", 0) != 0)
        .filter(
            host -> StatusReplyParser.number(host, "owner_generation", 0) == holder.generation())
        .isPresent();
  }

  /** Reads the holders from the lease file, with an engine that joins no lockspace. */
  private static List<LeaseHolder> onDisk(LeaseRequest wanted) {
    try (LeaseManager looker = HostPorts.engine(EngineConfig.of(Name.of(OwnName.ofRun())))) {
      return looker.leases().whoHolds(wanted.where());
    } catch (LeaseException e) {
      return List.of();
    }
  }

  /**
   * @param found the holder according to the lease file; empty if the file cannot be read, for
   *     example because it is of a later format
   */
  private LeaseHolder explained(
      Optional<LeaseHolder> found, long hostId, long here, Optional<DaemonHeld> held) {
    Optional<DaemonHeld> process =
        held.filter(_ -> hostId == here && found.flatMap(LeaseHolder::who).isEmpty());
    return new LeaseHolder(
        hostId,
        found.map(LeaseHolder::generation).orElse(0L),
        HostNames.best(
            seen(hostId).map(host -> host.property("owner_name")),
            found.flatMap(LeaseHolder::hostName)),
        Optional.empty(),
        hostId == here,
        process
            .map(one -> one.shared() ? HoldMode.SHARED : HoldMode.EXCLUSIVE)
            .or(() -> found.map(LeaseHolder::mode))
            .orElse(HoldMode.EXCLUSIVE),
        process.map(one -> OptionalInt.of(one.pid())).orElseGet(() -> found.get().pid()),
        found
            .flatMap(LeaseHolder::who)
            .or(() -> process.map(DaemonHeld::process).filter(name -> !name.isEmpty())),
        found.flatMap(LeaseHolder::guestUuid),
        found.flatMap(LeaseHolder::disk),
        found.flatMap(LeaseHolder::since),
        found.filter(LeaseHolder::sinceExact).isPresent());
  }

  /** The host's record, as the daemon has seen it. */
  private Optional<WireState> seen(long hostId) {
    try {
      return Optional.ofNullable(daemon.client().hostStatus(LOCKSPACE).get((int) hostId));
    } catch (IOException | SanlockException e) {
      return Optional.empty();
    }
  }
}
