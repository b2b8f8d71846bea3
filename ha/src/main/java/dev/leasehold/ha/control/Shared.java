// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.recorder.ClusterReader;
import dev.leasehold.ha.recorder.PackingSlots;
import dev.leasehold.ha.rules.GuestView;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.function.ToLongFunction;

/**
 * What all controllers of a host have in common.
 *
 * @param host describes this host as it is now, and does not block
 * @param isRetired whether the daemon is about to exit
 * @param wake has the scheduler begin its next round at once
 * @param inNextRound has the scheduler's task run something at the beginning of its next round,
 *     whenever that is
 * @param observe tells all controllers now what has become of their processes
 * @param roomFor returns the MiB that this host has left for a guest, if that guest is not counted
 */
record Shared(
    Ports ports,
    ClusterReader cluster,
    PackingSlots slots,
    OrderBook book,
    Supplier<GuestView.Host> host,
    BooleanSupplier isRetired,
    Runnable wake,
    Consumer<Runnable> inNextRound,
    Runnable observe,
    ToLongFunction<UUID> roomFor) {}
