// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.ports;

import dev.leasehold.cluster.StoreWatch;
import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestRecords;
import dev.leasehold.ha.record.Requests;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Member;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Executor;

/**
 * All that the controllers of one host reach outside this package. The daemon and the simulator
 * each fill this in.
 *
 * @param actions runs each action on a task of its own, which may hang in the kernel
 * @param requests empty in the demo, which takes no requests
 */
public record Ports(
    Settings settings,
    Clock clock,
    Tasks tasks,
    Executor actions,
    StoreWatch cluster,
    GuestRecords store,
    GuestNotes notes,
    LocalProcesses processes,
    LocalDefinitions definitions,
    GuestStarts starts,
    Optional<Requesting> requests,
    DaemonPort daemon) {

  /**
   * What does not change while the daemon runs.
   *
   * @param machine the id of this host; see {@link GuestRecord.Run#machine}
   * @param name the name of this host
   * @param store the path of the lease store, for messages
   * @param rebootWait how long the guests of a host that was shut down wait for that host
   * @param autostartDelay libvirt's {@code auto_start_delay}
   * @param formerSelves the host ids that this machine has had in the lease store, each with its
   *     last generation
   */
  public record Settings(
      String machine,
      String name,
      String store,
      RestartPolicy restarts,
      Duration rebootWait,
      Duration autostartDelay,
      List<Member> formerSelves) {
    /**
     * Creates the settings of a host that has never had another host id, and starts its guests
     * without a delay.
     */
    public Settings(
        String machine, String name, String store, RestartPolicy restarts, Duration rebootWait) {
      this(machine, name, store, restarts, rebootWait, Duration.ZERO, List.of());
    }

    /**
     * Whether a guest ran on this very machine. A clone may have the same machine id, but not a
     * host id of this machine.
     */
    public boolean isHostOf(GuestRecord guest, Member me) {
      Member ran = guest.run().member();
      return guest.isUnderHostId(machine, me)
          || (guest.run().machine().equals(machine)
              && formerSelves.stream()
                  .anyMatch(
                      it -> it.hostId() == ran.hostId() && it.generation() >= ran.generation()));
    }
  }

  /**
   * What the {@code RequestDesk} needs.
   *
   * @param jobs records on this host that are gone after a boot, and that need no writable disk
   */
  public record Requesting(Requests requests, Records jobs, GuestMoves moves) {

    /**
     * Names the record in {@link #jobs} that has a guest's checkpoints during a cold move. They are
     * large, and so are kept beside the job, which is saved at each stage.
     */
    public static String checkpointsOf(UUID guest) {
      return "checkpoints-" + guest;
    }
  }

  /**
   * The port to the rest of the daemon. Only {@link #claim} may block on shared storage.
   * Thread-safe.
   */
  public interface DaemonPort {

    /** Whether a watchdog resets this host before its leases are free. */
    boolean hasWatchdog();

    /** Returns this host's {@code watchdog_fire_timeout}, in seconds. */
    int fireTimeout();

    /** Whether the storage of one of a guest's disks is known to hang or to fail on this host. */
    default boolean lacksDisks(String guest) {
      return false;
    }

    /** Tells the failover check that libvirt would refuse each further start by a definition. */
    default void rememberRefusal(UUID guest, byte[] definition, String objection) {}

    /** Returns the cluster's present default for HA. */
    RestartPolicy haDefault();

    /** Says why this host can start no guest at all, such as a libvirt that hangs. */
    Optional<FailoverObstacle> obstacle();

    /** Returns the lockspaces that this host has lost lately. */
    List<StoreLoss> losses();

    /** Acquires the lease that lets only one host restart a guest; empty if another host has it. */
    Optional<Claim> claim(GuestRecord guest) throws IOException;

    /**
     * Says that the disks of an unresponsive host are needed.
     *
     * @param until when its leases expire, by the boot-time clock
     */
    void wantFencing(Member host, long until);

    /** Formats a time for messages. */
    String shown(Instant time);

    /** Reports an event. */
    void report(GuestEvent event);

    /** Reports that a guest which should run is down. */
    void reportDown(GuestRecord lost, String cause);

    /** Reports a new trouble with the record of a running guest. */
    void reportProblem(RecordProblem problem);

    /** Writes a line to the log. */
    void log(System.Logger.Level level, String line);
  }

  /** The right to restart one guest, until it is closed. */
  public interface Claim extends AutoCloseable {
    /** Releases the claim. */
    @Override
    void close();
  }

  /** Returns the time of the boot-time clock, in nanoseconds. */
  public long nanos() {
    return clock.bootNanos();
  }

  /** Returns the time of day. */
  public Instant now() {
    return clock.wallTime();
  }

  /** Returns the machine id of this host. */
  public String machine() {
    return settings.machine();
  }

  /** Returns the name of this host. */
  public String hostName() {
    return settings.name();
  }

  /** Whether the recorded run of a guest was on this machine. */
  public boolean ranHere(GuestRecord guest) {
    return guest.run().machine().equals(machine());
  }

  /** Returns the ports for requests, which only the demo lacks. */
  public Requesting requesting() {
    return requests.orElseThrow();
  }

  /** Returns the exclusive leases that a process holds now. */
  public List<RecordedLease> leasesOf(int pid) {
    return OwnLeases.heldBy(pid, cluster.ownLeases());
  }

  /** Returns this host's persistent definition of a recorded guest. */
  public Optional<Definition.Local> definitionOf(GuestRecord guest) {
    return definitions.find(guest.uuid(), guest.guest().name());
  }

  /** Logs an unexpected exception with its trace. */
  public void reportBug(String where, RuntimeException bug) {
    daemon.log(System.Logger.Level.ERROR, Reason.ofBug(where, bug));
  }

  /** Logs a warning. */
  public void warn(String line) {
    daemon.log(System.Logger.Level.WARNING, line);
  }

  /** Logs a line that an administrator sees by default. */
  public void info(String line) {
    daemon.log(System.Logger.Level.INFO, line);
  }

  /** Logs a line that only a search for a fault needs. */
  public void debug(String line) {
    daemon.log(System.Logger.Level.DEBUG, line);
  }

  /** Returns when this host was booted, by its present time of day. */
  public Instant booted() {
    return clock.wallTime().minusNanos(nanos());
  }
}
