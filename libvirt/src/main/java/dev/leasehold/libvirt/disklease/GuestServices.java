// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.engine.LeaseManager;
import dev.leasehold.libvirt.conf.LeaseholdConfig;

/**
 * What the guests of one host have in common.
 *
 * @param files for file calls that may hang
 */
record GuestServices(
    LeaseManager manager,
    DiskLeases.World world,
    LeaseholdConfig config,
    Planner planner,
    Places places,
    TimedCalls files,
    Log log) {}
