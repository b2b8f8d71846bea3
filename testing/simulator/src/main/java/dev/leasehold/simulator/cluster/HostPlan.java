// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

/**
 * The configuration of one machine.
 *
 * @param lane the machine's number, from 1
 * @param hostId the host id that its daemon joins with
 * @param hostName its daemon's name; empty for a new name at every start
 * @param original whether it runs the model of sanlock's C daemon
 * @param ioTimeout the io timeout (N) in seconds
 * @param grace the seconds between SIGTERM and SIGKILL when the leases are lost
 * @param driftPpm how much faster than true time its clocks run, in parts per million
 * @param tied whether its guests end with their daemon, as under {@code leasehold run}
 * @param connections whether a guest's leases are released when its connection to the daemon
 *     closes, and not only when its process exits
 * @param killPath whether its guests name a kill program
 * @param twin whether another machine has the same host id
 */
record HostPlan(
    int lane,
    long hostId,
    String hostName,
    boolean original,
    int ioTimeout,
    int grace,
    long driftPpm,
    boolean tied,
    boolean connections,
    boolean killPath,
    boolean twin) {

  /** Returns a copy that no longer shares its host id with another machine. */
  HostPlan withUniqueId() {
    return withId(twin ? lane : hostId);
  }

  /** Returns a copy with the host id {@code other}, which no other machine may have. */
  HostPlan withId(long other) {
    return new HostPlan(
        lane,
        other,
        hostName,
        original,
        ioTimeout,
        grace,
        driftPpm,
        tied,
        connections,
        killPath,
        false);
  }

  /**
   * Whether a reboot proves to the daemon that its former membership has ended. That is so on a
   * physical machine, for which the machines with a fixed name stand. The others behave like
   * virtual machines (docs/decisions/0032-which-host-id-is-taken.md).
   */
  boolean isPhysical() {
    return !hostName.isEmpty();
  }

  /** The name of machines that were named alike by mistake. */
  static final String TWIN_NAME = "twin";
}
