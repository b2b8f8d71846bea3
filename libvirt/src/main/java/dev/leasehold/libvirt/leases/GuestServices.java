// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.Cluster;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.host.TimedCalls;
import dev.leasehold.engine.LeaseManager;
import java.util.function.Predicate;

/**
 * The services that all guests of one host share.
 *
 * @param isResumeForced whether a guest has a {@link ResumeOverride}
 * @param files runs file calls that may hang
 */
record GuestServices(
    LeaseManager manager,
    DiskLeases.World world,
    LeaseholdConfig config,
    Planner planner,
    LocalLocks localLocks,
    Cluster cluster,
    DiskLeases.StartListener startListener,
    Predicate<Guest> isResumeForced,
    TimedCalls files,
    Log log) {}
