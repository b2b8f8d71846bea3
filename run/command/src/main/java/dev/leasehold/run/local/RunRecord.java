// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.linux.OwnName;
import java.util.List;
import java.util.Optional;

/**
 * The record that a run keeps about itself, which all users can read.
 *
 * @param supervisor the {@code leasehold run} process, which for a run without leases becomes the
 *     command
 * @param owner the host name in the run's delta lease, which is unique to this run
 * @param leaseDirectory the {@link LocalRuns#realPath} of the lease directory; empty if there is
 *     none
 * @param hostId the run's host id, or the id that it is about to take; 0 while it has none
 * @param ioTimeout the io timeout (N) of its delta lease in seconds
 * @param since when the run acquired its leases or, until then, when it started, in seconds since
 *     1970
 * @param phase what the run is doing
 * @param command the process that the leases are held for, once there is one
 * @param commandLine that command as it was given, or the beginning of it
 * @param disks the disks with a lease
 * @param peer the other end of the connection that must outlast the run's processes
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

  /**
   * The most characters of the command line that are kept. Space may be scarce, and a run appends
   * its record several times.
   */
  private static final int MAX_COMMAND_LENGTH = 500;

  /** How far a run has got. */
  public enum Phase {
    /** The run is acquiring its host id, and cannot own a lease yet. */
    JOINING,
    /** The run is writing to leases to acquire them. */
    ACQUIRING,
    /** The run holds its leases, and writes only the renewals of its host id. */
    HELD,
    /** The run is writing to leases to release them. */
    RELEASING
  }

  /** The other end of the connection that must outlast a run's processes. */
  public enum Peer {
    /** There is no connection: the run renews its leases itself, without a watchdog. */
    NOTHING,
    /**
     * The run renews its leases itself; wdmd resets this host if it loses them and could still
     * write.
     */
    WDMD,
    /** This host's daemon holds the leases, under its own host id. */
    DAEMON
  }

  /** Copies the list. */
  public RunRecord {
    disks = List.copyOf(disks);
  }

  /**
   * Returns the record of a run without a lease directory, whose process will execute the command.
   */
  public static RunRecord local(String commandLine, List<Disk> disks) {
    return of("", 0, commandLine, disks)
        .running(HostPorts.processes().self(), Peer.NOTHING)
        .in(Phase.HELD);
  }

  /** Returns the record of a run that this process begins now. */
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
        commandLine.substring(0, Math.min(commandLine.length(), MAX_COMMAND_LENGTH)),
        disks,
        Peer.NOTHING);
  }

  /** Whether the run has no leases, and only excludes other runs on this machine. */
  public boolean isLocal() {
    return leaseDirectory.isEmpty();
  }

  /**
   * Whether the run's supervisor or command is alive. The run's lock alone does not tell: some
   * programs, such as sudo, close every inherited file and so release it.
   */
  public boolean isAlive() {
    return HostPorts.processes().isAlive(supervisor)
        || command.filter(HostPorts.processes()::isAlive).isPresent();
  }

  /** Whether wdmd resets this host if the run loses its leases and could still write. */
  public boolean watchdog() {
    return peer == Peer.WDMD;
  }

  /**
   * Whether the run may still hold a host id of its own, from this boot, that a reaper can free.
   */
  boolean needsReaping() {
    return hostId != 0 && peer != Peer.DAEMON && origin.isThisBoot();
  }

  /**
   * Returns a copy with the host id that the run is about to take, or 0 if it has none any more.
   */
  RunRecord claiming(long id) {
    return with(id, since, Phase.JOINING, command, disks, peer);
  }

  /** Returns a copy with the command's process and the peer of the run. */
  public RunRecord running(ProcessId process, Peer connected) {
    return with(hostId, since, phase, Optional.of(process), disks, connected);
  }

  /** Returns a copy in another phase. */
  public RunRecord in(Phase now) {
    return with(hostId, since, now, command, disks, peer);
  }

  /**
   * Returns a copy that holds its leases under host id {@code id} since {@code from}, in seconds
   * since 1970.
   */
  public RunRecord holding(long id, long from) {
    return with(id, from, Phase.HELD, command, disks, peer);
  }

  /** This record with the present files of the disks that did not exist when the run started. */
  RunRecord withNewDisks() {
    return with(hostId, since, phase, command, disks.stream().map(Disk::seenAgain).toList(), peer);
  }

  private RunRecord with(
      long id, long from, Phase now, Optional<ProcessId> process, List<Disk> seen, Peer other) {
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
        seen,
        other);
  }
}
