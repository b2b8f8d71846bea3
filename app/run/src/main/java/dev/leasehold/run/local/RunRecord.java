// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.daemon.OwnName;
import dev.leasehold.engine.port.Processes.ProcessId;
import java.util.List;
import java.util.Optional;

/**
 * What a run noted down about itself, for everybody to read.
 *
 * @param supervisor the process that holds the leases, or the command itself
 * @param owner the host name in its delta lease: no other run ever has the same
 * @param leaseDirectory its {@link LocalRuns#realPath}; empty if it has none
 * @param hostId its host id, or the one that it is about to take; 0 while it has none
 * @param ioTimeout N of its delta lease in seconds
 * @param since when the run was started or, if it holds its leases, since when it does, in seconds
 *     since 1970
 * @param phase what it is doing
 * @param command the process that the leases are held for, once there is one
 * @param commandLine that command as it was given, or the beginning of it
 * @param disks the disks with a lease
 * @param peer what it has a connection to that must outlast its processes
 */
public record RunRecord(
    Origin origin,
    ProcessId supervisor,
    String owner,
    String leaseDirectory,
    long hostId,
    int ioTimeout,
    long since,
    Phase phase,
    Optional<ProcessId> command,
    String commandLine,
    List<Disk> disks,
    Peer peer) {

  /** Enough to know it by: there may be little room, and a run notes itself down some times. */
  private static final int LONGEST = 500;

  /** How far a run has got. */
  public enum Phase {
    /** It takes its host id; no lease can be its own yet. */
    JOINING,
    /** It writes to leases. */
    ACQUIRING,
    /** Nothing but renewals of its host id is written. */
    HELD,
    /** It writes to leases. */
    RELEASING
  }

  /** The other end of that connection. */
  public enum Peer {
    /** It renews its leases itself, without a watchdog. */
    NOTHING,
    /** It renews them itself; wdmd resets this host if it loses them and could still write. */
    WDMD,
    /** This host's daemon holds the leases: the host id is that one's. */
    DAEMON
  }

  /** Keeps the list from being changed. */
  public RunRecord {
    disks = List.copyOf(disks);
  }

  /** Of a run without a lease directory, which is to become its command. */
  public static RunRecord local(String commandLine, List<Disk> disks) {
    return of("", 0, commandLine, disks)
        .running(HostPorts.processes().self(), Peer.NOTHING)
        .in(Phase.HELD);
  }

  /** Of a run that begins now. */
  public static RunRecord of(
      String leaseDirectory, int ioTimeout, String commandLine, List<Disk> disks) {
    return new RunRecord(
        Origin.now(),
        HostPorts.processes().self(),
        OwnName.ofRun(),
        leaseDirectory,
        0,
        ioTimeout,
        HostPorts.clock().wallTime().getEpochSecond(),
        Phase.JOINING,
        Optional.empty(),
        commandLine.substring(0, Math.min(commandLine.length(), LONGEST)),
        disks,
        Peer.NOTHING);
  }

  /** Whether it has no leases, but keeps off other starts on this machine alone. */
  public boolean isLocal() {
    return leaseDirectory.isEmpty();
  }

  /** Whether wdmd resets this host if it loses its leases and could still write. */
  public boolean watchdog() {
    return peer == Peer.WDMD;
  }

  /** Whether its host id may still be taken, and this machine can tell that nobody uses it. */
  boolean isToBeReaped() {
    return hostId != 0 && peer != Peer.DAEMON && origin.isThisBoot();
  }

  /** The same with the host id that it is about to take; 0 if it has none any more. */
  RunRecord claiming(long id) {
    return with(id, since, Phase.JOINING, command, peer);
  }

  /** The same with its command, and who keeps its leases. */
  public RunRecord running(ProcessId process, Peer connected) {
    return with(hostId, since, phase, Optional.of(process), connected);
  }

  /** The same in another phase. */
  public RunRecord in(Phase now) {
    return with(hostId, since, now, command, peer);
  }

  /** The same, holding its leases under a host id since a moment in seconds since 1970. */
  public RunRecord holding(long id, long from) {
    return with(id, from, Phase.HELD, command, peer);
  }

  /** This record with the present files of the disks that did not exist when the run started. */
  RunRecord withNewDisks() {
    List<Disk> seen = disks.stream().map(Disk::seenAgain).toList();
    return new RunRecord(
        origin,
        supervisor,
        owner,
        leaseDirectory,
        hostId,
        ioTimeout,
        since,
        phase,
        command,
        commandLine,
        seen,
        peer);
  }

  private RunRecord with(long id, long from, Phase now, Optional<ProcessId> process, Peer other) {
    return new RunRecord(
        origin,
        supervisor,
        owner,
        leaseDirectory,
        id,
        ioTimeout,
        from,
        now,
        process,
        commandLine,
        disks,
        other);
  }
}
